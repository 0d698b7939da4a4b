package role

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/lineage"
	"geodns/tests/harness/suite"
)

// cast is a protected fleet, with its servers in their first roles.
type cast struct {
	*fleet
	primary, standby, third *server
}

func withCast(t *testing.T, name string, without int, script func(*testing.T, cast)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		synctest.Test(t, func(t *testing.T) {
			f := newProtectedFleet(t, 3, without, 1)
			f.wantWriting(1, "ns1", "ns2")
			script(t, cast{f, f.servers[0], f.servers[1], f.servers[2]})
		})
	})
}

func (s *server) restart() {
	s.crash()
	s.start()
}

// revert restarts a server with the store that it had some updates ago, or with an empty one.
func (s *server) revert(fromBackup bool) {
	s.locked(func() { s.backup = new(s.disk) })
	s.play(2 * time.Second)
	s.replaceDisk(fromBackup, map[string]bool{})
	s.start()
}

var withoutRule = flag.Int("without-rule", 0, "show what TestTakeoverSimulation finds without the rule with this number")

// TestTakeoverSimulation plays overlapping faults, while etcd loses and delays requests. Stores are lost only while
// the fleet is protected.
func TestTakeoverSimulation(t *testing.T) {
	suite.Slow(t)
	seed := suite.Seed(t)
	for i := range suite.Count(t, 20, 20) {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, uint64(i)))
				f := newProtectedFleet(t, 2+random.IntN(3), *withoutRule, random.Uint64())
				first := f.reading()
				for range 3 {
					f.playFaults(random, first)
					f.wantNoLoss()
				}
			})
		})
	}
}

func (f *fleet) reading() (r Reading) {
	f.locked(func() { r = f.etcd.held })
	return r
}

// playFaults begins with the loss of one store, which may be etcd's.
func (f *fleet) playFaults(random *rand.Rand, snapshot Reading) {
	pick := func() *server {
		if random.IntN(3) == 0 {
			name := f.reading().Primary
			return f.servers[max(0, slices.IndexFunc(f.servers, func(s *server) bool { return s.name == name }))]
		}
		return f.servers[random.IntN(len(f.servers))]
	}
	switch n := random.IntN(5); {
	case n < 2:
		pick().revert(n == 0)
	case n == 2:
		f.locked(func() { f.etcd.restore(Reading{}) })
	case n == 3 && snapshot.Term < f.reading().Term:
		f.locked(func() { f.etcd.restore(snapshot) })
	}
	var commands sync.WaitGroup
	for range 8 {
		s, other := pick(), pick()
		acts := []struct {
			name string
			do   func()
		}{
			{"crashes", s.crash},
			{"starts", s.start},
			{"restarts", s.restart},
			{"is stopped", func() { s.shutDown() }},
			{"is upgraded", s.upgrade},
			{"is cut off", s.cutOff},
			{"is reconnected to the members", func() { s.isolate(false) }},
			{"loses its link to " + other.name, func() { s.setLink(s, other, false) }},
			{"loses or regains etcd", func() { f.locked(func() { s.noEtcd = !s.noEtcd }) }},
			{"freezes", func() { s.freeze(time.Duration(random.IntN(20000)) * time.Millisecond) }},
			{"fills or frees its disk", func() { s.fullDisk.Store(!s.fullDisk.Load()) }},
			{"is promoted", func() { commands.Go(func() { _, _ = s.promote(false) }) }},
		}
		act := acts[random.IntN(len(acts))]
		f.setEtcd(random.IntN(10) > 0)
		f.locked(func() {
			f.etcd.unreliable = random.IntN(2) == 0
			f.note("%s %s; etcd is down: %v, unreliable: %v", s.name, act.name, f.etcd.down, f.etcd.unreliable)
		})
		act.do()
		f.play(time.Duration(random.IntN(4)*random.IntN(5000)) * time.Millisecond)
	}
	commands.Wait()
	f.locked(func() { f.etcd.unreliable = false })
	f.play(8 * time.Second) // late requests arrive
}

