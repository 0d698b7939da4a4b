// Package probing connects the monitor to the configuration, the guard, the probes and drills.
package probing

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"geodns/internal/analyze/drill"
	"geodns/internal/base/due"
	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health/probe"
	"geodns/internal/service/ownnodes"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// maxProbesInFlight limits concurrent probes. A dead target occupies a slot until its probe times
// out.
const maxProbesInFlight = 4096

// Uses holds what Probes uses of the server.
type Uses struct {
	Log       *slog.Logger
	Reached   *limit.Counts
	Settings  *settings.Current
	Snapshot  *snapshot.Current
	Entries   *Entries    // it outlasts a failed upgrade
	Answering func() bool // reports whether the server has started, and is not shutting down
	Changed   func()      // see monitor.Options
}

// Probes checks node health as configured. Package conditions applies the results to answers.
type Probes struct {
	*monitor.Monitor
	Fleet       *fleet.Fleet // nil without a fleet
	Loss        drill.Loss   // intercepts probes during a drill
	Reconnected due.Signal   // set when an isolation ends
	// Added is as in ownnodes.Rules. Set it before a zone is bound.
	Added func(apex wire.Domain) []wire.RR

	uses       Uses
	hosts      *monitor.Hosts
	held       *probe.Holder              // keeps connections open between probes; may be nil
	interfaces func() ([]net.Addr, error) // this machine's addresses, read once
	ownName    ownName
}

// New creates the monitor without starting it.
func New(uses Uses) *Probes {
	p := &Probes{uses: uses, Reconnected: due.NewSignal()}
	cfg := uses.Settings.Start
	log := uses.Log
	uses.Entries.configure(checkEntries(cfg))
	p.hosts = monitor.NewHosts(uses.Snapshot, cfg.ProbeResolver)
	p.interfaces = sync.OnceValues(net.InterfaceAddrs)
	var err error
	if p.held, err = probe.NewHolder(); err != nil {
		log.Warn("cannot keep connections open between probes: hold=yes has no effect", "event", "hold-unavailable", "error", err)
	}
	p.Monitor = monitor.New(monitor.Options{
		Prober:      p,
		Hosts:       p.hosts,
		Changed:     uses.Changed,
		Reconnected: p.Reconnected.Wake,
		MaxInFlight: maxProbesInFlight,
		Reached:     uses.Reached,
		Anchors:     p.anchors(cfg),
		Site:        cfg.Site,
		Log:         log,
	})
	return p
}

func (p *Probes) target(k monitor.Key, check *steertxt.Check) probe.Target {
	guard := p.uses.Settings.Guard
	if k.Unlisted {
		guard = ownnodes.Guard
	}
	return probe.Target{
		Addr: k.Addr, Check: check, Entry: p.uses.Entries.all()[check.Use], Sendable: p.uses.Settings.Config().ProbeSend,
		Guard: guard, Reached: p.uses.Reached, Source: p.source(k.Addr), ServerName: p.serverName,
		Serves: func(host string) bool { return p.hosts.Serves(host, k.Addr) },
	}
}

func (p *Probes) source(to netip.Addr) netip.Addr {
	return p.uses.Settings.Config().ProbeSource.For(to)
}

// Problems returns the warnings about kept entries and status files.
func (p *Probes) Problems() []problem.Problem {
	list := p.keptProblems()
	entries := p.uses.Entries.all()
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		list = append(list, p.Subjects.Problems(entries[name])...)
	}
	return list
}

// Isolated implements conditions.Health.
func (p *Probes) Isolated() bool { return !p.Isolation().Since.IsZero() }

// Probe implements monitor.Prober.
func (p *Probes) Probe(ctx context.Context, k monitor.Key, check *steertxt.Check) probe.Result {
	if r, lost := p.drilled(ctx, k); lost {
		return r
	}
	return probe.Probe(ctx, p.target(k, check))
}

// Hold implements monitor.Prober.
func (p *Probes) Hold(ctx context.Context, k monitor.Key, check *steertxt.Check, died func(string)) (monitor.Held, probe.Result) {
	if p.held == nil {
		return nil, p.Probe(ctx, k, check)
	}
	if r, lost := p.drilled(ctx, k); lost {
		return nil, r
	}
	held, r := p.held.Hold(ctx, p.target(k, check), func(reason string) {
		// Ignore closed connections during a drill, because a real link failure would hide them too.
		if !p.Loss.Lost(k.Node()) {
			died(reason)
		}
	})
	if held == nil {
		return nil, r // avoid a typed nil in the interface
	}
	return held, r
}

// Allowed implements monitor.Prober.
func (p *Probes) Allowed(a netip.Addr, own bool) string {
	return p.uses.Settings.Guard.MayProbe(a, own)
}

// Unlisted implements monitor.Prober.
func (p *Probes) Unlisted(program *steer.Program) func(steer.Target) bool {
	return p.ownNodes().Unlisted(program)
}

// UnlistedWithoutKeys implements monitor.Prober.
func (p *Probes) UnlistedWithoutKeys(program *steer.Program) func(steer.Target) bool {
	rules := p.ownNodes()
	rules.IgnoreGrants = true
	return rules.Unlisted(program)
}

