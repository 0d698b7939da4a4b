package inservice

import (
	"fmt"
	"slices"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// awaitWorking waits until each server gives a label some node that runs. Plain DNS would, because it gives all nodes.
func (e *estate) awaitWorking(servers []*harness.Machine, labels ...string) {
	e.t.Helper()
	for _, m := range servers {
		for _, label := range labels {
			for _, zone := range e.domains {
				e.await(func() error {
					got, err := lookUp(m, label+zone)
					if err == nil && !slices.ContainsFunc(got, func(a string) bool { return e.stops[a] != nil }) {
						err = fmt.Errorf("%s gives %q for %s, want a node that runs", m, got, label+zone)
					}
					return err
				})
			}
		}
	}
}

// loseLondon ends the primary and the node at its site.
func (e *estate) loseLondon() {
	e.Members[0].Kill()
	e.stop(e.lon)
}

// A pair's secondary steers the names without the primary, and the provider follows once it is promoted.
func TestPairLosesItsPrimary(t *testing.T) {
	t.Parallel()
	e := newEstate(t, 2, quickCheck)
	e.launch(harness.Knot)
	survivor := e.Members[1]
	e.awaitAll("canary.", e.lon)
	e.loseLondon()
	e.awaitOn(e.Running(), "", e.nyc)
	e.awaitOn(e.Running(), "canary.", e.spare)
	e.awaitOn(e.Running(), "app.", e.nyc)
	e.awaitWorking(e.outside, "")
	requireText(t, "explain", survivor.MustRun("explain", signed), e.lon+" is out of service, but only the primary can withdraw it")
	for _, zone := range []string{subzone, unsigned} {
		e.await(func() error { return survivor.Expect("auto."+zone, e.nyc) })
	}

	e.awaitSilence(survivor) // until then, the lost primary's last vote ties, and a tied primary withdraws nothing
	forbid := e.watchVersions(survivor, e.domains...)
	e.makePrimary(survivor)
	e.awaitAll("", e.nyc)
	e.awaitAll("app.", e.nyc)
	e.awaitAll("canary.", e.spare)
	for _, label := range []string{"", "app.", "canary."} {
		forbid(label, e.lon)
	}
}

// After one fault, every server gives each name a node that runs, as plain DNS would. Without a takeover, the exceptions are
// the names of which the provider has only the lost primary's node: a failover, and a spare of weight 0.
func TestSingleFaults(t *testing.T) {
	all := []string{"", "app.", "canary."}
	cut := func(e *estate, m *harness.Machine, others ...*harness.Machine) {
		for _, other := range others {
			harness.SetLink(e.t, m.Addr, other.Addr, false)
		}
	}
	faults := map[string]func(e *estate){
		"the node in London dies":   func(e *estate) { e.stop(e.lon); e.awaitAll("", e.nyc) },
		"the node in New York dies": func(e *estate) { e.stop(e.nyc); e.awaitAll("", e.lon) },
		"New York is lost":          func(e *estate) { e.Members[1].Kill(); e.stop(e.nyc, e.spare); e.awaitAll("", e.lon) },
		"the primary dies":          func(e *estate) { e.Members[0].Kill(); e.awaitSilence(e.Members[1]) },
		"the members lose the primary": func(e *estate) {
			cut(e, e.Members[0], e.Members[1:]...)
			e.awaitSilence(e.Members[1])
		},
		"the provider loses the primary": func(e *estate) { cut(e, e.Members[0], e.outside...) },
		"London is lost": func(e *estate) {
			forbid := []func(string, ...string){e.watchVersions(e.Members[1], e.domains...), e.watchVersions(e.Members[len(e.Members)-1], e.domains...)}
			e.loseLondon()
			if len(e.Members) == 2 {
				e.awaitWorking(e.Running(), "", "canary.")
				e.awaitWorking(e.outside, "")
				e.awaitSilence(e.Members[1])
				e.makePrimary(e.Members[1])
			}
			e.awaitAll("", e.nyc)
			for _, label := range all {
				forbid[0](label, e.lon)
				forbid[1](label, e.lon)
			}
		},
	}
	for _, members := range []int{2, 3} {
		for name, fault := range faults {
			t.Run(fmt.Sprint(members, " members, ", name), func(t *testing.T) {
				suite.Extra.Only(t) // TestPairLosesItsPrimary stays
				t.Parallel()
				e := newEstate(t, members, quickCheck)
				e.launch(harness.Knot)
				fault(e)
				e.awaitWorking(slices.Concat(e.Running(), e.outside), all...)
			})
		}
	}
}

// awaitSilence waits until a member has noticed that it no longer hears ns1.
func (e *estate) awaitSilence(m *harness.Machine) {
	e.t.Helper()
	e.await(func() error {
		s, err := readStatus(m)
		for i := 0; err == nil && i < len(s.Role.Servers); i++ {
			if other := s.Role.Servers[i]; other.Name == "ns1" && other.Heard {
				err = fmt.Errorf("%s hears ns1, want it silent", m)
			}
		}
		return err
	})
}
