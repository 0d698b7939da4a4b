// Package overview owns the status model for people: what is wrong, whether users are affected,
// what the server did about it and what the operator should do. The status page, its API and
// geodns status all show this model.
//
// A survey (survey*.go) gathers the state. incidents.go then makes each incident in three steps:
//
//  1. find_*.go finds it, with typed facts.
//  2. levels.go turns the facts and its row in kinds.go into a level.
//  3. words*.go describes it.
//
// The kinds in simple_*.go have no facts of their own, so one function finds and describes each.
//
// Invariant: it only reads, and never affects an answer. It claims only what follows from probes,
// answers and TTLs, and says "unknown" otherwise.
package overview

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/cached"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/world"
)

// Limits for the lists in an Overview.
const (
	maxSites     = 100
	maxNodes     = 500 // per site
	maxNames     = 200
	maxZones     = 50
	maxFlows     = 60
	maxEvents    = 50
	maxIncidents = 20
)

// Input is the state of the server at one moment.
type Input struct {
	Now    time.Time
	Server string
	CLI    control.CLI
	World  *world.World
	Status *control.Status
	Peers  control.Peers
	Empty  []EmptyName
	// Reports holds what the other servers of the fleet report about drains and outages, by key and server.
	Reports map[string]map[string]DrainReport
	// Reported holds the critical incidents of the other servers, sorted by server.
	Reported []IncidentReport
	// WasRetired, if set, reports whether it is on record that what a drain covered was removed.
	WasRetired func(*control.Drain) bool
	// Target returns the probe target in a slot of World.Verdicts.
	Target func(slot uint32) control.Target
	// Zones returns the status of the named zones, and Versions the newest edits of one.
	Zones    func(names map[string]bool) []control.Zone
	Versions func(zone string) []control.Version
	Journal  *Journal
	Meter    *Meter
	// Own reports whether this server has an address. Secondaries returns the monitored secondaries of a
	// zone, and Ask queries one for a client. Copies returns the state of all secondary zones.
	Own         func(netip.Addr) bool
	Secondaries func(apex []byte) []netip.AddrPort
	Ask         func(ctx context.Context, server netip.AddrPort, client netip.Addr, name string, t wire.Type) (cached.Reply, error)
	Copies      func() []*control.TransferStatus
	// LookedUp, if not nil, returns the addresses of a name server that is outside the zones here.
	LookedUp func(host []byte) []netip.Addr
	// OnlyFromNS, if not nil, reports whether a secondary is known only from NS records.
	OnlyFromNS func(address string) bool
	// NonCritical, if not nil, reports whether a zone has "critical: false". The name has its final dot.
	NonCritical func(zone string) bool
	// Catalog lists the zones of fleet.servers. PrimaryOf, if not nil, names the server in that list that a zone comes from.
	Catalog   string
	PrimaryOf func(apex []byte) string
	// Visit, if not nil, receives the census of each name, so that the caller need not repeat it. The targets in Status then
	// get their standings too.
	Visit func(zone string, z *world.Served, r *steer.Rule, census *report.Census, state control.NameState)
}

// Incidents returns only Overview.Incidents. Like Build, it marks the retired drains in in.Status.
func Incidents(in *Input) []control.Incident { return incidents(newSurvey(in)) }

// Build returns the overview.
func Build(in *Input) control.Overview {
	s := newSurvey(in)
	o := control.Overview{
		Server: in.Server, Version: in.Status.Version, At: in.Now, CLI: in.CLI, Here: s.adviser.here(),
		Incidents: incidents(s), Next: upcoming(s), Fleet: placedFleet(s),
		Sites: []control.SiteView{}, SitesAll: len(s.sites),
		Names: []control.NameView{}, NamesAll: len(s.names), ZonesAll: zoneCount(in),
	}
	o.Regions = lists.Map(regions(), func(r region) control.Region { return r.Region })
	s.addResponseTimes()
	ids := map[siteKey]string{}
	for _, x := range first(s.sites, maxSites) {
		o.Sites, ids[x.key] = append(o.Sites, x.view()), x.ID
	}
	for _, n := range first(s.names, maxNames) {
		n.TTL = n.inputs.CurrentTTL(n.rule, n.zoneSet().TTL, in.World.Clock)
		o.Names = append(o.Names, n.NameView)
	}
	o.Traffic, o.Flows = in.Meter.report(ids)
	o.Traffic.Queries = in.Status.Queries.Total
	addZones(s, &o)
	o.Changes = append(o.Changes, changes(s)...)
	slices.SortStableFunc(o.Changes, func(a, b control.Event) int { return b.At.Compare(a.At) })
	slices.SortStableFunc(o.Next, func(a, b control.Event) int {
		return cmp.Or(trueFirst(b.At.IsZero(), a.At.IsZero()), a.At.Compare(b.At))
	})
	o.Changes, o.Next = dated(s, o.Changes), dated(s, o.Next)
	return o
}

