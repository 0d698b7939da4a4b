package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/handover"
	"geodns/internal/base/humanize"
	"geodns/internal/base/limit"
	"geodns/internal/base/lists"
	"geodns/internal/change/update"
	"geodns/internal/change/zonedir"
	"geodns/internal/cluster/standby"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/daemon/identity"
	"geodns/internal/daemon/probing"
	"geodns/internal/daemon/process"
	"geodns/internal/server"
	"geodns/internal/service"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/downloads"
	"geodns/internal/service/files"
	"geodns/internal/service/geography"
	"geodns/internal/service/keymgr"
	"geodns/internal/service/member"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/status/admin"
	"geodns/internal/status/api"
	"geodns/internal/status/web"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
)

// Options configures a server.
type Options struct {
	Config string // path of the configuration file
	Name   string // this server's entry in fleet.servers, if the machine does not show it
	// Listen and HTTP override the configuration if set.
	Listen  []netip.AddrPort
	HTTP    netip.AddrPort
	Version string // build version
	// Command is the command line that an upgrade runs. If it is empty, upgrades are refused.
	Command []string
	// Stderr receives the log. Unless it is a process.LogQueue, the server waits for each line.
	// Terminal is true if the log goes to a terminal.
	Stderr   io.Writer
	Terminal bool
	// Embedded is true if the server does not own its process, as in tests. An embedded server does
	// not set a memory limit, drop capabilities or load a BPF program.
	Embedded bool
	// Prepare and Adjust, if set, change the configuration each time it is read: before and after
	// fleet.servers is applied.
	Prepare, Adjust func(*config.Config)
	// Ready, if set, is called when the server starts answering queries.
	Ready func()
}

// Run starts a server and blocks until it stops.
func Run(ctx context.Context, o Options) error {
	predecessor, err := handover.Inherit()
	if err != nil {
		return err
	}
	d := &instance{o: o, inheritance: inheritance{predecessor: predecessor}}
	return d.run(ctx)
}

// instance holds the components of a running server.
type instance struct {
	service.Parts
	o     Options
	level slog.LevelVar
	news  admin.News

	// The services, in the order in which they start.
	geography *geography.Data
	probes    *probing.Probes
	store     *persist.Store
	primary   *primary.Primary
	secondary *secondary.Secondary
	judge     *changeguard.Judge
	files     *files.Loader
	keys      *keymgr.KeyKeeper
	member    *member.Member // nil without fleet.servers
	exchanger *transfer.Exchanger
	server    *server.Server
	admin     *admin.Admin
	http      web.Endpoint
	api       api.Server
	control   *control.Server // nil if disabled

	// Upgrades and restarts.
	inheritance
	shared  *shared
	gate    *gate
	upgrade upgradeState

	work   work
	ending shutdownHooks
}

// inheritance is what an instance takes over from the one before it.
type inheritance struct {
	predecessor *handover.Predecessor // nil unless an upgrade started this instance
	resumed     *config.Config        // the predecessor's configuration, if it is in this process
	inherited   *handover.Sockets
}

func (d *instance) manager() process.Manager { return process.Manager{Log: d.Log} }

