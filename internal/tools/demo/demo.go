package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/control"
)

// The status page and the web nodes listen at fixed offsets from the DNS port. The fleet uses the
// web nodes' port and the mail servers use the page's, at other addresses.
const (
	pageOffset = 2700
	webOffset  = 2701
	mailOffset = pageOffset
	// MaxPort is the highest DNS port for which the derived ports are valid.
	MaxPort = 65535 - webOffset
)

// Options configures a demo.
type Options struct {
	Port    uint16 // DNS port
	Here    bool   // keep the files in ./run, rather than in the user's cache directory
	Samples bool   // like Here, and also serve the source tree's zones directory
	Traffic bool
	Program string // the geodns command to show in examples
	// Stdout receives the walkthrough. Stderr receives errors from the server log.
	Stdout, Stderr io.Writer
}

// Server describes a name server that a demo needs.
type Server struct {
	Config  string
	Prepare func(*config.Config) // must be applied each time Config is loaded, before its list of servers
	Ready   func()               // must be called when the server starts answering queries
	Log     io.Writer
	// Embedded is true for the secondaries, which leave process-wide settings to the primary.
	Embedded bool
}

// Serve runs a name server until ctx is done, or a signal stops it.
type Serve func(ctx context.Context, s Server) error

// Run starts the nodes and the name servers, and returns when the demo ends.
func Run(ctx context.Context, o Options, serve Serve) error {
	err := run(ctx, o, serve)
	if errors.Is(err, syscall.EADDRINUSE) {
		// Replace the server's advice, which mentions a flag that the demo does not have.
		what := humanize.WithoutRemedy(err)
		return fmt.Errorf("%v; stop the program that is using the port, or choose another port with %s%d",
			what, o.spell("--port ", o.makeCommand()+" PORT="), min(o.Port, MaxPort-200)+100)
	}
	return err
}

func run(ctx context.Context, o Options, serve Serve) error {
	w, err := openWorkspace(&o, render("zone", map[string]any{"Nodes": nodes(), "Web": o.Port + webOffset, "Mail": o.Port + mailOffset}))
	if err != nil {
		return err
	}
	defer w.close()
	// The walkthrough needs the status page, and the server would only log a failure to open it.
	if err := tryListen(o.page()); err != nil {
		return fmt.Errorf("cannot open the status page: %w", err)
	}
	// A server also keeps running without its fleet.
	for _, s := range nameServers() {
		if err := tryListen(netip.AddrPortFrom(s.Addr, o.Port+webOffset)); err != nil {
			return fmt.Errorf("cannot open the fleet's port: %w", err)
		}
	}
	farm, err := openFarm(o.Port, w.path(demoSocket))
	if err != nil {
		return err
	}
	defer farm.close()

	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	errs := make([]error, len(nameServers()))
	for i, s := range nameServers() {
		ready := make(chan struct{})
		running.Go(func() {
			defer cancel() // the demo ends with any of its servers
			errs[i] = o.runServer(ctx, w, s, serve, func() { close(ready) })
		})
		select {
		case <-ready:
		case <-ctx.Done():
		}
	}
	failure := promoteFirst(ctx, w.dir)
	if failure != nil {
		cancel()
	}
	awaitFleet(ctx, w.dir, countTargets())
	awaitKeys(ctx, w.dir)
	if ctx.Err() == nil {
		farm.acceptCommands()
		fmt.Fprint(o.Stdout, o.tour(w))
		if o.Traffic {
			sendTraffic(ctx, loopback(o.Port))
		}
	}
	running.Wait()
	cancel()
	return errors.Join(append(errs, failure)...)
}

// runServer runs one name server. Only the primary's errors reach the terminal.
func (o *Options) runServer(ctx context.Context, w *workspace, s nameServer, serve Serve, ready func()) error {
	if ctx.Err() != nil {
		return nil
	}
	own, err := o.fleetConfig(w, s)
	if err != nil {
		return err
	}
	server := Server{Config: w.config(), Prepare: o.prepare(w, s, own), Ready: ready, Log: io.MultiWriter(errorsOnly{o.Stderr}, w.log)}
	if !s.primary() {
		log, err := os.Create(w.path(s.Name + ".log"))
		if err != nil {
			return err
		}
		defer log.Close()
		server.Log, server.Embedded = log, true
	}
	return serve(ctx, server)
}

