package daemon

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/guard"
	"geodns/internal/base/limit"
	"geodns/internal/change/transfer/report"
	"geodns/internal/config"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
	"geodns/internal/operate/drill"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/decision"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/world"
)

// maxProbesInFlight limits concurrent probes. A dead target occupies a slot until its probe times
// out.
const maxProbesInFlight = 4096

// probes holds the components that check node health. Package conditions applies the results to
// answers.
type probes struct {
	monitor *monitor.Monitor
	reached *limit.Counts
	guard   *guard.Guard                            // restricts the addresses that zones can make us contact
	entries atomic.Pointer[map[string]*probe.Entry] // the "checks" section, by entry name
	held    *probe.Holder                           // keeps connections open between probes; may be nil
	loss    drill.Loss                              // intercepts probes during a drill
	// closed is monitor.Options.Closed. It is set before any zone is loaded.
	closed      func(netip.Addr, *steertxt.Check) bool
	reconnected chan struct{} // signals the end of an isolation
}

// open creates the monitor without starting it. changed is called when node health changes.
func (p *probes) open(cfg *config.Config, log *slog.Logger, reached *limit.Counts, primary func(apex string) netip.AddrPort, changed func()) {
	p.guard, p.reached, p.reconnected = guard.New(cfg.ProbeAllow), reached, make(chan struct{}, 1)
	p.entries.Store(checkEntries(cfg))
	p.monitor = monitor.New(monitor.Options{
		Probe: func(ctx context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
			if r, lost := p.drilled(ctx, k.Addr); lost {
				return r
			}
			return probe.Probe(ctx, p.target(k, check))
		},
		Hold:        p.newHoldFunc(log),
		Allowed:     func(a netip.Addr, own bool) string { return mayProbe(p.guard, a, own) },
		Allowlisted: p.guard.Allowed,
		Closed:      func(a netip.Addr, check *steertxt.Check) bool { return p.closed(a, check) },
		Changed:     changed,
		Reconnected: func() { wake(p.reconnected) },
		MaxInFlight: maxProbesInFlight,
		Reached:     reached,
		Primary:     primary,
		Anchors:     anchors(cfg),
		Site:        cfg.Site,
		Log:         log,
	})
}

func (p *probes) target(k monitor.Key, check *steertxt.Check) probe.Target {
	return probe.Target{Addr: k.Addr, Check: check, Entry: (*p.entries.Load())[check.Use], Guard: p.guard, Reached: p.reached}
}

func (d *instance) newConditions(holder *world.Current) *conditions.Keeper {
	d.probes.closed = closedPorts(d.startConfig, func() bool { return d.serving.Load() && !d.stopping.Load() })
	o := conditions.Options{
		Verdicts: d.monitor.Verdicts, Changed: d.conditionsChanged, Log: d.log,
		Senses: &steer.ProbeResults{Heard: d.monitor.LastProbe, Wait: d.startConfig.StartWait}, Ask: d.monitor.Ask,
		Isolated: func() bool { return d.isolated() != "" },
		Link:     func(apex []byte) decision.Link { return d.sync.refresher.Link(apex) },

		Unsettled: func(apex []byte) { d.sync.refresher.Verify(apex) },
		Name:      serverName(d.startConfig), Gathering: len(d.startConfig.Transfer.Decisions) > 0,
	}
	if d.store != nil {
		o.Store = &stateStore{instance: d}
	}
	return conditions.New(holder, o)
}

// conditionsChanged schedules a write to the store. commands is true if drains or failover
// decisions changed, which must also reach other servers.
func (d *instance) conditionsChanged(commands bool) {
	if commands {
		wake(d.sync.conditionsDirty)
		wake(d.commanded)
		wake(d.sync.reportsDirty)
	}
	d.scheduleSave()
}

// newHoldFunc returns the function that keeps connections open between probes, or nil if the system
// lacks the resources.
func (p *probes) newHoldFunc(log *slog.Logger) func(context.Context, monitor.Key, *steertxt.Check, func(string)) (monitor.Held, probe.Result) {
	var err error
	if p.held, err = probe.NewHolder(); err != nil {
		log.Warn("cannot keep connections open between probes: hold=yes has no effect", "event", "hold-unavailable", "error", err)
		p.held = nil
		return nil
	}
	return func(ctx context.Context, k monitor.Key, check *steertxt.Check, died func(string)) (monitor.Held, probe.Result) {
		if r, lost := p.drilled(ctx, k.Addr); lost {
			return nil, r
		}
		held, r := p.held.Hold(ctx, p.target(k, check), func(reason string) {
			// Ignore closed connections during a drill, because a real link failure would hide them
			// too.
			if !p.loss.Lost(k.Addr) {
				died(reason)
			}
		})
		if held == nil {
			return nil, r // avoid a typed nil in the interface
		}
		return held, r
	}
}