// prepare loads what does not depend on the store.
func (d *instance) prepare() (err error) {
	cfg := d.resumed
	if cfg == nil {
		if cfg, err = d.configure(); err != nil {
			return err
		}
	}
	if d.Settings, err = settings.New(cfg); err != nil {
		return err
	}
	d.Settings.File = d.o.Config
	if !d.o.Embedded {
		process.LimitMemory(cfg.Limits.Memory)
		process.LimitGarbage()
		process.RelaxTimers()
		due.Stagger()
		// The first exec checks run before setUpProcess, which also reports any error.
		_ = process.KeepCapabilities(math.MaxUint64)
	}
	d.Log = slog.New(d.news.Listener.Tap(process.NewLogger(d.o.Stderr, d.o.Terminal, cfg.Log, &d.level).Handler()))
	for _, w := range cfg.Warnings {
		d.Log.Warn("configuration warning", "event", "config-warning", "warning", w.Error())
	}
	d.Started = d.shared.started
	d.Reached = new(limit.Counts)
	d.Snapshot = snapshot.NewCurrent()
	d.Dir = zonedir.New(cfg.Zones)
	d.Dir.Configure(cfg)
	d.gate = newGate()
	d.upgrade.requests = make(chan process.Upgrade, 1)
	d.upgrade.carried.Replays = update.NewReplays()
	downloader := downloads.New(d.Settings.Config, func(ctx context.Context) error { return downloads.RunCommand(ctx, d.o.Config) }, d.Log)
	if d.resumed != nil {
		d.geography = &geography.Data{TableKeeper: d.shared.geography, Log: d.Log, Config: d.Settings.Config, Downloads: downloader}
		return nil
	}
	if err := d.shared.certificates.Open(cfg, d.Log); err != nil {
		return err
	}
	if d.geography, err = geography.OpenForServer(cfg, d.Log); err != nil && d.fatalDuringUpgrade(err) == nil {
		d.Log.Error("cannot load geolocation file: using its last accepted copy, if any, until it is fixed", "event", "geography-load-failed", "error", err)
	}
	d.geography.Config = d.Settings.Config
	d.geography.Downloads = downloader
	d.shared.geography = d.geography.TableKeeper
	return d.fatalDuringUpgrade(err)
}

