package remedies

import (
	"strings"

	"geodns/internal/base/problem"
)

// The loss of mailHost looks like a mistake while mailRoute stays.
const (
	mailRoute = "@ MX 10 mail"
	mailHost  = "mail A 192.0.2.25"
)

const oldAddress = "www A 192.0.2.1"

var zoneCases = []remedy{
	{code: problem.FileBroken, quick: true, play: func(l *lab) {
		s := l.server().zone("www A 192.0.2").start()
		s.reports().says("shop.example.zone:5")
		s.edit("www A 192.0.2.1")
	}},
	{code: problem.FileDiffers, quick: true, play: func(l *lab) {
		s := l.server().start()
		s.edit("www A 192.0.2.1")
		s.sh("geodns zone rollback shop.example 1")
		s.reports().run("geodns zone export")
	}},
	{code: problem.FileDiffers, variant: "with updates", play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		s.edit("www A 192.0.2.1")
		s.sh("geodns zone rollback shop.example 1")
		s.reports().run("geodns zone reload")
	}},
	{code: problem.FileMissing, play: func(l *lab) {
		ns1, ns2, _ := l.members()
		ns1.otherZone("new.example")
		l.begin()
		ns2.eventually("geodns zone export new.example")
		ns2.eventually("geodns promote")
		ns2.Write("zones/new.example.zone", ns2.reports().run("geodns zone export"))
		ns2.reload()
		ns2.sh("cp zones/new.example.zone " + ns1.Path("zones") + "; cp zones/new.example.zone " + l.servers[2].Path("zones"))
	}},
	{code: problem.UpdatesConflict, play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		l.must(s.add("www A 192.0.2.1"))
		s.edit("www CNAME ns1")
		r := s.reports()
		r.says("delete the conflicting records with a dynamic update")
		l.must(s.remove("www A 192.0.2.1"))
		r.run("geodns reload")
		s.awaitName("www")
	}},
	{code: problem.UpdatesDropped, play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		l.must(s.add("dynamic A 192.0.2.1"))
		s.sh("geodns zone export --write shop.example")
		s.edit("www A 192.0.2.2")
		r := s.reports()
		r.run("geodns zone rollback")
		r.run("geodns zone export")
		s.awaitName("dynamic")
	}},
	{code: problem.UpdatesUngranted, variant: "dropped", quick: true, play: func(l *lab) {
		l.withUngrantedUpdate().reports().runbook().run("geodns zone revert")
	}},
	{code: problem.UpdatesUngranted, variant: "kept", play: func(l *lab) {
		s := l.withUngrantedUpdate()
		s.reports().says("make the same changes in the zone file")
		s.edit(strings.TrimPrefix(strings.TrimSpace(s.sh("geodns zone diff shop.example | grep '^+'")), "+ "))
	}},
	{code: problem.RecordsKept, play: func(l *lab) {
		s := l.withKeptRecords()
		r := s.reports()
		r.runbook().run("geodns zone export")
		r.says("delete outdated records with a dynamic update")
		l.must(s.remove("old A 192.0.2.1"))
		r.run("geodns zone reload")
	}},
	{code: problem.RecordsMissing, variant: "reverted", quick: true, play: func(l *lab) {
		s := l.server(acceptsUpdates).zone(oldAddress).start()
		l.must(s.remove(oldAddress))
		s.reports().runbook().run("geodns zone diff")
		s.reports().run("geodns zone revert")
	}},
	{code: problem.RecordsMissing, variant: "intended", play: func(l *lab) {
		s := l.server(acceptsUpdates).zone(oldAddress).start()
		l.must(s.remove(oldAddress))
		s.reports().says("delete them from the file too")
		s.edit()
	}},
	{code: problem.AddressReplaced, play: func(l *lab) {
		l.withReplacedAddress().reports().run("geodns zone revert")
	}},
	{code: problem.RiskyChange, variant: "undone", quick: true, play: func(l *lab) {
		s := l.server(servesRisky).zone(mailRoute, mailHost).start()
		s.edit(mailRoute)
		s.reports().run("geodns zone rollback")
		s.reportsOther(problem.FileDiffers).run("geodns zone export")
	}},
	{code: problem.RiskyChange, variant: "intended", play: func(l *lab) {
		s := l.server(servesRisky).zone(mailRoute, mailHost).start()
		s.edit(mailRoute)
		s.reports().run("geodns zone reload")
	}},
	{code: problem.RiskyRefused, play: func(l *lab) {
		s := l.server(acceptsUpdates).start()
		_ = s.add(mailRoute)
		s.reload(s.reports().find(`set "(.*?)" in the configuration, apply it, and send the update again`))
		l.must(s.add(mailRoute))
		s.reportsOther(problem.RiskyChange).run("geodns zone reload")
	}},
	{code: problem.ZoneOpened, play: func(l *lab) {
		s := l.server(privateShop).start()
		s.Set("zone: {}")
		s.sh("! geodns reload")
		s.reportsOther(problem.FileBroken).run("geodns zone reload")
		s.reports().says("restore its query-allow")
		s.reload(privateShop)
	}},
	{code: problem.QueryAllowKept, play: func(l *lab) {
		s := l.server("risky-changes: strict", "zone: {a.example: {query-allow: [127.0.0.0/8]}}").otherZone("a.example").start()
		s.Set("zone: {}")
		s.sh("rm zones/a.example.zone; ! geodns reload")
		s.reports().says("follow the message about that file")
		s.reportsOther(problem.FileBroken).run("geodns zone reload")
	}},
	{code: problem.QueryAllowInherited, play: func(l *lab) {
		ns1, ns2, ns3 := l.members()
		for _, s := range l.servers {
			s.Set(privateShop)
		}
		l.begin()
		const wider = "zone: {shop.example: {query-allow: [127.0.0.0/8, 10.0.0.0/8, 192.0.2.0/24]}}"
		ns2.reload(wider)
		ns2.eventually("geodns promote")
		ns1.reload(wider)
		ns3.reload(wider)
		ns2.reports().run("geodns reload")
	}},
	{code: problem.DNSSECOffInherited, play: func(l *lab) {
		ns1, ns2, _ := l.members(signed)
		l.begin()
		ns1.eventually("geodns dnssec ds shop.example --force")
		ns1.reload("zone:")
		ns1.sh("geodns dnssec off shop.example")
		ns2.eventually("grep -q leaving state/keys/*.json")
		ns2.eventually("geodns promote --force")
		ns2.eventually("geodns dnssec confirm shop.example")
		ns1.reload(signed)
		ns2.reports().run("geodns reload")
	}},
	{code: problem.PullFailed, play: func(l *lab) {
		s := l.server(officesInGit)
		s.Write("zones/offices.csv", offices)
		push := l.checkOut(s)
		s.sh("rm work/offices.csv")
		push()
		s.start().sh("! geodns pull")
		s.reports().says("offices.csv")
		s.Write("work/offices.csv", offices)
		push()
		s.sh("geodns pull") // the timer's next run
	}},
	{code: problem.DNSSEC, play: func(l *lab) {
		importKeys(l.server(signed).start().loseKeys().reports())
	}},
}