// drilled returns a simulated probe result if a drill covers the address.
func (p *probes) drilled(ctx context.Context, a netip.Addr) (r probe.Result, lost bool) {
	x, lost := p.loss.Intercept(ctx, a)
	return probe.Result{Reason: x.Reason, Local: x.Over}, lost
}

// apply updates the probe settings. has reports whether a configuration key changed.
func (p *probes) apply(cfg *config.Config, has func(key string) bool) {
	if has("anchors") {
		p.monitor.SetAnchors(anchors(cfg))
	}
	if has("site") {
		p.monitor.SetSite(cfg.Site)
	}
	if has("checks") {
		p.entries.Store(checkEntries(cfg))
	}
	if has("probe-allow") {
		p.guard.Allow(cfg.ProbeAllow)
	}
}

func (p *probes) close() {
	if p.held != nil {
		p.held.Close()
	}
}

func checkEntries(cfg *config.Config) *map[string]*probe.Entry {
	modes := map[config.CheckTLS]probe.TLS{config.TLSOff: probe.TLSOff, config.TLSOn: probe.TLSOn, config.TLSVerify: probe.TLSVerified}
	entries := map[string]*probe.Entry{}
	for i := range cfg.Checks {
		c := &cfg.Checks[i]
		var env []string
		for _, v := range c.Env {
			env = append(env, v.Name+"="+string(v.Value.Reveal()))
		}
		entries[c.Name] = &probe.Entry{
			Env:  env,
			Name: c.Name, Command: c.Command, File: c.File,
			User: c.User, Password: string(c.Password.Reveal()), Database: c.Database,
			TLS: modes[c.TLS], TLSName: c.TLSName, ServerKey: c.ServerKey, Networks: c.Networks,
		}
	}
	return &entries
}

// mayProbe returns the reason why an address must not be probed, or "". A zone may only probe its
// own nodes; otherwise its author could scan the server's networks. own is true if the address
// appears in the zone's records. Local addresses can change, so they are checked on each probe
// rather than here.
func mayProbe(g *guard.Guard, a netip.Addr, own bool) string {
	refusal := g.CheckRange(a)
	switch {
	case refusal != nil:
		return refusal.Error() + ": add it to probe-allow to enable probing"
	case !own && !g.Allowed(a):
		return a.String() + " does not appear in the zone's records: add it to probe-allow to enable probing"
	}
	return ""
}

// probeAllow returns a suggested "probe-allow" line for geodns.yaml that covers both allowed and
// more. In a long list, private addresses are grouped into IPv4 /24 or IPv6 /64 networks.
func probeAllow(allowed []netip.Prefix, more []netip.Addr) string {
	const many, most = 8, 50
	var list []string
	for _, p := range allowed {
		text := p.String()
		if p.IsSingleIP() {
			text = p.Addr().String()
		}
		list = append(list, text)
	}
	for _, a := range more {
		text := a.String()
		if a = a.Unmap(); len(more) > many && a.IsPrivate() {
			bits := 24
			if a.Is6() {
				bits = 64
			}
			network, _ := a.Prefix(bits)
			text = network.String()
		}
		if !slices.Contains(list, text) && len(list) < len(allowed)+most {
			list = append(list, text)
		}
	}
	for i, text := range list {
		if strings.Contains(text, ":") {
			list[i] = strconv.Quote(text)
		}
	}
	return "probe-allow: [" + strings.Join(list, ", ") + "]"
}

// watchNodes starts probing, which continues until alive is cancelled. It blocks until the initial
// health results and what other servers know arrive, or ctx is cancelled.
func (d *instance) watchNodes(ctx, alive context.Context) {
	d.goroutines.Go(func() { d.monitor.Run(alive) })
	d.persistHealth(alive)
	d.runSync(alive)
	begin := time.Now()
	var gathering sync.WaitGroup
	gathering.Go(func() { d.gatherDecisions(ctx) })
	var briefings []report.Briefing
	gathering.Go(func() { briefings = d.sync.briefer.atStart(ctx) })
	late := d.monitor.AwaitFirstResults(ctx, d.startConfig.StartWait)
	gathering.Wait()
	if late > 0 {
		d.log.Warn("health of some nodes is still unknown: treating them as live", "event", "start-wait-expired",
			"waited", time.Since(begin).Round(time.Millisecond).String(), "unknown", late)
	}
	d.warnUnusedSite()
	for _, f := range unsentPasswords(d.startConfig, d.cited()) {
		d.log.Error("checks disabled by a configuration error", "event", "checks-disabled", "error", f.String())
	}
	d.conditions.ApplyVerdicts()
	d.sync.briefer.recoverDrains(briefings) // first, or a cancelled drain could move a shared failover
	d.conditions.Gathered()
	d.sync.briefer.catchUp(briefings)
	d.conditions.EndStartup()
	d.goroutines.Go(func() { d.sync.briefer.run(alive) })
	d.goroutines.Go(func() { d.conditions.Run(alive) })
}