// serve starts the components in dependency order and stops them in reverse. It returns when all
// have stopped.
func (d *instance) serve(ctx context.Context) error {
	defer d.closeSockets()
	if err := d.inheritSockets(); err != nil {
		return err
	}
	d.store = &persist.Store{Parts: &d.Parts}
	if isReady, err := d.prepareAndOpenStore(ctx); !isReady {
		return err
	}

	// Zones can't be compiled until the geolocation data, monitor and stored state are ready.
	d.probes = probing.New(probing.Uses{
		Log: d.Log, Reached: d.Reached, Settings: d.Settings, Snapshot: d.Snapshot, Entries: &d.shared.checkEntries,
		Answering: func() bool { return d.Serving.Load() && !d.Stopping.Load() },
		Changed: func() {
			d.Conditions.ApplyVerdicts()
			d.Conditions.Pending.Save.Wake()
		},
	})
	defer d.probes.Close()
	// Closing the store may be slow, so it is exempt from the shutdown timeout.
	defer d.store.Close()
	if err := d.probes.OpenFleet(d.o.Version, d.inherited); err != nil {
		return err
	}
	defer d.probes.Fleet.Close()
	if err := d.takeStore(); err != nil {
		return err
	}
	d.geography.Save() // not earlier, because the old process of an upgrade still owned the copies
	if err := d.startFleet(ctx); err != nil {
		return err
	}
	uses := member.Uses{
		Log: d.Log, Settings: d.Settings, Snapshot: d.Snapshot, Store: d.store, Fleet: d.probes.Fleet,
		Config: standby.File{Path: d.o.Config, Load: d.configure},
	}
	var err error
	if d.member, err = member.New(uses, d.upgrade.carried.Writing, d.upgrade.carried.InSync); err != nil {
		return err
	}
	defer d.member.Close()
	d.connect()
	defer func() { _ = d.ending.runAll(context.Background()) }() // errors were already reported
	if err := d.Conditions.Start(); err != nil {
		d.Log.Error("cannot restore some of the saved state", "event", "state-restore-failed", "error", err)
	}

	// Publish the first Snapshot. Watch the files before reading them, so that no change is missed.
	d.ending.register(d.files.Watch().Close)
	if err := d.files.LoadAll(); err != nil {
		return err
	}
	d.keys.Start()

	// Wait for the initial health checks, so that early answers don't include dead nodes.
	alive, end := context.WithCancel(context.Background())
	probing, endHealth := context.WithCancel(context.Background())
	d.work.cancel, d.work.cancelHealth = end, endHealth
	d.ending.register(func() {
		d.work.stopHealth()
		d.work.stop()
		if d.Stopping.Load() {
			d.Log.Info("server stopped", "event", "server-stopped")
		}
	})
	d.work.health.Go(func() { d.probes.Run(probing) })
	if err := d.watchNodes(ctx, alive); err != nil {
		return err
	}
	d.work.health.Go(func() { d.Conditions.Run(probing) })

	if err := d.bind(); err != nil {
		return err
	}
	// Open the status endpoints before any query is answered.
	if err := d.startServices(alive); err != nil {
		return err
	}
	d.work.health.Go(func() { d.admin.Answers.WatchAnswers(probing) })
	if d.resumed == nil {
		d.setUpProcess()
	}
	d.startServing()
	// Delay NOTIFY until the server is listening, because secondaries request a transfer
	// immediately.
	d.work.Go(func() { d.primary.RunNotifier(alive) })
	d.work.Go(func() { d.files.Run(alive) })
	d.member.Start(alive, &d.work.WaitGroup)
	d.work.Go(func() { d.admin.Notifications.Run(alive) })
	d.work.Go(func() { d.admin.Incidents.ShareCritical(alive) })
	d.work.Go(func() { d.admin.Historian.KeepRecord(alive, d.predecessor != nil) })
	d.work.Go(func() { d.admin.Delegations.Run(alive) })
	d.runWhen(func() bool { return d.member.AwaitBuiltIn(alive) }, d.startOver)
	d.runWhen(func() bool { return identity.AwaitMove(alive, d.Settings.Config, d.store.SaveAll) }, func(ctx context.Context) int {
		d.Log.Info("this machine's addresses have changed: opening the sockets again", "event", "addresses-changed")
		return d.startOver(ctx)
	})
	d.announceServing()
	if !d.o.Embedded {
		d.work.Go(func() { process.ReleaseMemorySoon(alive, d.admin.Answers.CacheTrackerStarted()) })
	}
	d.ending.register(d.announceShutdown)
	loop := &process.Loop{
		Signals: d.shared.signals, Upgrades: d.upgrade.requests, Grace: process.Grace, Log: d.Log,
		Reload: d.hangup, Leave: d.leave, Interrupt: d.Dir.End, Shutdown: d.ending.runAll, Retire: d.retire,
	}
	return loop.Run(ctx)
}

// manyRecords is the record count at which startup forces a garbage collection to return memory to
// the OS.
const manyRecords = 50_000

// watchNodes starts replication, which continues until alive is cancelled. It blocks until
// the initial health results and what other servers know arrive, or ctx is cancelled.
func (d *instance) watchNodes(ctx, alive context.Context) error {
	d.probes.Fleet.Vote()
	d.work.Go(func() { d.store.Run(alive) })
	announced := d.primary.Start(alive, &d.work.WaitGroup, d.files)
	d.secondary.Start(alive, &d.work.WaitGroup, d.files)
	d.work.Go(func() { d.Publisher.State.Run(alive) })
	d.work.Go(func() { d.Publisher.Signer.Run(alive, d.files.Reread) })
	d.work.Go(func() { d.keys.Run(alive) })
	d.work.Go(func() { d.Aliases.Run(alive) })
	if d.Dir.Counts().Records >= manyRecords {
		d.work.Go(func() {
			<-announced
			process.ReleaseStartupMemory()
		})
	}
	begin, gathered := time.Now(), make(chan func(), 1)
	go func() { gathered <- d.primary.Gather(ctx, d.probes.Stopped(), d.predecessor != nil) }()
	d.Aliases.AwaitFirst(ctx, d.Settings.Start.StartWait)
	late := d.probes.AwaitFirstResults(ctx, d.Settings.Start.StartWait)
	catchUp := <-gathered
	if late > 0 {
		d.Log.Warn("health of some nodes is still unknown: treating them as live", "event", "start-wait-expired",
			"waited", time.Since(begin).Round(time.Millisecond).String(), "unknown", late)
	}
	d.probes.WarnUnusedSite()
	for _, f := range d.Settings.Start.UnsentPasswords(d.probes.Cited()) {
		d.Log.Error("checks disabled by a configuration error", "event", "checks-disabled", "error", f.String())
	}
	d.Conditions.ApplyVerdicts()
	catchUp()
	if err := d.continueFromLatest(ctx); err != nil {
		return err
	}
	d.Conditions.EndStartup()
	d.Publisher.Aliases.Sync(ctx) // those that follow a service have waited for the verdicts
	d.work.Go(func() { d.primary.CatchUp(alive, d.probes.Reconnected) })
	return nil
}

