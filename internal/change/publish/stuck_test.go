package publish

import (
	"errors"
	"testing"
	"testing/synctest"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/conditions"
)

// overtaken stands for secondaries of which one has the next serial.
type overtaken struct{ standalone }

func (overtaken) Ceiling(*zone.Zone) Ceiling { return Ceiling{Reached: true} }

func TestStuckDecisions(t *testing.T) {
	for name, spoil := range map[string]func(*signingServer){
		"keys":   func(s *signingServer) { s.setKeys(nil, errors.New("unreadable")) },
		"clock":  (*signingServer).jumpClock,
		"serial": func(s *signingServer) { s.o.Secondaries = overtaken{} },
	} {
		synctest.Test(t, func(t *testing.T) {
			const failover = "db A 192.0.2.1\ndb A 192.0.2.2\n" +
				`db._steer TXT "v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; failback=manual; check=none"` + "\n"
			s := newSigningServer(t, ZoneSettings{Transferable: true}, testKeys(1), hostsNamed("a")+failover)
			expect := func(want int) {
				t.Helper()
				s.State.All()
				synctest.Wait()
				if got := s.State.StuckDecisions()[example]; len(got) != want {
					t.Fatalf("%s: %d decisions are stuck, want %d", name, len(got), want)
				}
			}
			expect(0)
			spoil(s)
			expect(0)
			if out, err := s.conditions.Failback(conditions.FailbackOrder{Name: "db.example", To: "192.0.2.2"}); err != nil || out.Refused {
				t.Fatalf("Failback = %+v, %v; want it accepted", out, err)
			}
			expect(1)
			s.o.Secondaries = standalone{}
			s.setKeys(testKeys(1), nil)
			if err := s.Signer.Resign(example); err != nil {
				t.Fatal(err)
			}
			expect(0)
		})
	}
}

// A secondary abandons a decision that it has reported in vain, so it must not report an announced one.
func TestAnnouncedDecisionCountsAsPublished(t *testing.T) {
	p := newPair(t, &stored{})
	p.edit(dbManual)
	p.settle()
	announce := func(records []wire.RR, want string, reports int) {
		t.Helper()
		if err := p.secondary.SetAnnounced(wire.Domain(dbApex), records); err != nil {
			t.Fatal(err)
		}
		p.secondary.want("a.example.", "db", want)
		if got := len(p.secondary.Unreported()); got != reports {
			t.Errorf("the secondary reports %d decisions, want %d", got, reports)
		}
	}
	p.command(conditions.FailbackOrder{To: "192.0.2.2"})
	moved := p.primary.Decisions(wire.Domain(dbApex))
	announce(moved, "192.0.2.2", 0)
	announce(nil, "192.0.2.2", 1) // the next primary may have missed it

	p.command(conditions.FailbackOrder{To: "192.0.2.1"})
	p.settle()
	announce(moved, "192.0.2.1", 0) // a late announcement does not undo a newer version
}