func TestEachRuleIsNeeded(t *testing.T) {
	suite.Slow(t)
	for rule, fault := range map[int]func(cast){
		1: func(f cast) { f.primary.cutOff() },
		2: func(f cast) { f.primary.cutOff() },
		3: func(f cast) {
			f.third.isolate(true)
			f.play(2 * time.Second)
			f.primary.crash()
			f.standby.crash()
		},
		4: func(f cast) { f.primary.revert(true) },
		5: func(f cast) {
			snapshot := f.reading()
			f.primary.restart()
			f.awaitProtection()
			f.standby.isolate(true)
			f.play(6 * time.Second)
			f.primary.crash()
			f.locked(func() { f.etcd.restore(snapshot) })
		},
	} {
		for _, without := range []int{0, rule} {
			withCast(t, fmt.Sprintf("rule %d, removed %v", rule, without != 0), without, func(t *testing.T, f cast) {
				fault(f)
				f.play(25 * time.Second)
				if losses := f.settle(); (len(losses) > 0) != (without != 0) {
					t.Errorf("lost %v; want a loss exactly if the rule is removed", losses)
				}
			})
		}
	}
}

// TestProgress applies a fault that never heals. Updates must be acknowledged again in time, and stay so.
func TestProgress(t *testing.T) {
	suite.Slow(t)
	for _, tt := range []struct {
		name    string
		fault   func(cast)
		seconds time.Duration
		term    uint64
		set     string
	}{
		{"the primary crashes", func(f cast) { f.primary.crash() }, 16, 2, "ns2 ns3"},
		{"the primary freezes", func(f cast) { f.primary.freeze(time.Hour) }, 16, 2, "ns2 ns3"},
		{"the primary is cut off", func(f cast) { f.primary.cutOff() }, 16, 2, "ns2 ns3"},
		{"the primary loses etcd", func(f cast) { f.locked(func() { f.primary.noEtcd, f.primary.noKeys = true, true }) }, 16, 2, "ns2 ns3"},
		{"the primary receives nothing", func(f cast) {
			f.locked(func() { f.primary.receivesNothing, f.primary.noEtcd = true, true })
		}, 13, 2, "ns2 ns3"},
		{"the primary reaches only etcd", func(f cast) { f.primary.isolate(true) }, 5, 1, "ns1"},
		{"the primary's disk is full", func(f cast) { f.primary.fullDisk.Store(true) }, 12, 2, "ns2 ns3"},
		{"the primary's disk fills up before there is a candidate", func(f cast) {
			f.locked(func() { f.standby.noKeys, f.third.noKeys = true, true })
			f.play(time.Second)
			f.primary.fullDisk.Store(true)
			f.play(3 * time.Second)
			f.locked(func() { f.standby.noKeys, f.third.noKeys = false, false })
		}, 12, 2, "ns2 ns3"},
		{"the primary restarts", func(f cast) { f.primary.restart() }, 4, 2, "ns1 ns2"},
		{"the primary's store is restored", func(f cast) { f.primary.revert(true) }, 4, 2, "ns1 ns2"},
		{"the primary's store is wiped", func(f cast) { f.locked(func() { f.primary.noKeys = true }); f.primary.revert(false) }, 16, 2, "ns2 ns3"},
		{"the primary's store is wiped, and it restarts before it has a zone", func(f cast) {
			f.locked(func() { f.standby.noKeys, f.third.noKeys = true, true })
			f.primary.revert(false)
			f.play(2 * time.Second)
			f.primary.restart()
		}, 16, 2, "ns1 ns2"},
		{"the standby crashes", func(f cast) { f.standby.crash() }, 4, 1, "ns1 ns3"},
		{"the standby's disk is full", func(f cast) { f.standby.fullDisk.Store(true) }, 4, 1, "ns1 ns3"},
		{"the standby takes no connections", func(f cast) { f.locked(func() { f.standby.deaf = true }) }, 4, 1, "ns1 ns3"},
		{"the link to the standby is lost", func(f cast) { f.setLink(f.primary, f.standby, false) }, 4, 1, "ns1 ns3"},
		{"the standby is at the primary's site", func(f cast) { f.locked(func() { f.standby.site = "ns1" }) }, 2, 1, "ns1 ns3"},
		{"the standby lacks keys", func(f cast) { f.locked(func() { f.standby.noKeys = true }); f.primary.crash() }, 16, 2, "ns3 ns2"},
		{"the standby's checkout is stale", func(f cast) { f.locked(func() { f.standby.staleFile = true }); f.primary.crash() }, 16, 2, "ns3 ns2"},
		{"the best candidate cannot ask the witness", func(f cast) {
			f.locked(func() { f.standby.staleFile, f.standby.deaf = true, true })
			f.primary.crash()
		}, 16, 2, "ns2 ns3"},
		{"the best candidate loses the witness too late for the rehearsal", func(f cast) {
			f.locked(func() { f.standby.staleFile = true })
			f.primary.crash()
			f.play(8 * time.Second)
			f.locked(func() { f.standby.deaf = true })
		}, 40, 3, "ns2 ns3"},
		{"the best candidate cannot write to etcd", func(f cast) {
			f.locked(func() { f.standby.readOnly = true })
			f.primary.crash()
		}, 12, 2, "ns3 ns2"},
		{"only the lost primary has a key", func(f cast) {
			f.each(func(s *server) { f.locked(func() { s.noKeys, s.signer = true, true }) })
			f.primary.crash()
		}, 16, 2, "ns2 ns3"},
		{"no server has the keys", func(f cast) {
			f.locked(func() { f.primary.noKeys, f.standby.noKeys, f.third.noKeys = true, true, true })
			f.primary.restart()
		}, 16, 2, "ns1 ns2"},
		{"etcd is down", func(f cast) { f.setEtcd(false) }, 1, 1, "ns1 ns2"},
		{"etcd is wiped", func(f cast) { f.locked(func() { f.etcd.restore(Reading{}) }) }, 3, 1, "ns1 ns2"},
		{"etcd drops the lease", func(f cast) { f.locked(func() { clear(f.etcd.leases) }) }, 1, 1, "ns1 ns2"},
		{"all are upgraded while etcd is down", func(f cast) { f.setEtcd(false); f.each((*server).upgrade) }, 2, 1, "ns1 ns2"},
		{"all lose power", func(f cast) { f.each((*server).crash); f.each((*server).start) }, 5, 2, "ns1 ns2"},
	} {
		withCast(t, tt.name, 0, func(_ *testing.T, f cast) {
			tt.fault(f)
			for _, d := range []time.Duration{tt.seconds * time.Second, restFor + LeaseFor} {
				f.play(d)
				f.wantWriting(tt.term, strings.Fields(tt.set)...)
			}
			f.each(func(s *server) { f.locked(func() { s.noKeys = false }) })
			f.wantNoLoss()
		})
	}
}

