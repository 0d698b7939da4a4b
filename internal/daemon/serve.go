package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/base/limit"
	"geodns/internal/base/plain"
	"geodns/internal/change/publish"
	"geodns/internal/change/update"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/operate/drill"
	"geodns/internal/operate/overview"
	"geodns/internal/server"
	"geodns/internal/server/control"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/world"
	"geodns/internal/zonestore"
)

// Options configures a server.
type Options struct {
	Config string // path of the configuration file
	// Listen and HTTP override the configuration if set.
	Listen  []netip.AddrPort
	HTTP    netip.AddrPort
	Version string // build version
	// Command is the command line that an upgrade runs. If it is empty, upgrades are refused.
	Command []string
	// Stderr receives the log. Terminal is true if Stderr is a terminal.
	Stderr   io.Writer
	Terminal bool
	// Embedded is true if the server does not own its process, as in tests. An embedded server does
	// not set a memory limit, drop capabilities or load a BPF program.
	Embedded bool
	// Adjust, if set, changes the configuration each time it is read.
	Adjust func(*config.Config)
	// Ready, if set, is called when the server starts answering queries.
	Ready func()
}

// Run starts a server and blocks until it stops.
func Run(ctx context.Context, o Options) error {
	predecessor, err := handover.Inherit()
	if err != nil {
		return err
	}
	d := &instance{o: o, predecessor: predecessor}
	return d.run(ctx)
}

// instance holds the components of a running server.
type instance struct {
	o Options
	// startConfig is the configuration at startup, and config is the current one.
	startConfig *config.Config
	config      atomic.Pointer[config.Config]
	started     time.Time

	log     *slog.Logger
	level   slog.LevelVar
	manager serviceManager
	warned  warned
	reached limit.Counts

	// The data used to answer queries, and the components that update it.
	holder     *world.Current
	conditions *conditions.Keeper
	publisher  *publish.Publisher
	geography  geography

	// Zone files and replication.
	zones   *zonedir.Dir
	watcher *zonedir.Watcher
	// reloading is held while zone files are read and published, so that an older version never
	// replaces a newer one.
	reloading   sync.Mutex
	broken      atomic.Pointer[[]control.Zone] // cached list of broken zone files
	removed     removals
	merges      sync.Map // merge warnings (zonefile.Finding), by mergeKey
	ineffective ineffectiveSteering
	stale       string  // the stale git lock that was last logged
	history     history // reload outcomes
	sync        replicationState
	secondaries []config.Secondary // current secondary zones
	clashes     []string           // zones already logged as being in several catalogs

	// Persistent state.
	store *zonestore.Store // nil if there is no store
	// newStore is true if there was no store at startup, so earlier serials are unknown.
	newStore bool
	// storeErrors counts failed store operations.
	storeErrors atomic.Uint64
	// healthUnstored is set while the last write of node health and steering state has failed.
	healthUnstored atomic.Bool
	storeDirty     chan struct{} // signals that node health or steering state needs saving
	commanded      chan struct{} // signals a change to drains or active failover targets
	storeError     error         // set if the configured store is unusable
	lost           sync.Map      // load errors by apex, for zones whose newest version is corrupt

	// Probes and drills.
	probes
	drills *drill.Runner

	// Listeners.
	server       *server.Server
	certificates certificates
	meter        overview.Meter
	journal      overview.Journal
	totals       totals
	http         endpoint
	control      *control.Server // nil if disabled
	serving      atomic.Bool     // set when the server starts answering queries
	stopping     atomic.Bool     // set when shutdown begins

	// Upgrades and restarts.
	process     *process
	predecessor *handover.Predecessor // nil unless an upgrade started this instance
	resumed     bool                  // the predecessor is in this process
	inherited   *handover.Sockets
	carried     carriedState
	gate        *gate
	upgrade     upgradeState

	goroutines  sync.WaitGroup
	stopWork    func() // stops the goroutines and waits for them
	storeClosed sync.Once
	ending      shutdownHooks
}

