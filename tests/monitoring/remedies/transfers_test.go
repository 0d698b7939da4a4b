package remedies

import (
	"fmt"
	"strings"

	"geodns/internal/base/problem"
)

const (
	allowsTransfers = "transfer: {allow: [127.0.0.0/8]}"
	// sticky is a failover that makes secondaries watch their primary.
	sticky = `www._steer TXT "v=steer2; check=none; policy=failover; order=site1,site2; failback=manual`
)

var primaryCases = []remedy{
	{code: problem.NotNotified, quick: true, play: func(l *lab) {
		s := l.server(allowsTransfers).zone("@ NS ns2", "ns2 A 192.0.2.54").start()
		peers := s.reports().find(`set transfer.notify to (\[.*\])`)
		s.reload("transfer: {allow: [127.0.0.0/8], notify: " + peers + "}")
	}},
	{code: problem.SecondariesStarved, quick: true, play: func(l *lab) {
		const peers, hidden = "transfer: {allow: [192.0.2.54]}", `zone: {"*": {query-allow: [127.0.0.0/8]`
		s := l.server(peers, hidden+"}}").start()
		s.reports().says(`copy the top-level transfer under "*"`)
		s.reload(hidden + ", " + peers + "}}")
	}},
	{code: problem.PrivateZoneMissed, play: func(l *lab) {
		const peers, private = "transfer: {allow: [192.0.2.54], notify: [192.0.2.54]}", "zone: {shop.example: {query-allow: [127.0.0.0/8]}}"
		s := l.server(peers, private).zone("@ NS ns2", "ns2 A 192.0.2.54")
		s.Write("zones/public.example.zone", zoneText("1"))
		s.start()
		s.reports().says("remove those NS records")
		s.zone().reload()
	}},
	{code: problem.DecisionsNotAllowed, play: func(l *lab) {
		s := l.server(`transfer: {allow: ["key:key."]}`).zone(twoNodes, site1, site2, sticky+`; lead=self"`).start()
		s.reports().says("add the secondaries' key to transfer.decisions")
		s.reload(`transfer: {allow: ["key:key."], decisions: [key.]}`)
	}},
	{code: problem.SecondaryAhead, play: func(l *lab) {
		primary, _ := l.restoredPair()
		r := primary.reports()
		r.run("dig AXFR")
		primary.Write("zones/shop.example.zone", zoneText(r.find(`zone file here to (\d+)`), "newer A 192.0.2.1"))
		primary.reload()
		primary.reportsOther(problem.SecondaryReplaced).runbook().run("geodns zone reload")
	}},
	{code: problem.SecondaryReplaced, play: func(l *lab) {
		primary, secondary := l.restoredPair()
		primary.reportsOther(problem.SecondaryAhead)
		primary.edit("other A 192.0.2.2")
		secondary.awaitName("other")
		r := primary.reports()
		primary.Write("zones/shop.example.zone", r.runOn(secondary, "geodns zone export")+"other.shop.example. 60 A 192.0.2.2\n")
		r.runbook().run("geodns zone reload")
		secondary.awaitName("newer")
	}},
	{code: problem.SecondaryDiffers, play: func(l *lab) {
		_, secondary := l.pair()
		primary := l.server(allowsTransfers).zone("ours A 192.0.2.1").start()
		primary.restart() // a new zone would get a higher serial
		l.servers[0].Stop()
		secondary.reload(primary.feeds("shop.example"))
		primary.reload(secondary.notified())
		r := primary.reports()
		r.runOn(secondary, "geodns zone export")
		r.runOn(secondary, "geodns zone retransfer")
	}},
	{code: problem.ZoneDiverged, play: func(l *lab) {
		primary, _ := l.divergedPair()
		r := primary.reports()
		r.run("dig AXFR")
		primary.sh("echo dynamic A 192.0.2.1 >> zones/shop.example.zone")
		r.run("geodns zone reload")
		primary.awaitName("dynamic")
	}},
	{code: problem.CopySaved, play: func(l *lab) {
		primary, secondary := l.divergedPair()
		secondary.reload(allowsTransfers)
		primary.restart()
		r := primary.reports()
		r.runbook().run("geodns zone export")
		primary.sh("grep ^dynamic " + r.find(`as (\S+\.zone)`) + " >> zones/shop.example.zone")
		r.run("geodns zone reload")
		primary.awaitName("dynamic")
	}},
	{code: problem.CatalogUpdateFailed, play: func(l *lab) {
		s := l.server("catalog: {produce: catalog.example}")
		moved := s.manyZones(30)
		other := l.server(allowsTransfers)
		other.manyZones(30)
		other.start()
		s.start().sh("rm zones/z*")
		s.restart(other.feeds(moved...))
		s.reports().run("geodns reload")
	}},
}

