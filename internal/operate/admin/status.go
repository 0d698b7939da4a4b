package admin

import (
	"cmp"
	"math"
	"net/netip"
	"os"
	"slices"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/overview"
	"geodns/internal/server"
	"geodns/internal/steer/advice"
	"geodns/internal/steer/world"
)

const (
	// removedShown is how long geodns status lists a removed zone.
	removedShown = 24 * time.Hour
	maxBroken    = 100 // broken zones listed by status
)

// Status returns the server status.
func (ad *Admin) Status(all bool) control.Status {
	reported := ad.critical.fetchReports() // first, because it may wait
	s := ad.status(all)
	ad.markInSync(s.Role)
	in, list := ad.overviewInput(&s), nameList{names{limit: listLimit(all)}, names{limit: listLimit(all)}}
	in.Reported = reported
	in.Visit = list.visit
	s.Incidents = overview.Incidents(in)
	list.addTo(&s.Nodes)
	s.Nodes.Notes = ad.probeNotes(in.World)
	return s
}

// probeNotes returns control.Nodes.Notes.
func (ad *Admin) probeNotes(w *world.World) []string {
	return slices.Concat(oldMemberNote(unableToSteer(ad.oldMembers(), w)), redirectNotes(ad.Monitor.Redirects()), uncheckedNote(w))
}

// status returns the server status without its incidents and steered names.
func (ad *Admin) status(all bool) control.Status {
	zones := ad.Files.Counts()
	broken := ad.Files.Broken()
	c := ad.Server.Counters()
	reloads := ad.Files.History.Reloads()
	now := time.Now()
	w := ad.World.Load()
	s := control.Status{
		Version:   ad.Version,
		PID:       os.Getpid(),
		Started:   ad.Started,
		Config:    ad.ConfigFile,
		Listen:    convert(ad.Server.Addrs(), (*netip.AddrPort).String),
		TLS:       convert(ad.Server.TLSAddrs(), (*netip.AddrPort).String),
		Watch:     ad.Files.Watching(),
		HTTP:      ad.HTTPAddr(),
		Draining:  ad.Stopping.Load(),
		Zones:     zones.Zones + ad.Secondary.Count(),
		Records:   ad.Records(),
		Broken:    slices.Clone(broken[:min(len(broken), maxBroken)]),
		BrokenAll: len(broken),
		Queries: control.Queries{
			UDP:            c[server.UDP4Queries] + c[server.UDP6Queries],
			TCP:            c[server.TCP4Queries] + c[server.TCP6Queries],
			Responses:      c[server.UDP4Replies] + c[server.UDP6Replies] + c[server.TCP4Replies] + c[server.TCP6Replies],
			Dropped:        c[server.Dropped] + c[server.Unanswered] + c[server.Panics] + c[server.SendDropped],
			TCPConnections: int(c[server.TCPOpen]),
		},
		LastReload: reloads.Latest,
		Removed:    ad.Store.RemovedSince(now.Add(-removedShown)),
		Restart:    append([]string{}, reloads.Restart...),
		Nodes:      ad.nodes(all),
		Drill:      ad.drillState(),
		Role:       ad.Member.Role(),
		Aliases:    ad.Aliases.Status(listLimit(all)),
		Fleet:      ad.FleetStatus(listLimit(all)),
	}
	if ad.hasSteeringSecondaries() && mayBeOlder(&s, ad.secondaries(false).Peers) {
		s.SecondariesNeed = newerFeatures(w)
	}
	s.SecondariesNeed = append(s.SecondariesNeed, ad.unreadableSteering(w)...)
	s.Unsteered = ad.Unsteered()
	s.Unsteered, s.UnsteeredAll = s.Unsteered[:min(len(s.Unsteered), plain.MaxListed)], len(s.Unsteered)
	for i := range s.Broken {
		ad.Files.FillFromServed(&s.Broken[i]) // dynamic updates still apply while the file is broken
	}
	s.Queries.Total = s.Queries.UDP + s.Queries.TCP
	s.Queries.PerSecond, s.Queries.Seconds = ad.meter.Rate()
	for _, x := range ad.Server.XDP() {
		s.XDP = append(s.XDP, control.XDP(x))
	}
	ad.addProblems(&s)
	return s
}