// prepare loads what does not depend on the store.
func (d *instance) prepare() (err error) {
	if err := d.inheritSockets(); err != nil {
		return err
	}
	if !d.resumed {
		d.started = time.Now()
		if d.startConfig, err = d.configure(); err != nil {
			return err
		}
	}
	d.config.Store(d.startConfig)
	if !d.o.Embedded {
		limitMemory(d.startConfig.Limits.Memory)
		// The first exec checks run before setUpProcess, which also reports any error.
		_ = keepCapabilities(math.MaxUint64)
	}
	d.log = newLogger(d.o.Stderr, d.o.Terminal, d.startConfig.Log, &d.level)
	d.log = slog.New(d.journal.Tap(d.log.Handler()))
	d.manager, d.certificates.log = serviceManager{d.log}, d.log
	for _, w := range d.startConfig.Warnings {
		d.log.Warn("configuration warning", "event", "config-warning", "warning", w.Error())
	}
	d.holder, d.gate, d.upgrade.requests = world.NewCurrent(), newGate(), make(chan upgradeFunc, 1)
	d.carried.Replays = update.NewReplays()
	d.openZones()
	if d.resumed {
		d.geography.files, d.geography.log = d.startConfig.Geo, d.log
		return nil
	}
	if err := d.certificates.open(d.startConfig.TLS); err != nil {
		return err
	}
	if err = d.openGeography(); err != nil && d.fatalDuringUpgrade(err) == nil {
		d.log.Error("cannot load geolocation file: ignoring it until it is fixed", "event", "geography-load-failed", "error", err)
	}
	return d.fatalDuringUpgrade(err)
}

// serve starts the components in dependency order and stops them in reverse. It returns when all
// have stopped.
func (d *instance) serve(ctx context.Context) error {
	defer d.closeSockets()
	if err := d.prepare(); err != nil {
		return err
	}

	// Zones can't be compiled until the geolocation data, monitor and stored state are ready.
	primary := func(apex string) netip.AddrPort { return d.sync.rules.Load().primary(apex) }
	d.probes.open(d.startConfig, d.log, &d.reached, primary, func() { d.conditions.ApplyVerdicts(); d.scheduleSave() })
	defer d.probes.close()
	// Closing the store may be slow, so it is exempt from the shutdown timeout.
	defer d.closeStore()
	if err := d.takeStore(); err != nil {
		return err
	}
	if err := d.prepareSync(); err != nil {
		return err
	}
	d.storeDirty, d.commanded = make(chan struct{}, 1), make(chan struct{}, 1)
	d.conditions = d.newConditions(d.holder)
	d.publisher = publish.New(d.conditions, d.syncOptions(publish.Options{Rankings: d.geography.rankings(), Health: d.monitor}))
	defer func() { _ = d.ending.runAll(context.Background()) }() // errors were already reported
	d.startSync()
	if err := d.conditions.Start(); err != nil {
		d.log.Error("cannot restore some of the saved state", "event", "state-restore-failed", "error", err)
	}
	d.drills = d.newDrills()

	// Publish the first World. Watch the files before reading them, so that no change is missed.
	if err := d.watch(); err != nil {
		return err
	}
	d.ending.register(d.watcher.Close)
	if err := d.loadInitialZones(); err != nil {
		return err
	}
	first := d.holder.Load().Zones

	// Wait for the initial health checks, so that early answers don't include dead nodes.
	alive, end := context.WithCancel(context.Background())
	d.stopWork = func() {
		end()
		d.goroutines.Wait()
	}
	d.ending.register(func() {
		if d.stopWork(); d.stopping.Load() {
			d.log.Info("server stopped", "event", "server-stopped")
		}
	})
	d.watchNodes(ctx, alive)

	if err := d.bind(); err != nil {
		return err
	}
	// Open the status endpoints before any query is answered.
	if err := d.startServices(alive); err != nil {
		return err
	}
	if !d.resumed {
		d.setUpProcess()
	}
	d.startServing()
	// Delay NOTIFY until the server is listening, because secondaries request a transfer
	// immediately.
	d.goroutines.Go(func() { d.sync.notifier.Run(alive) })
	for s := range d.holder.Load().Zones.Each {
		if was := first.Get(s.Apex()); was == nil || was.Zone != s.Zone {
			d.rereadDependents(s.Apex()) // this zone was transferred after the files were read
		}
	}
	d.follow(alive)
	d.announceServing()
	d.ending.register(d.announceShutdown)
	loop := &signalLoop{
		signals: d.process.signals, upgrades: d.upgrade.requests, grace: grace, log: d.log,
		reload: d.hangup, interrupt: d.zones.End, shutdown: d.ending.runAll, retire: d.retire,
	}
	return loop.run(ctx)
}