// A commit without this file is rejected, whereas a mistake in a zone only holds that zone.
const (
	officesInGit = "geo: {database: world.mmdb, networks: zones/offices.csv}"
	offices      = "10.1.0.0/16,DE,,,\n"
)

// withReplacedAddress returns a server on which updates have replaced oldAddress, which is in its file.
func (l *lab) withReplacedAddress() *server {
	s := l.server(acceptsUpdates).zone(oldAddress).start()
	l.must(s.add("www A 192.0.2.2"))
	l.must(s.remove(oldAddress))
	return s
}

// withKeptRecords returns a server that serves the names old and dynamic, which are not in its file.
func (l *lab) withKeptRecords() *server {
	// A secondary outside fleet.servers does not fetch the primary's file, so it has to guess once it is promoted.
	member := l.server(acceptsUpdates, allowsTransfers).zone("old A 192.0.2.1")
	l.list("ns1")
	l.begin()
	l.must(member.add("dynamic A 192.0.2.3"))
	s := l.secondary(member.feeds("shop.example")).start()
	s.awaitName("dynamic")
	member.Stop()
	s.zone("new A 192.0.2.2").restart("secondary:", acceptsUpdates)
	return s
}

// loseKeys restarts a server without its signing keys, which it moves to the directory backup.
func (s *server) loseKeys() *server {
	s.lab.Helper()
	s.eventually("dig +dnssec @" + s.Addr + " shop.example SOA | grep -q RRSIG")
	s.Stop()
	s.sh("mv state/keys backup")
	return s.start()
}

// importKeys follows the remedy for lost keys.
func importKeys(r report) {
	r.from.lab.Helper()
	files := r.find(`run geodns dnssec import with the zone's key files \((.*?)\)`)
	r.from.sh("cd backup; geodns dnssec import " + files)
}

const privateShop = "zone: {shop.example: {query-allow: [127.0.0.0/8, 10.0.0.0/8]}}"

// withUngrantedUpdate returns a server on which an update has outlived its grant, and all that must not drop it.
func (l *lab) withUngrantedUpdate() *server {
	s := l.server(acceptsUpdates).start()
	l.must(s.add("dynamic A 192.0.2.1"))
	s.reload("zone:")
	s.edit("www A 192.0.2.2")
	s.restart()
	s.sh("geodns zone reload shop.example; geodns zone revert shop.example")
	s.awaitName("dynamic")
	return s
}