// prepare returns a function that applies the demo's settings, and a server's own, to a configuration.
func (o *Options) prepare(w *workspace, s nameServer, own *config.Config) func(*config.Config) {
	listen := []netip.AddrPort{loopback(o.Port)}
	if tryListen(netip.AddrPortFrom(netip.IPv6Loopback(), 0)) == nil {
		listen = append(listen, netip.AddrPortFrom(netip.IPv6Loopback(), o.Port))
	}
	return func(c *config.Config) {
		c.Identity.IDServer = s.Name
		c.Fleet = own.Fleet
		c.ProbeSource = []netip.Addr{s.Addr} // the nodes recognise a blinded server by this address
		c.Control = s.socket(w.dir)
		c.Log.Format = config.FormatText                               // errorsOnly reads this format
		c.DNSSEC = config.DNSSEC{Resolver: config.Resolver{Off: true}} // no query may leave the machine
		for _, n := range nodes() {
			c.ProbeAllow = append(c.ProbeAllow, netip.PrefixFrom(n.Addr, 32))
		}
		if s.primary() {
			c.Listen = listen
			c.Fleet.OwnListen = true
			c.HTTP = o.page()
			c.Store = w.path(storeFile)
		} else {
			c.HTTP = netip.AddrPort{} // only the primary has a status page
			c.Workers = 1
			c.Store = filepath.Join(own.Zones, storeFile)
		}
		c.ZoneList = append(c.ZoneList, config.Zone{
			Name: apex, File: zoneFile, Serial: config.SerialAuto, DNSSEC: config.Signing{On: true},
		})
		slices.SortFunc(c.ZoneList, func(a, b config.Zone) int { return strings.Compare(a.Name, b.Name) })
	}
}

func (o *Options) tour(w *workspace) string {
	server := control.CLI{Program: o.Program, Socket: w.path(controlSocket)}
	relativeProgram := strings.Contains(o.Program, "/") && !filepath.IsAbs(o.Program)
	return render("tour", map[string]any{
		"Here":    o.inCurrentDir() || relativeProgram,
		"Dig":     fmt.Sprint("dig @127.0.0.1 -p ", o.Port),
		"Demo":    control.CLI{Program: o.Program}.Command("demo"),
		"Explain": server.Command("explain", "www.demo.example", "A", "--client", "127.81.0.1"),
		"Drill":   server.Command("drill", "run", "--fleet", "--lose", "tyo", "--for", "15s"),
		"Web":     o.Port + webOffset, "Mail": o.Port + mailOffset, "Page": o.page(), "Zone": w.zone(), "Log": w.log.Name(),
		"Traffic": o.Traffic, "Rate": queriesPerSecond, "Off": o.spell("--traffic=false", "TRAFFIC=false"),
	})
}

func (o *Options) inCurrentDir() bool { return o.Here || o.Samples }

// makeCommand returns the command of the source tree that starts this kind of demo.
func (o *Options) makeCommand() string {
	if o.Samples {
		return "make samples"
	}
	return "make run"
}

// spell returns variable if the demo was started by make, and flag otherwise.
func (o *Options) spell(flag, variable string) string {
	if o.inCurrentDir() && os.Getenv("MAKELEVEL") != "" {
		return variable
	}
	return flag
}

func (o *Options) page() netip.AddrPort { return loopback(o.Port + pageOffset) }

func loopback(port uint16) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), port)
}

func tryListen(at netip.AddrPort) error {
	l, err := net.Listen("tcp", at.String())
	if err != nil {
		return err
	}
	return l.Close()
}

// errorsOnly forwards only ERROR log lines, so that the walkthrough does not scroll off the screen.
type errorsOnly struct{ to io.Writer }

func (e errorsOnly) Write(record []byte) (int, error) {
	if bytes.Contains(record, []byte(" level=ERROR ")) {
		_, _ = e.to.Write(record) // best effort: the line is also written to the log file
	}
	return len(record), nil
}
