package remedies

import (
	"testing"

	"geodns/internal/base/problem"
)

// stateEntry returns a "checks" section with one entry, which every node passes.
func stateEntry(name string) string { return "checks: {" + name + ": {command: [/bin/true]}}" }

func (l *lab) usingEntry(name string) []string {
	return []string{"www A " + l.node(1), checked, `web._check TXT "v=check2; type=exec; use=` + name + `; every=1s"`}
}

// An entry is a permission for the owner of an outside primary, so its removal takes effect at once.
func TestOutsideZoneKeepsNoCheckEntry(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	primary, s := l.pair()
	primary.Set(stateEntry("app"))
	s.reload(stateEntry("app"))
	primary.edit(l.usingEntry("app")...)
	s.awaitName("www")
	s.reload("checks: {}")
	if p, err := s.problem(problem.CheckEntryKept); err == nil {
		t.Errorf("the secondary reports %q, want the entry dropped", p)
	}
	s.eventually(`geodns status --output json | grep 'not found in the ..checks'`)
}

func TestMembersHoldSecondaryRemovedWhileStopped(t *testing.T) {
	t.Parallel()
	l := newLab(t, remedy{})
	ns1, ns2, _ := l.members()
	l.begin()
	outside := l.remoteServer("transfer: {allow: [10.0.0.0/8]}").otherZone("guest.example", "www A 192.0.2.7").start()
	for _, s := range []*server{ns2, ns1} {
		servesGuest := func() error { return s.Expect("www.guest.example.", "192.0.2.7") }
		s.reload("secondary: [{zone: guest.example, primaries: [" + outside.Addr + "]}]")
		l.await(s.Name+" has the copy", servesGuest)
		s.restart("secondary: []")
		l.must(servesGuest())
		held := s.reportsOther(problem.FileBroken)
		if held.problem.Zone != "guest.example." {
			t.Errorf("%s reports %q, want only guest.example held", s.Name, held.line)
		}
		held.run("geodns reload --force --local")
		if servesGuest() == nil {
			t.Errorf("%s still serves guest.example after the confirmation", s.Name)
		}
	}
	l.awaitNoProblems()
}