var secondaryCases = []remedy{
	{code: problem.NotTransferred, play: func(l *lab) {
		primary := l.server().start()
		r := l.secondary(primary.feeds("shop.example")).start().reports()
		primary.reload(allowsTransfers)
		r.run("geodns zone retransfer")
	}},
	{code: problem.ZoneExpired, play: func(l *lab) {
		primary, s := l.pair()
		primary.Write("zones/shop.example.zone", strings.Replace(zoneText("2", "www A 192.0.2.1"), "3600 600 604800", "5 5 15", 1))
		primary.reload()
		s.awaitName("www")
		primary.Stop()
		r := s.reports()
		primary.start()
		r.run("geodns zone retransfer")
	}},
	{code: problem.MoreZonesUnserved, play: func(l *lab) {
		primary := l.server()
		s := l.secondary(primary.feeds(primary.manyZones(25)...)).start()
		s.reports().run("geodns zone status")
		primary.Set(s.notified())
		primary.start()
	}},
	{code: problem.RefreshFailed, play: func(l *lab) {
		primary, s := l.pair()
		primary.reload("transfer:")
		s.sh("! geodns zone retransfer --full shop.example")
		r := s.reports()
		primary.reload(allowsTransfers)
		r.run("geodns zone retransfer")
	}},
	{code: problem.PrimaryLost, play: func(l *lab) {
		primary, s := l.pair()
		primary.edit(twoNodes, site1, site2, sticky+`"`)
		s.awaitName("www")
		primary.Stop()
		r := s.reports()
		r.says("check that the primary is running")
		r.says("catches up by itself")
		primary.start()
	}},
	{code: problem.CatalogApplyFailed, play: func(l *lab) {
		primary, s := l.catalogPair()
		primary.manyZones(30)
		primary.reload()
		s.eventually("geodns zone export z29.example")
		primary.sh("rm zones/z*; geodns reload --force; geodns reload --force")
		s.reports().run("geodns reload")
	}},
	{code: problem.CatalogMembersRefused, play: func(l *lab) {
		primary, s := l.catalogPair()
		s.otherZone("own.example").reload()
		primary.otherZone("sub.own.example").reload()
		r := s.reports()
		r.says("delegate them to one of the parent zone's name servers")
		s.otherZone("own.example", "sub NS ns1")
		r.run("geodns reload")
	}},
	{code: problem.CatalogMembersShadowed, play: func(l *lab) {
		primary, s := l.catalogPair()
		s.otherZone("own.example").reload()
		primary.otherZone("own.example").reload()
		s.sh("rm " + s.reports().find(`remove their files from (\S+)`) + "/own.example.zone")
		s.reload()
	}},
}

// secondary prepares a server without zone files.
func (l *lab) secondary(settings ...string) *server {
	s := l.server(settings...)
	s.sh("rm zones/*")
	return s
}

// pair starts a primary with the given settings, and a secondary that has shop.example.
func (l *lab) pair(settings ...string) (primary, secondary *server) {
	primary = l.server(settings...)
	secondary = l.secondary(primary.feeds("shop.example"))
	primary.Set(secondary.notified())
	primary.start()
	secondary.start().awaitName("ns1")
	return primary, secondary
}

// catalogPair is like pair, but the secondary consumes the primary's catalog.
func (l *lab) catalogPair() (primary, secondary *server) {
	primary = l.server("catalog: {produce: catalog.example}")
	secondary = l.secondary("catalog: {consume: [{zone: catalog.example, primaries: " + endpoints(53, primary.Addr) + "}]}")
	primary.Set(secondary.notified())
	primary.start()
	secondary.start().awaitName("ns1")
	return primary, secondary
}

// restoredPair returns a primary that was restored from a backup, so only its secondary has the name newer.
func (l *lab) restoredPair() (primary, secondary *server) {
	primary, secondary = l.pair()
	primary.Stop()
	primary.sh("cp -a state backup")
	primary.start().edit("newer A 192.0.2.1")
	secondary.awaitName("newer")
	primary.Stop()
	primary.sh("rm -r state; mv backup state")
	return primary.zone().start(), secondary
}

// divergedPair is like pair, but the primary has lost its store, and only the secondary has the name dynamic.
func (l *lab) divergedPair() (primary, secondary *server) {
	primary, secondary = l.pair(acceptsUpdates)
	l.must(primary.add("dynamic A 192.0.2.1"))
	secondary.awaitName("dynamic")
	primary.Stop()
	primary.sh("rm -r state")
	return primary.start(), secondary
}

// feeds returns the setting with which a secondary transfers zones from this server.
func (s *server) feeds(zones ...string) string {
	var entries []string
	for _, zone := range zones {
		entries = append(entries, "{zone: "+zone+", primaries: "+endpoints(53, s.Addr)+"}")
	}
	return "secondary: [" + strings.Join(entries, ", ") + "]"
}

// notified returns the setting with which a primary serves and notifies this server.
func (s *server) notified() string {
	return "transfer: {allow: [127.0.0.0/8], notify: " + endpoints(53, s.Addr) + "}"
}

// manyZones writes the zones z0.example, z1.example and so on, and returns their names.
func (s *server) manyZones(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprintf("z%d.example", i))
		s.otherZone(names[i])
	}
	return names
}
