package remedies

import "geodns/internal/base/problem"

const servesRisky = "risky-changes: warn"

// In these cases the operator ignores the remedy, and the problem ends because another change removes its cause.
var mootCases = []remedy{
	{code: problem.DNSSEC, variant: "zone removed", quick: true, play: func(l *lab) {
		s := l.server(signed).start()
		s.eventually("geodns dnssec ds shop.example --force")
		s.reload("zone:")
		s.reports().ignore()
		s.removeZone()
		l.awaitNoProblems()
		s.restart()
	}},
	{code: problem.FileDiffers, variant: "zone removed", quick: true, play: func(l *lab) {
		s := l.rolledBack()
		s.removeZone()
	}},
	{code: problem.FileDiffers, variant: "zone made a secondary", play: func(l *lab) {
		s := l.rolledBack()
		s.sh("rm zones/*")
		s.reload(l.server(allowsTransfers).start().feeds("shop.example"))
	}},
	{code: problem.UpdatesDropped, variant: "sent again", play: func(l *lab) {
		const record = "dynamic A 192.0.2.1"
		s := l.server(acceptsUpdates).start()
		l.must(s.add(record))
		s.edit(record)
		s.edit()
		s.reports().ignore()
		l.must(s.add(record))
	}},
	{code: problem.RecordsKept, variant: "all deleted", play: func(l *lab) {
		s := l.withKeptRecords()
		s.reports().ignore()
		l.must(s.remove("old A 192.0.2.1"))
		s.reports() // for the other record
		l.must(s.remove("dynamic A 192.0.2.3"))
	}},
	{code: problem.RiskyRefused, variant: "corrected", quick: true, play: func(l *lab) {
		s := l.withRefusedUpdate()
		l.must(s.add(mailHost))
		s.reports() // the refused record is still missing
		l.must(s.add(mailRoute))
	}},
	{code: problem.RiskyRefused, variant: "committed", play: func(l *lab) {
		l.withRefusedUpdate().edit(mailRoute, mailHost)
	}},
	{code: problem.RiskyRefused, variant: "allowed", play: func(l *lab) {
		l.withRefusedUpdate().reload(servesRisky)
	}},
	{code: problem.RiskyRefused, variant: "key removed", play: func(l *lab) {
		l.withRefusedUpdate().reload("zone:")
	}},
	{code: problem.SecondaryReplaced, variant: "zone removed", play: func(l *lab) {
		primary, secondary := l.restoredPair()
		primary.reportsOther(problem.SecondaryAhead)
		primary.edit("other A 192.0.2.2")
		primary.reports().ignore()
		secondary.Stop()
		primary.removeZone()
	}},
	{code: problem.SecondaryReplaced, variant: "secondary for a while", play: func(l *lab) {
		primary, secondary := l.restoredPair()
		primary.reportsOther(problem.SecondaryAhead)
		primary.edit("other A 192.0.2.2")
		secondary.awaitName("other")
		primary.reports().ignore()
		primary.sh("mv zones/shop.example.zone aside")
		primary.reload(secondary.feeds("shop.example"))
		primary.sh("mv aside zones/shop.example.zone")
		primary.reload("secondary:")
	}},
	{code: problem.SecondaryAhead, variant: "zone removed", play: func(l *lab) {
		primary, secondary := l.restoredPair()
		primary.reports().ignore()
		secondary.Stop()
		primary.removeZone()
	}},
	{code: problem.SecondaryAhead, variant: "secondary removed", play: func(l *lab) {
		primary, secondary := l.restoredPair()
		primary.reports().ignore()
		secondary.Stop()
		primary.reload("transfer:")
	}},
	{code: problem.ZoneDiverged, variant: "zone removed", play: func(l *lab) {
		primary, secondary := l.divergedPair()
		primary.reports().ignore()
		secondary.Stop()
		primary.removeZone()
		l.awaitNoProblems()
		primary.restart()
	}},
	{code: problem.NotificationFailed, variant: "receiver replaced", quick: true, play: func(l *lab) {
		s := l.server("notifications: {receivers: [{name: mail, command: [/bin/false]}]}").start()
		s.sh("! geodns notifications test")
		s.reports().ignore()
		s.reload("notifications: {receivers: [{name: mail, command: [/bin/true]}]}")
	}},
	{code: problem.DrainsEnded, variant: "site removed", play: func(l *lab) {
		former, _ := l.forked(func(ns1 *server) { ns1.sh("geodns drain site1") })
		former.reports().ignore()
		for _, s := range l.servers {
			s.zone().sh("geodns reload --force --local")
		}
	}},
	{code: problem.TakeoverConfig, variant: "former primary agrees", play: func(l *lab) {
		former, primary := l.withChangedConfiguration()
		primary.reports().ignore()
		former.Set("zone:")
		former.start()
	}},
}

// ignore stands in place of the remedy, in a case that must not need it.
func (r report) ignore() {
	r.from.lab.followed = true
	r.from.lab.ignored = true
}

// removeZone removes shop.example.
func (s *server) removeZone() {
	s.lab.Helper()
	s.sh("rm zones/shop.example.zone; geodns reload --force")
}

// rolledBack returns a server that reports a zone which differs from its file.
func (l *lab) rolledBack() *server {
	s := l.server().start()
	s.edit("www A 192.0.2.1")
	s.sh("geodns zone rollback shop.example 1")
	s.reports().ignore()
	return s
}

// withRefusedUpdate returns a server that reports its refusal of mailRoute.
func (l *lab) withRefusedUpdate() *server {
	s := l.server(acceptsUpdates).start()
	_ = s.add(mailRoute)
	s.reports().ignore()
	return s
}