// closeSockets frees the sockets if startup has failed.
func (d *instance) closeSockets() {
	if d.inherited.Close(); d.server != nil && !d.serving.Load() {
		_ = d.server.Shutdown(context.Background())
	}
}

// setUpProcess changes the process-wide settings, between binding and answering the first query.
func (d *instance) setUpProcess() {
	setMaxProcs(d.server.Sockets())
	if !d.o.Embedded {
		if err := keepCapabilities(neededCapabilities); err != nil {
			d.log.Warn("cannot drop unneeded capabilities", "event", "capabilities-kept", "error", err)
		}
	}
	catchShutdown(d.process.signals)
}

// shutdownHooks stops components in reverse order of registration.
type shutdownHooks struct {
	mu    sync.Mutex
	parts []func(context.Context) error
}

func (e *shutdownHooks) register(f func()) {
	e.registerContext(func(context.Context) error {
		f()
		return nil
	})
}

// registerContext registers a slow shutdown step, which must stop when its context is done.
func (e *shutdownHooks) registerContext(f func(context.Context) error) { e.parts = append(e.parts, f) }

// runAll stops every component. Concurrent callers block until shutdown is complete.
func (e *shutdownHooks) runAll(ctx context.Context) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	var errs []error
	for _, f := range slices.Backward(e.parts) {
		errs = append(errs, f(ctx))
	}
	e.parts = nil
	return errors.Join(errs...)
}

// configure loads the configuration and applies the overrides in Options.
func (d *instance) configure() (*config.Config, error) {
	cfg, err := config.Load(d.o.Config)
	if err != nil {
		return nil, err
	}
	if d.o.HTTP.IsValid() {
		cfg.HTTP = d.o.HTTP
	}
	if len(d.o.Listen) > 0 {
		cfg.Listen = d.o.Listen
	}
	if d.o.Adjust != nil {
		d.o.Adjust(cfg)
	}
	return cfg, nil
}

func (d *instance) loadInitialZones() error {
	d.restore()
	d.restoreIneffective()
	copies := d.expectZones()
	if _, err := d.load(loadOptions{ScanOptions: zonedir.ScanOptions{All: true}}); err != nil {
		return err
	}
	d.forgetRemoved()
	d.produceCatalog(false)
	if err := d.followCatalogs(d.startConfig); err != nil {
		return err
	}
	d.dropLeaving(false)
	d.noteFormerCopies(copies)
	return nil
}

// bind opens the DNS sockets without serving queries yet, unless they are already open.
func (d *instance) bind() error {
	if d.server != nil {
		return nil
	}
	var err error
	d.server, err = server.Listen(server.Config{
		Listen:    d.startConfig.Listen,
		Workers:   d.startConfig.Workers,
		Inherited: d.inherited,

		RRL: d.startConfig.RRL, Cookies: d.startConfig.Cookies, PreferVerified: !d.o.Embedded,

		ListenTLS: d.startConfig.TLS.Listen, Certificate: d.certificates.current.Load(),
		Limits:   d.startConfig.Limits,
		Identity: server.Identity{NSID: []byte(d.startConfig.Identity.NSID), Version: d.startConfig.Identity.Version, ID: d.startConfig.Identity.IDServer},
		Live:     d.holder,
		Reached:  &d.reached,
		Log:      d.log,

		Exchanges:        d.gate,
		SignatureRefused: func(from netip.AddrPort, key string, why error) { d.sync.exchanger.SignatureRefused(from, key, why) },
	})
	if d.predecessor != nil && errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; if it overlaps an address of the old process, restart instead", err)
	}
	return explainBind(err)
}