// newerFeatures lists what the zones use and older releases lack.
func newerFeatures(w *world.World) (list []string) {
	for s := range w.Zones.Each {
		list = append(list, advice.NewerFeatures(s.Program())...)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// unreadableSteering is like newerFeatures for version 2. Every new zone has that version, so it is listed only
// if the fleet shows a server that cannot read it.
func (ad *Admin) unreadableSteering(w *world.World) []string {
	servers := unableToSteer(ad.oldMembers(), w)
	if servers == nil {
		return nil
	}
	return []string{"version 2 of the steering records (upgrade " + plain.List(servers, 3) + ")"}
}

// oldMembers returns the servers of the fleet that cannot read version 2 of the steering records.
func (ad *Admin) oldMembers() (servers []string) {
	for _, s := range ad.Fleet.OldSteering() {
		servers = append(servers, plain.Text(s.Name))
	}
	return servers
}

// unableToSteer returns oldMembers if a served zone has version 2, or else nil.
func unableToSteer(oldMembers []string, w *world.World) []string {
	if len(oldMembers) == 0 {
		return nil
	}
	for s := range w.Zones.Each {
		if advice.UsesVersion2(s.Program()) {
			return oldMembers
		}
	}
	return nil
}

// Unsteered lists the served zones whose steering does not work as written.
func (ad *Admin) Unsteered() []control.Unsteered {
	w, transferred := ad.World.Load(), ad.Settings.Zones().Secondary
	return ad.alarms.Unsteered(w, slices.DeleteFunc(ad.Files.Ineffective(), func(u control.Unsteered) bool {
		apex := []byte(zonefile.Apex(u.Zone))
		return w.Zones.Get(apex) == nil || transferred(apex)
	}), transferred)
}

// EmptyNames lists the steered names and aliases of w that have lost their last address.
func (ad *Admin) EmptyNames(w *world.World) []overview.EmptyName {
	return ad.alarms.EmptyNames(w, ad.meter.Ledger)
}

// Inventory returns the state of the sites, and of up to limit zones.
func (ad *Admin) Inventory(limit int) overview.Inventory {
	return ad.alarms.Inventory(ad.briefInput(), limit)
}

// briefInput is like overviewInput, with a status that has only the drill and the drains.
func (ad *Admin) briefInput() *overview.Input {
	own, foreign := ad.Conditions.Drains()
	return ad.overviewInput(&control.Status{Drill: ad.drillState(), Nodes: control.Nodes{Drains: drainsOf(own, foreign, time.Now())}})
}

// Records counts the records of the served zones, except for the produced catalog.
func (ad *Admin) Records() (sum int) {
	ad.mu.Lock()
	defer ad.mu.Unlock()
	add := func(n *int, s *world.Served) {
		if s != nil && s.Zone != nil {
			*n += s.Zone.Records()
		}
	}
	zones, catalog := ad.World.Load().Zones, 0
	for n := range ad.records.Each(zones, add) {
		sum += *n
	}
	if name := cmp.Or(ad.Settings.Config().Catalog.Produce, ad.Settings.Config().Fleet.Catalog); name != "" {
		add(&catalog, zones.Get([]byte(zonefile.Apex(name))))
	}
	return sum - catalog
}

// Isolation returns the state of the connectivity checks, or nil if none are configured.
func (ad *Admin) Isolation() *control.Isolation {
	i := ad.Monitor.Isolation()
	if len(i.Anchors) == 0 {
		return nil
	}
	out := &control.Isolation{
		Isolated: !i.Since.IsZero(), Since: i.Since, Until: i.Until, Held: i.Held,
		Site: ad.Settings.Config().Site, Anchors: []control.Anchor{},
	}
	for _, a := range i.Anchors {
		out.Anchors = append(out.Anchors, control.Anchor{
			Anchor: a.Name, OK: a.Last.OK, Reason: a.Last.Reason, Seconds: a.Last.RTT.Seconds(), At: a.At,
		})
	}
	return out
}

// Peers returns the sync status of the secondaries, and which members could take over.
func (ad *Admin) Peers(all bool) control.Peers {
	p := ad.secondaries(all)
	if r := ad.Member.Role(); r != nil {
		p.Members = r.Servers
	}
	return p
}

// secondaries returns the sync status of the secondaries.
func (ad *Admin) secondaries(all bool) control.Peers {
	limit := plain.MaxListed
	if all {
		limit = math.MaxInt
	}
	p, f := ad.Primary.Watcher().Status(limit), &ad.Settings.Config().Fleet
	for i := range p.Peers {
		if j := slices.IndexFunc(f.Servers, func(m config.Member) bool { return m.Address.String() == p.Peers[i].Address }); j >= 0 {
			p.Peers[i].Name = f.Servers[j].Name
		}
	}
	if f.Follows() {
		p.Primary, p.PrimarySilent = f.Primary, f.Primary != "" && !ad.Member.HearsPrimary()
	}
	return p
}
