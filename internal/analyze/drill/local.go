package drill

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/querylog"
	"geodns/internal/base/egress"
	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Undrained lists addresses that stay in answers when a site is drained, because their zones probe
// them without using the site. from lists the zones that declare the site.
func Undrained(snap *snapshot.Snapshot, site string, from []string) (notes []string) {
	zones, declares := snap.Zones, map[string]bool{}
	for _, zone := range from {
		declares[zone] = true
	}
	var others []*snapshot.Served // the zones that the drain does not cover, directly or through with=
	for s := range zones.Each {
		if s.Steering != nil &&
			!slices.ContainsFunc(s.Steering.Sites, func(x steer.Site) bool { return x.Name == site && declares[x.Zone] }) {
			others = append(others, s)
		}
	}
	for _, zone := range from {
		served := zones.Named(zonefile.Apex(zone))
		if served == nil || served.Steering == nil {
			continue
		}
		is := func(s steer.Site) bool { return s.Name == site && s.Zone == zone }
		sites := served.Steering.Program.Sites
		at := slices.IndexFunc(sites, is)
		if at < 0 {
			continue
		}
		for _, s := range others {
			if len(notes) >= humanize.MaxListed {
				break
			}
			var addrs []netip.Addr
			following := listFollowingTargets(snap, s)
			for i, t := range s.Steering.UsedTargets {
				if t.Own && !following[uint32(i)] && slices.ContainsFunc(sites[at].Nets, func(n netip.Prefix) bool { return n.Contains(t.Addr) }) {
					addrs = append(addrs, t.Addr)
				}
			}
			slices.SortFunc(addrs, netip.Addr.Compare)
			name := wire.NameString(s.Apex())
			for _, a := range slices.Compact(addrs) {
				notes = append(notes,
					fmt.Sprintf("%s in %s belongs to site %s but is not drained with it: %s does not use the sites of %s; "+
						"add with=%s to its policies", a, name, site, name, zone, zone))
			}
		}
	}
	slices.Sort(notes)
	return notes
}

// listFollowingTargets returns the targets that only aliases of steered names use. A drain reaches those through
// the names that they follow.
func listFollowingTargets(snap *snapshot.Snapshot, s *snapshot.Served) map[uint32]bool {
	follows := func(r *steer.Rule) bool {
		leader, _ := r.Leader()
		return leader != ""
	}
	if !slices.ContainsFunc(s.Steering.Rules(), follows) {
		return nil
	}
	only := map[uint32]bool{}
	in := &steer.Inputs{LiveProgram: s.Steering, Verdicts: snap.Verdicts}
	for _, r := range s.Steering.Rules() {
		for _, m := range slices.Concat(in.Members(r, wire.TypeA), in.Members(r, wire.TypeAAAA)) {
			for _, target := range m.Targets {
				sofar, seen := only[target]
				only[target] = follows(r) && (sofar || !seen)
			}
		}
	}
	return only
}

// Local returns a Runner for the zones in w. perSecond reports the server's query rate.
func Local(l *Loss, w *snapshot.Current, g *egress.Guard, r *steer.Rankings, log *slog.Logger, perSecond func() float64) *Runner {
	refused := func(a netip.Addr, own bool) bool { return g.MayProbe(a, own) != "" || g.Check(a) != nil }
	return NewRunner(l, Server{Snapshot: w.Load, Refused: refused, Table: r.Table, PerSecond: perSecond, Log: log})
}

// ParseWeighting is like forecast.ParseWeighting, but accepts "" for the default of Options.
func ParseWeighting(weight string) (forecast.Weighting, error) {
	return forecast.ParseWeighting(cmp.Or(weight, string(forecast.ByAddresses)))
}

// Setup is what plans know of the name servers.
type Setup struct {
	// Deployment may be set before the first plan.
	Deployment func() *Deployment
	// Unlisted, which may be set too, returns the addresses whose failure is noticed although probe-allow lacks them.
	Unlisted func() map[netip.Addr]bool
}

// Plan forecasts the effect of a run that starts now. A run fails the site's probes, but not its name servers.
func (r *Runner) Plan(run Order) (*Plan, error) {
	o := &Options{Site: run.Site, Weighting: run.Weighting}
	if r.Deployment != nil {
		o.participants = participants{deployment: r.Deployment(), wholeFleet: run.fleetID != 0}
	}
	return r.makePlan(o)
}

// makePlan completes the options with the server's state.
func (r *Runner) makePlan(o *Options) (*Plan, error) {
	o.Snapshot = r.server.Snapshot()
	o.Table = r.server.Table()
	o.Refused = r.server.Refused
	if r.Unlisted != nil {
		unlisted := r.Unlisted()
		o.Refused = func(a netip.Addr, own bool) bool { return !unlisted[a] && r.server.Refused(a, own) }
	}
	o.Now = time.Now()
	o.PerSecond = r.server.PerSecond()
	if r.Deployment != nil {
		fleet := &r.Deployment().Config.Fleet
		o.Servers = fleet.CountServers()
		o.Members = fleet.Servers
	}
	p, err := Make(o)
	if p != nil {
		p.Source = "server"
	}
	return p, err
}

// PlanSite forecasts a real outage of the named site, and adds what a drain of it would miss. It needs Setup.Deployment.
func (r *Runner) PlanSite(name, zone, weight string, names []string, log *querylog.Log) (*Plan, error) {
	by, err := ParseWeighting(weight)
	if err != nil {
		return nil, err
	}
	site, err := SiteIn(r.server.Snapshot(), name, zone)
	if err != nil {
		return nil, err
	}
	p, err := r.makePlan(&Options{Site: site, Names: names, Weighting: by, Log: log, Deployment: r.Deployment()})
	if err == nil {
		p.Undrained = Undrained(r.server.Snapshot(), p.Site, p.Zones)
	}
	return p, err
}