func (f *fleet) each(do func(*server)) {
	for _, s := range f.servers {
		do(s)
	}
}

func wantRefusal(t *testing.T, s *server, reason string) {
	t.Helper()
	if p, err := s.promote(false); err != nil || !strings.Contains(p.Refused, reason) {
		t.Errorf("promoting %s: got %+v, %v; want a refusal with %q", s.name, p, err, reason)
	}
}

func mustForce(t *testing.T, s *server, term uint64) {
	t.Helper()
	if p, err := s.promote(true); err != nil || p.To != (lineage.Role{Term: term, Primary: s.name}) {
		t.Fatalf("forcing %s: got %+v, %v; want term %d", s.name, p, err, term)
	}
}

// wantKept checks whether a server knows that no acknowledged update of the first term is lost.
func (s *server) wantKept(t *testing.T, want bool) {
	t.Helper()
	if got := s.running().Auto.Kept(lineage.Role{Term: 1, Primary: "ns1"}); got != want {
		t.Errorf("Kept(term 1) on %s = %v, want %v", s.name, got, want)
	}
}

func TestPromoteWithEtcd(t *testing.T) {
	withCast(t, "switchover", 0, func(t *testing.T, f cast) {
		mustPromote(t, f.third, Switchover)
		f.wantNoLoss()
		if k := f.third.running(); !k.State().Exact || k.State().Term != 2 || k.Auto.Protection().Takeovers != 0 {
			t.Errorf("after a switchover: got %+v and %+v; want an exact term 2, and no takeover", k.State(), k.Auto.Protection())
		}
		f.awaitProtection()
		f.third.restart()
		f.awaitProtection()
		f.standby.wantKept(t, true)
	})
	withCast(t, "without etcd", 0, func(t *testing.T, f cast) {
		f.setEtcd(false)
		f.play(5 * time.Second)
		wantRefusal(t, f.third, "timed out")
		f.primary.restart()
		wantRefusal(t, f.primary, "timed out")
		mustForce(t, f.primary, 2)
		f.play(2 * time.Second)
		f.wantWriting(1, "ns1", "ns2")
		if p := f.primary.running().Auto.Protection(); p.AloneSince.IsZero() {
			t.Errorf("after force without etcd: got %+v; want the primary alone", p)
		}
		f.heal()
		f.wantWriting(2, "ns1", "ns2")
		f.standby.wantKept(t, false)
	})
	withCast(t, "without a witness", 0, func(t *testing.T, f cast) {
		f.primary.isolate(true)
		f.play(5 * time.Second)
		f.primary.crash()
		f.play(30 * time.Second)
		if p := f.standby.running().Auto.Protection(); !slices.Equal(p.Awaited, []string{"ns1"}) || f.reading().Term != 1 {
			t.Errorf("after the loss of a lone primary: got %+v in term %d; want term 1 to await ns1", p, f.reading().Term)
		}
		wantRefusal(t, f.standby, "waiting for ns1")
		mustForce(t, f.standby, 2)
		f.play(3 * time.Second)
		f.wantWriting(2, "ns2", "ns3")
		f.third.wantKept(t, false)
	})
	withCast(t, "to a member without the key, and back", 0, func(t *testing.T, f cast) {
		f.third.restartWithKey(false)
		wantRefusal(t, f.third, "runs without fleet.etcd")
		mustForce(t, f.third, 2)
		f.play(20 * time.Second)
		f.wantWriting(1, "ns1", "ns2")
		mustPromote(t, f.standby, Switchover)
		f.play(3 * time.Second)
		f.wantWriting(3, "ns2", "ns1")
	})
}

