package role

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

// TestSimulation plays random faults and promotions. Once they are healed, there is one primary and one set
// of records, and each acknowledged update is served or exported.
func TestSimulation(t *testing.T) {
	suite.Slow(t)
	seed := suite.Seed(t)
	for i := range suite.Count(t, 60, 60) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { simulate(t, rand.New(rand.NewPCG(seed, uint64(i)))) })
		})
	}
}

func simulate(t *testing.T, random *rand.Rand) {
	f := newFleet(t, 2+random.IntN(3))
	pick := func() *server { return f.servers[random.IntN(len(f.servers))] }
	mustPromote(t, pick(), First)
	var commands sync.WaitGroup
	destroyed := map[string]bool{}
	for range 40 {
		s, other, act := pick(), pick(), ""
		switch n := random.IntN(21); {
		case n < 4:
			act = "starts"
			s.start()
		case n < 6:
			act = "crashes"
			s.crash()
		case n < 8:
			act = "loses its link to " + other.name
			s.setLink(s, other, false)
		case n < 9:
			act = "is isolated"
			s.isolate(true)
		case n < 11:
			act = "is reconnected"
			s.isolate(false)
		case n < 14:
			force := random.IntN(3) == 0
			act = fmt.Sprint("is promoted, force ", force)
			commands.Go(func() { _, _ = s.promote(force) })
		case n < 15:
			act = "is backed up"
			f.locked(func() { s.backup = new(s.disk) })
		case n < 17:
			restore := n == 15 && s.backup != nil
			act = fmt.Sprint("loses its store, restored ", restore)
			s.replaceDisk(restore, destroyed)
		case n < 18:
			act = "has its zone damaged"
			s.damage(destroyed)
		default:
			act = "pulls a new commit"
			f.locked(func() { f.commits++ })
			s.pull(random.IntN(2) == 0)
		}
		f.locked(func() { f.note("%s %s", s.name, act) })
		for range random.IntN(4) {
			time.Sleep(time.Duration(random.IntN(3000)) * time.Millisecond)
			for _, s := range f.servers {
				if s.update(); random.IntN(4) == 0 {
					s.renew()
				}
			}
		}
	}
	for _, s := range f.servers {
		s.isolate(false)
		s.start()
	}
	commands.Wait()
	time.Sleep(20 * time.Second)
	if f.servers[0].keeper.State().Term == 0 { // every store was lost
		mustPromote(t, pick(), First)
		time.Sleep(5 * time.Second)
	}
	f.repairLoss()
	f.wantAgreement(destroyed)
}

// replaceDisk stops a server and gives it an empty or an older store. It adds the updates of which that
// destroys the last copy to destroyed.
func (s *server) replaceDisk(restore bool, destroyed map[string]bool) {
	s.crash()
	s.locked(func() {
		was := s.zone
		if s.disk = (disk{}); restore {
			s.disk = *s.backup
		}
		for _, label := range s.acked {
			if has(was, label) && !slices.ContainsFunc(s.servers, func(other *server) bool { return has(other.zone, label) }) {
				destroyed[label] = true
			}
		}
	})
}

// damage stops a server, and leaves only the serial of its zone.
func (s *server) damage(destroyed map[string]bool) {
	var was disk
	s.crash()
	if s.locked(func() { was = s.disk }); was.zone != nil {
		s.replaceDisk(false, destroyed)
		s.locked(func() { s.role, s.lost = was.role, was.zone.Serial() })
	}
}

// repairLoss gives the primary an empty store if its zone is still lost. That is right only if every copy is older.
func (f *fleet) repairLoss() {
	for _, s := range f.servers {
		var lost bool
		f.locked(func() {
			lost = s.state.Phase == Writing && s.lost != 0
			for _, other := range f.servers {
				if lost && other.zone != nil && other.zone.Serial() >= s.lost {
					f.t.Errorf("%s has lost serial %d; want it to take serial %d from %s", s.name, s.lost, other.zone.Serial(), other.name)
				}
			}
		})
		if lost {
			s.replaceDisk(false, nil)
			s.start()
			time.Sleep(20 * time.Second)
		}
	}
}

func mustPromote(t *testing.T, s *server, kind Kind) Promotion {
	t.Helper()
	p, err := s.promote(false)
	if err != nil || p.Kind != kind || p.Refused != "" {
		t.Fatalf("promoting %s: got %+v, %v; want %s", s.name, p, err, kind)
	}
	return p
}

// wantAgreement checks the state of a healed fleet, and returns the primary.
func (f *fleet) wantAgreement(destroyed map[string]bool) (primary *server) {
	f.t.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, s := range f.servers {
		if s.state.Phase == Writing {
			primary = s
		}
	}
	if primary == nil {
		f.t.Fatal("no server writes")
	}
	for _, s := range f.servers {
		if s.state.Role != primary.state.Role || s.role != s.state.Role || s != primary && s.state.Phase != Following {
			f.t.Errorf("%s has %+v and stored %+v, but %s writes as %+v", s.name, s.state, s.role, primary.name, primary.state.Role)
		}
		if s.zone == nil || s.zone.Digest() != primary.zone.Digest() {
			f.t.Errorf("%s has %+v, but the primary has %+v", s.name, s.versions(), primary.versions())
		}
	}
	for _, label := range f.acked {
		if !destroyed[label] && !has(primary.zone, label) && !slices.ContainsFunc(f.exports, func(z *zone.Zone) bool { return has(z, label) }) {
			f.t.Errorf("%s is neither served nor exported", label)
		}
	}
	return primary
}