// dated truncates a list of events and fills in their times as text.
func dated(s *survey, events []control.Event) []control.Event {
	list := []control.Event{}
	for _, e := range first(events, maxEvents) {
		e.When = cmp.Or(e.When, s.clock.timeOfDay(e.At))
		list = append(list, e)
	}
	return list
}

func first[T any](list []T, n int) []T { return list[:min(n, len(list))] }

func where[T any](list []T, keep func(T) bool) (kept []T) {
	for _, x := range list {
		if keep(x) {
			kept = append(kept, x)
		}
	}
	return kept
}

// gather joins the parts of all entries.
func gather[T, P any](list []T, partsOf func(T) []P) (parts []P) {
	for _, x := range list {
		parts = append(parts, partsOf(x)...)
	}
	return parts
}

// prefer is like where, but returns the whole list if nothing matches.
func prefer[T any](list []T, keep func(T) bool) []T {
	if kept := where(list, keep); kept != nil {
		return kept
	}
	return list
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// allAre reports whether there are entries, and all of them meet a condition.
func allAre[T any](list []T, is func(T) bool) bool {
	return len(list) > 0 && !slices.ContainsFunc(list, func(x T) bool { return !is(x) })
}

// groupBy splits a list into the entries with the same key, in the order of the keys.
func groupBy[T any](list []T, keyOf func(T) string) [][]T {
	groups := map[string][]T{}
	for _, x := range list {
		key := keyOf(x)
		groups[key] = append(groups[key], x)
	}
	return lists.Map(slices.Sorted(maps.Keys(groups)), func(key string) []T { return groups[key] })
}

func nameServers(s *survey) control.NameServers {
	n, waiting := control.NameServers{Level: control.LevelOK}, ""
	for _, p := range first(s.Peers.Peers, maxEvents) {
		text, _ := s.fleet.peerProblem(&p)
		switch {
		case text != "":
			n.Level = control.LevelWarning
		case p.InSync < p.Zones:
			waiting, text = "Waiting for secondaries.", fmt.Sprintf("has confirmed %d of %s", p.InSync, plain.Count(p.Zones, "zone"))
		case p.SerialOnly > 0:
			text = "is in sync (only serials compared)"
		}
		n.Details = append(n.Details, p.Label()+" "+cmp.Or(text, "is in sync"))
	}
	var unmonitored []string
	copies := s.Copies()
	for z := range s.World.Zones.Each {
		if len(copies) > 0 || len(s.Peers.Peers) == 0 || len(unmonitored) > maxEvents {
			break
		}
		unmonitored = append(unmonitored, s.poll.unmonitored(z)...)
	}
	for _, c := range copies {
		text := "This server follows the primary " + cmp.Or(s.Status.Role.NameAt(c.Primary), c.Primary)
		if c.Error != "" || c.Primary == "" {
			n.Level, text = control.LevelWarning, "This server cannot refresh all zones from its primaries"
		} else if c.Behind {
			n.Level, text = control.LevelWarning, "A primary has announced a version that this server does not have yet"
		}
		n.Details = lists.AppendNew(n.Details, text)
	}
	slices.Sort(unmonitored)
	switch {
	case n.Level != control.LevelOK:
		n.Summary = "Zone versions may differ."
	case len(copies) > 0:
		// A secondary learns nothing between refreshes, if NOTIFYs are lost or refused.
		oldest := slices.MinFunc(copies, func(a, b *control.TransferStatus) int { return a.Confirmed.Compare(b.Confirmed) })
		n.Summary = "Up to date as of " + s.clock.format(oldest.Confirmed) + "."
		n.Details = append(n.Details, "Only the primary knows whether there is a newer version")
	case len(n.Details) == 0 && s.Status.Fleet != nil && len(s.Status.Fleet.Servers) > 1:
		n.Summary = "Zone versions agree in the fleet."
	case len(n.Details) == 0:
		n.Summary, n.Details = "No others are monitored.", []string{"List secondaries under transfer.notify to see them here."}
	case len(unmonitored) > 0:
		n.Summary = cmp.Or(waiting, "The monitored secondaries are in sync.")
		n.Details = append(n.Details, "The name "+notMonitored(unmonitored))
	default:
		n.Summary = cmp.Or(waiting, "Zone versions agree.")
	}
	addFleet(&n, s.Status.Fleet)
	if r := s.Status.Role; r != nil {
		n.Details = slices.Insert(n.Details, 0, "Primary: "+r.Summary())
		if r.Takeover != nil {
			n.Details = slices.Insert(n.Details, 1, "Takeover: "+r.Takeover.Summary())
		}
	}
	if note := s.Status.UpgradeNote(); note != "" {
		n.Details = append(n.Details, "Note: "+note)
	}
	return n
}

// addFleet corrects the summary of the name servers by what they report themselves.
func addFleet(n *control.NameServers, f *control.Fleet) {
	if f == nil || len(f.Servers) < 2 {
		return
	}
	has := func(serials string) bool {
		return slices.ContainsFunc(f.Servers, func(x control.FleetServer) bool { return x.Serials == serials })
	}
	switch {
	case n.Level != control.LevelOK:
	case has(control.SerialsDiffer):
		n.Summary = "Zones or their versions differ."
	case has(control.SerialsUnknown) || len(f.Unreached) > 0:
		n.Summary = "Some name servers do not report their zones."
	}
	n.Details = slices.Insert(n.Details, 0, f.Summary())
}

// placedFleet returns the fleet with each server at the location of its site.
func placedFleet(s *survey) *control.Fleet {
	if s.Status.Fleet == nil {
		return nil
	}
	f := *s.Status.Fleet
	f.Servers = slices.Clone(f.Servers)
	for i := range f.Servers {
		if x := s.siteNamed(f.Servers[i].Site, ""); x != nil {
			f.Servers[i].At = x.At
		}
	}
	return &f
}

// listedZones chooses the zones to show: those with problems, recently changed ones, then any.
func listedZones(s *survey) map[string]bool {
	names := map[string]bool{}
	add := func(list ...string) bool {
		for _, name := range first(list, maxZones-len(names)) {
			names[name] = true
		}
		return len(names) < maxZones
	}
	add(s.unavailable...)
	for _, z := range s.Status.Broken {
		add(z.Name)
	}
	for _, p := range s.Peers.Peers {
		for _, z := range p.List {
			add(z.Zone)
		}
	}
	// The fleet's catalog is not counted as a zone, so it is listed only if it has a problem.
	isCatalog := func(name string) bool { return name == s.Catalog }
	add(slices.DeleteFunc(s.Journal.recentZones(), isCatalog)...)
	for z := range s.World.Zones.Each {
		if name := wire.NameString(z.Apex()); !isCatalog(name) && !add(name) {
			break
		}
	}
	return names
}

// zoneCount returns the number of zones. Like the status, it leaves out the fleet's catalog.
func zoneCount(in *Input) int {
	zones := in.World.Zones
	if in.Catalog != "" && zones.Get([]byte(zonefile.Apex(in.Catalog))) != nil {
		return zones.Len() - 1
	}
	return zones.Len()
}

// addZones adds the zones, with their past changes and upcoming expiries.
func addZones(s *survey, o *control.Overview) {
	zones := first(s.Zones(listedZones(s)), maxZones)
	o.NameServers, o.Zones = nameServers(s), []control.ZoneView{}
	for _, z := range zones {
		v := control.ZoneView{Name: cmp.Or(short(z.Name), z.File), Serial: z.Serial, Records: z.Records, Changed: z.Loaded}
		v.Level, v.State = zoneState(s, &z)
		v.State += signing(s.World, z.Name)
		for i, version := range s.Versions(z.Name) {
			by := strings.TrimSpace(version.Origin + " " + version.By)
			if version.Origin == "file" {
				by = "zone file"
			}
			if version.Commit != "" {
				by += ", after commit " + version.Commit
			}
			if i == 0 {
				v.Changed, v.By = version.At, by
			}
			if !version.Initial {
				text := fmt.Sprintf("changed: %s added, %d removed", plain.Count(version.Added, "record"), version.Deleted)
				if version.DiffOmitted {
					text = "changed"
				}
				o.Changes = append(o.Changes, control.Event{At: version.At, Subject: v.Name, Text: text, By: by})
			}
		}
		if c := z.Copy; c != nil && c.Error != "" && c.Expires.After(s.Now) {
			o.Next = append(o.Next, control.Event{At: c.Expires, Subject: v.Name, Text: "expires unless a primary responds"})
		}
		o.Zones = append(o.Zones, v)
	}
	slices.SortFunc(o.Zones, func(a, b control.ZoneView) int {
		return cmp.Or(control.WorstFirst(a.Level, b.Level), cmp.Compare(a.Name, b.Name))
	})
}

func zoneState(s *survey, z *control.Zone) (control.Level, string) {
	switch {
	case z.State == control.StateKept:
		return control.LevelWarning, "file " + fileFault(z)
	case z.State != control.StateServing:
		return control.LevelCritical, "not served: " + z.State
	case z.Copy != nil && z.Copy.Error != "":
		return control.LevelWarning, "cannot refresh: " + z.Copy.Error
	case z.Copy != nil:
		return control.LevelOK, "secondary zone"
	case len(z.Notified) == 0:
		return control.LevelOK, "no secondaries"
	}
	level := control.LevelOK
	var notes []string
	for _, p := range s.Peers.Peers {
		i := slices.IndexFunc(p.List, func(x control.PeerZone) bool { return x.Zone == z.Name })
		switch {
		case i >= 0 && p.List[i].State != control.PeerInSync:
			notes = append(notes, fmt.Sprintf("%s on %s for %s", p.List[i].State, p.Label(),
				plain.Span(s.Now.Sub(due.Later(p.List[i].Since, s.Status.Started)))))
		case i >= 0 || !p.Silent.IsZero() || p.ListAll > len(p.List):
			notes = append(notes, "unknown on "+p.Label())
		default:
			continue
		}
		if text, _ := s.fleet.peerProblem(&p); text != "" {
			level = control.LevelWarning
		}
	}
	return level, cmp.Or(join(notes), "in sync")
}

// signing returns what to add to a zone's state if it is signed.
func signing(w *world.World, name string) string {
	if name != "" {
		if z := w.Zones.Get([]byte(zonefile.Apex(name))); z != nil && z.Zone != nil && z.Zone.Signed() {
			return "; signed"
		}
	}
	return ""
}

// upcoming lists what will happen without the operator.
func upcoming(s *survey) (list []control.Event) {
	list = s.expiries
	add := func(at time.Time, subject, text string) {
		e := control.Event{At: at, Subject: subject, Text: text}
		if at.After(s.Now) && len(list) < 10*maxEvents {
			list = lists.AppendNew(list, e)
		}
	}
	for _, x := range first(s.sites, maxSites) {
		if nodes := where(x.nodes, (*node).down); len(nodes) > 0 {
			subject := join(nodes)
			if x.down() {
				subject = x.Name
			}
			text := "will be live after " + plain.Count(nodes[0].failure.Rise, "good probe")
			if nodes[0].failure.Own != "" {
				text = "will be live when the other sites reach it"
			}
			list = append(list, control.Event{When: "once up", Subject: subject, Text: text})
		}
	}
	n := &s.Status.Nodes
	for _, d := range s.drains.list {
		add(d.From, s.displayName(d.Name, d.Zone), because("will be drained"+d.For(), d.Reason))
		prolonged := slices.ContainsFunc(s.drains.list, func(other control.Drain) bool { return prolongs(&other, &d) })
		if !prolonged && !d.Unmatched {
			add(d.Until, s.displayName(d.Name, d.Zone), "returns from its drain"+d.For())
		}
	}
	for _, f := range n.Sides {
		add(f.Back, short(f.Name), "switches back from "+f.Step)
	}
	for _, r := range n.Ramps {
		add(r.Until, s.displayName(r.Site, r.Zone)+r.Address, "has all its clients back")
	}
	if n.Isolation != nil {
		add(n.Isolation.Until, "Unreachable nodes", "will be marked down")
	}
	return list
}

// prolongs reports whether other keeps everything drained that d drains, at the moment when d ends.
func prolongs(other, d *control.Drain) bool {
	// A drain without a zone applies to all zones, and a drain without an owner to all steered names.
	coversZone := other.Zone == "" || other.Zone == d.Zone
	coversOwner := other.Owner == "" || other.Owner == d.Owner
	if other.Name != d.Name || !coversZone || !coversOwner {
		return false
	}
	hasBegun := !other.From.After(d.Until)
	endsLater := other.Until.IsZero() || other.Until.After(d.Until)
	return hasBegun && endsLater
}

// timedNames limits the names of a node whose probes are looked at, because each look takes the monitor's lock.
const timedNames = 8

// addResponseTimes gives each node the duration of its newest good probe. For a busy node, a failed one counts too.
func (tp *topology) addResponseTimes() {
	newest := map[*node]time.Time{}
	looks := map[*node]int{}
	for _, of := range first(tp.names, maxNames) {
		if of.inputs.Slots == nil || !of.probed {
			continue
		}
		for _, u := range report.Uses(of.inputs, of.rule, of.census.Type) {
			n := tp.byAddr[u.Addr]
			if u.Host != "" {
				n = tp.byHost[u.Host]
			}
			looks[n]++
			if n == nil || looks[n] > timedNames || n.down() {
				continue
			}
			for _, local := range report.TargetsOf(&u) {
				if t := tp.Target(of.inputs.Slots[local]); (t.OK || n.busy) && t.At.After(newest[n]) {
					newest[n] = t.At
					n.ResponseSeconds = t.Seconds
				}
			}
		}
	}
}

func (x *site) view() control.SiteView {
	v, excess := x.SiteView, len(x.nodes)-maxNodes
	v.Nodes = []control.NodeView{}
	for _, n := range x.nodes {
		if excess > 0 && (n.Health == control.HealthUp || n.Health == control.HealthUnprobed) {
			excess--
		} else if len(v.Nodes) < maxNodes {
			v.Nodes = append(v.Nodes, n.NodeView)
		}
	}
	return v
}