func TestStandbyRestartsWithoutEtcd(t *testing.T) {
	withCast(t, "updates stop", 0, func(t *testing.T, f cast) {
		f.setEtcd(false)
		f.standby.restart()
		f.play(10 * time.Second)
		if p := f.primary.running().Auto.Protection(); !p.Stalled || !slices.Contains(p.Awaited, "ns2") || p.EtcdAnswers {
			t.Errorf("got %+v; want updates to wait for ns2, without etcd", p)
		}
		f.wantNoLoss()
		if p := f.primary.running().Auto.Protection(); p.Stalled || p.Awaited != nil {
			t.Errorf("once etcd is back: got %+v; want nothing awaited", p)
		}
	})
}

func (s *server) restartWithKey(has bool) {
	s.locked(func() { s.lacksKey = !has })
	s.restart()
	s.play(15 * time.Second)
}

// The set in etcd is outdated once the primary has run without the key.
func TestKeyRemovedFromPrimaryFirst(t *testing.T) {
	withCast(t, "no takeover", 0, func(_ *testing.T, f cast) {
		f.primary.restartWithKey(false)
		f.primary.isolate(true)
		f.play(10 * time.Second)
		f.primary.restartWithKey(true)
		f.wantNoLoss()
	})
}

func TestKeyRemovedAndAdded(t *testing.T) {
	for _, empty := range []bool{false, true} {
		withCast(t, fmt.Sprint("etcd is empty: ", empty), 0, func(_ *testing.T, f cast) {
			for _, has := range []bool{false, true} {
				if has && empty {
					f.locked(func() { f.etcd.restore(Reading{}) })
				}
				for _, s := range slices.Backward(f.servers) {
					s.restartWithKey(has)
				}
			}
			f.wantWriting(2, "ns1", "ns2")
			f.wantNoLoss()
		})
	}
}

func TestKeeps(t *testing.T) {
	version := func(term uint64, serial uint32) (v lineage.Version) {
		v.Term, v.Serial = term, serial
		return v
	}
	have := version(2, 10)
	for _, tt := range []struct {
		next lineage.Version
		want bool
	}{{version(2, 9), true}, {version(1, 11), true}, {have, false}, {version(2, 11), false}, {version(3, 1), false}, {version(0, 1), false}} {
		if with, without := (State{Auto: true}).Keeps(have, tt.next), (State{}).Keeps(have, tt.next); with != tt.want || without {
			t.Errorf("Keeps(%v, %v) = %v, and %v without fleet.etcd; want %v and false", have, tt.next, with, without, tt.want)
		}
	}
}
