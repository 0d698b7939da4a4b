package remedies

import (
	"strings"
	"testing"

	"geodns/internal/base/problem"
)

// The tests in this file read the warnings of a reload, which geodns pull prints too.

// reloadSays fails unless the output of a reload has one text, and lacks the others.
func (s *server) reloadSays(want string, unwanted ...string) {
	s.lab.Helper()
	out, _ := s.try("geodns reload") // it fails while a file is refused
	if !strings.Contains(out, want) {
		s.lab.Errorf("the reload on %s prints %q, want %q in it", s.Name, out, want)
	}
	for _, text := range unwanted {
		if strings.Contains(out, text) {
			s.lab.Errorf("the reload on %s prints %q, want nothing about %q", s.Name, out, text)
		}
	}
}

func TestEntryOfWaitingZoneIsNoMistake(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	_, ns2, _ := l.members()
	l.begin()
	ns2.otherZone("new.example").eventually("geodns promote")
	ns2.reportsOther(problem.FileHeld)
	ns2.Set("zone: {new.example: {drift: refuse}, typo.example: {drift: refuse}}")
	ns2.reloadSays("zone.typo.example.: no such zone", "zone.new.example")
}

func TestRemovalOfSignedZoneIsOneWarning(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	_, ns2, _ := l.members(signed)
	l.begin()
	ns2.eventually("ls state/keys/*")
	ns2.eventually("geodns promote")
	ns2.eventually("geodns dnssec ds shop.example --force") // otherwise signing may stop at once
	ns2.Set("zone:")
	ns2.reloadSays("still signed")
	ns2.sh("rm zones/shop.example.zone")
	ns2.reloadSays("is missing", "still signed")
}

func TestReloadNamesAliasWithoutAddress(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	s := l.server(l.resolver("10.0.0.1"), servesRisky).start()
	s.zone("www ALIAS "+outsideHost).reloadSays("", "ALIAS")
	s.zone("www ALIAS "+outsideHost, "new ALIAS gone.example.")
	s.eventually("geodns reload 2>&1 | grep 'ALIAS target gone.example. of new.shop.example.'")

	s.zone("www ALIAS wbe", "web A 192.0.2.1").reload()
	s.reloadSays("wbe.shop.example. has no A or AAAA records")

	s.Set("probe-resolver: " + l.node(2) + ":53") // nothing listens there
	s.zone("new ALIAS " + outsideHost).eventually("geodns reload 2>&1 | grep 'gets SERVFAIL'")
}