// explainBind adds a remedy to a bind error.
func explainBind(err error) error {
	var at *server.AddrError
	var errno syscall.Errno
	if !errors.As(err, &at) || !errors.As(err, &errno) {
		return err
	}
	where := fmt.Sprintf("cannot listen on %s over %s", at.Addr, strings.ToUpper(at.Network))
	switch errno {
	case syscall.EADDRINUSE:
		who := "held by " + whoHolds(at.Network, at.Addr)
		if who == "held by " {
			who = "by an unknown process"
		}
		if at.Addr.Port() == 53 && at.Addr.Addr().IsUnspecified() {
			return fmt.Errorf("%s: %w, %s; if that is a local resolver such as systemd-resolved, list specific addresses in \"listen\"", where, errno, who)
		}
		return fmt.Errorf("%s: %w, %s; stop it, or listen on another port (--listen 127.0.0.1:5300)", where, errno, who)
	case syscall.EACCES:
		return fmt.Errorf("%s: %w; ports below 1024 need root or CAP_NET_BIND_SERVICE: use another port, such as 5353", where, errno)
	case syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT:
		return explainMissing(where, errno, at.Addr, hasIPv6())
	}
	return err
}

// explainMissing adds a remedy to the error from binding a non-local address. six is true if the
// machine has IPv6.
func explainMissing(where string, errno syscall.Errno, at netip.AddrPort, six bool) error {
	if at.Addr().Is6() && !at.Addr().Is4In6() && !six {
		return fmt.Errorf("%s: %w; this machine has no IPv6 address: remove the address from \"listen\", or use --listen 127.0.0.1:%d", where, errno, at.Port())
	}
	return fmt.Errorf("%s: %w; this machine does not have that address: assign it to an interface, or remove the address from \"listen\"", where, errno)
}

// hasIPv6 reports whether any interface has an IPv6 address.
func hasIPv6() bool {
	table, err := os.ReadFile("/proc/net/if_inet6")
	return err == nil && len(table) > 0
}

// hangup handles SIGHUP.
func (d *instance) hangup() error {
	if r := d.reload(false); r.Error != "" {
		return errors.New(r.Error)
	}
	return nil
}

// announceServing logs startup warnings and reports that the server is ready.
func (d *instance) announceServing() {
	d.geography.warnIfStale()
	for _, text := range d.unservedWarnings() {
		d.log.Warn(text, "event", "zone-not-served")
	}
	zones := d.holder.Load().Zones.Len()
	d.log.Info("serving", "event", "server-started", "version", d.o.Version, "zones", zones, "listen", addresses(d.server.Addrs()), "tls", addresses(d.server.TLSAddrs()))
	d.manager.ready("serving " + plain.Count(zones, "zone"))
	if d.o.Ready != nil {
		d.o.Ready()
	}
}

// announceShutdown notifies systemd and the components that shutdown has begun.
func (d *instance) announceShutdown() {
	if d.upgrade.successor != nil {
		return // the service continues
	}
	d.stopping.Store(true)
	d.storeSockets()
	if d.store != nil && !d.upgrade.paused.Load() {
		d.store.BeginShutdown()
	}
	d.manager.stopping()
	d.drills.Close("the server is shutting down")
}

func addresses(list []netip.AddrPort) string {
	text := make([]string, len(list))
	for i, a := range list {
		text[i] = a.String()
	}
	return strings.Join(text, " ")
}