// closeSockets frees the sockets if startup has failed.
func (d *instance) closeSockets() {
	d.inherited.Close()
	if d.server != nil && !d.Serving.Load() {
		_ = d.server.Shutdown(context.Background())
	}
}

// setUpProcess changes the process-wide settings, between binding and answering the first query.
func (d *instance) setUpProcess() {
	process.SetMaxProcs(d.server.Sockets())
	if !d.o.Embedded {
		if err := process.KeepCapabilities(process.NeededCapabilities); err != nil {
			d.Log.Warn("cannot drop unneeded capabilities", "event", "capabilities-kept", "error", err)
		}
	}
	process.CatchShutdown(d.shared.signals)
}

// bind opens the DNS sockets without serving queries yet, unless they are already open.
func (d *instance) bind() error {
	if d.server != nil {
		return nil
	}
	cfg := d.Settings.Start
	var err error
	d.server, err = server.Listen(server.Config{
		Listen:    cfg.Listen,
		Awaited:   cfg.Fleet.Awaited,
		Workers:   cfg.Workers,
		XDP:       cfg.XDP,
		Inherited: d.inherited,

		RRL: cfg.RRL, Cookies: cfg.Cookies, PreferVerified: !d.o.Embedded,
		Balancers: cfg.ProxyAllow, Dnstap: cfg.Dnstap, Name: cfg.ServerName(), Version: d.o.Version,

		ListenTLS: cfg.TLS.Listen, Certificate: d.shared.certificates.Get(),
		Limits:   cfg.Limits,
		Identity: server.Identity{NSID: []byte(cfg.Identity.NSID), Version: cfg.Identity.Version, ID: cfg.Identity.IDServer},
		Live:     d.Snapshot,
		Reached:  d.Reached,
		Log:      d.Log,

		Exchanges:        d.gate,
		Permissions:      d.Settings,
		SignatureRefused: func(from netip.AddrPort, key string, why error) { d.exchanger.SignatureRefused(from, key, why) },
	})
	if d.predecessor != nil && errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w; if it overlaps an address of the old process, restart instead", err)
	}
	return server.ExplainBind(err)
}

// announceServing logs startup warnings and reports that the server is ready.
func (d *instance) announceServing() {
	d.geography.WarnIfStale()
	for _, text := range d.files.UnservedWarnings() {
		d.Log.Warn(text, "event", "zone-not-served")
	}
	zones := d.Snapshot.Load().Zones.Len()
	d.Log.Info("serving", "event", "server-started", "version", d.o.Version, "zones", zones,
		"listen", addresses(d.server.Addrs()), "tls", addresses(d.server.TLSAddrs()))
	d.manager().Ready("serving " + humanize.Count(zones, "zone"))
	if d.o.Ready != nil {
		d.keys.Await() // the caller expects its signed zones too
		d.o.Ready()
	}
}

func addresses(list []netip.AddrPort) string {
	return strings.Join(lists.Strings(list), " ")
}