func (p *Probes) ownNodes() ownnodes.Rules {
	s := p.uses.Settings
	return ownnodes.Rules{Config: s.Config(), Workflows: s.Workflows, Foreign: p.isForeign, Added: p.Added}
}

// isForeign reports whether a zone comes from a primary outside the fleet.
func (p *Probes) isForeign(apex wire.Domain) bool {
	s := p.uses.Settings
	return s.IsUnwanted(apex) || (s.Secondary(apex) && !s.FromMembers(apex))
}

// Allowlisted implements monitor.Prober.
func (p *Probes) Allowlisted(a netip.Addr) bool { return p.uses.Settings.Guard.Allowed(a) }

// Primary implements monitor.Prober.
func (p *Probes) Primary(apex string) netip.AddrPort {
	return p.uses.Settings.Zones().Primary(wire.Domain(apex))
}

// drilled returns a simulated probe result if a drill covers the target.
func (p *Probes) drilled(ctx context.Context, k monitor.Key) (r probe.Result, lost bool) {
	x, lost := p.Loss.Intercept(ctx, k.Node())
	return probe.Result{Reason: x.Reason, Local: x.Over, Simulated: true}, lost
}

// Apply updates the probe settings. has reports whether a configuration key changed.
func (p *Probes) Apply(cfg *config.Config, has func(key string) bool) {
	if has("anchors") {
		p.SetAnchors(p.anchors(cfg))
	}
	if has("site") {
		p.SetSite(cfg.Site)
	}
	if has("checks") {
		p.uses.Entries.configure(checkEntries(cfg))
		p.ZonesChanged()
	}
	if has("probe-resolver") {
		p.hosts.SetResolver(cfg.ProbeResolver)
	}
	if has("probe-allow") {
		p.uses.Settings.Guard.Allow(cfg.ProbeAllow)
	}
}

// Close drops the connections that are held open.
func (p *Probes) Close() {
	if p.held != nil {
		p.held.Close()
	}
}

func (p *Probes) anchors(cfg *config.Config) (list []monitor.Anchor) {
	for _, a := range cfg.Anchors {
		list = append(list, monitor.Anchor{Name: a.String(), Probe: func(ctx context.Context) probe.Result {
			return probe.Reach(ctx, steertxt.CheckType(a.Kind), p.source(a.Addr.Addr()), a.Addr)
		}})
	}
	return list
}

// WarnUnusedSite warns if no zone uses this server's site. In a fleet, a site without nodes is normal, because it
// breaks ties. There it is a mistake only if the server's address belongs to another site.
func (p *Probes) WarnUnusedSite() {
	cfg := p.uses.Settings.Config()
	if cfg.Site == "" || len(cfg.Anchors) == 0 || p.SiteDeclared() {
		return
	}
	remedy := `correct "site" in the configuration, or add a ` + cfg.Site + "._site record to a zone"
	if cfg.Fleet.Enabled() {
		actual := p.siteAt(cfg.Fleet.Address().Addr())
		if actual == "" || strings.EqualFold(actual, cfg.Site) {
			return
		}
		remedy = `set this server's "site" to ` + actual + ", whose networks include its address"
	}
	p.uses.Log.Warn("no steered name uses the site configured for this server: treating all nodes as remote", "event", "site-unused",
		"site", cfg.Site, "remedy", remedy)
}

// siteAt returns the label of the site with the narrowest network that includes an address, or "".
func (p *Probes) siteAt(a netip.Addr) (label string) {
	longest := -1
	for s := range p.uses.Snapshot.Load().Zones.Each {
		if s.Steering == nil {
			continue
		}
		for _, site := range s.Steering.Sites {
			for _, n := range site.Nets {
				if n.Contains(a) && n.Bits() > longest {
					label, longest = site.Name, n.Bits()
				}
			}
		}
	}
	return label
}

// Cited maps each entry in the "checks" section to the addresses that are probed with it.
func (p *Probes) Cited() map[string][]netip.Addr {
	all := map[string][]netip.Addr{}
	for s := range p.uses.Snapshot.Load().Zones.Each {
		if s.Steering != nil {
			for use, addrs := range s.Steering.AddressesByUse() {
				all[use] = append(all[use], addrs...)
			}
		}
	}
	return all
}

// Closed implements monitor.Prober.
func (p *Probes) Closed(a netip.Addr, check *steertxt.Check) bool {
	if check.Port == 0 || p.uses.Answering() {
		return false
	}
	cfg := p.uses.Settings.Start
	return slices.ContainsFunc(slices.Concat(cfg.Listen, cfg.TLS.Listen, []netip.AddrPort{cfg.HTTP}), func(at netip.AddrPort) bool {
		return at.Port() == check.Port && (at.Addr() == a || (at.Addr().IsUnspecified() && p.isLocal(a)))
	})
}

// isLocal reports whether an address is this machine's.
func (p *Probes) isLocal(a netip.Addr) bool {
	list, _ := p.interfaces()
	return a.IsLoopback() || slices.ContainsFunc(list, func(i net.Addr) bool { return strings.HasPrefix(i.String(), a.String()+"/") })
}
