package monitor

import (
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// tell makes two other sites report a state for a slot's target. Unknown withdraws their votes.
func (b *bench) tell(slot uint32, s health.State) {
	one := health.Count{}.With(s)
	b.m.SetTallies([]health.TargetID{b.m.Target(slot).ID}, []health.Tally{health.Tally{}.WithSite(one, false).WithSite(one, false)})
	time.Sleep(2 * quiet)
}

// wantVote checks the published state, and the ballot.
func (b *bench) wantVote(slot uint32, published, ballot health.State, when string) {
	b.t.Helper()
	list := b.publications()
	if got, reported := list[len(list)-1].v.State(slot), b.m.Ballots([]health.TargetID{b.m.Target(slot).ID})[0]; got != published || reported != ballot {
		b.t.Errorf("%s: published %v and reported %v, want %v and %v", when, got, reported, published, ballot)
	}
}

func TestVotedVerdictsArePublishedAndOwnOnesReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		b.tell(slot, health.Up)
		if b.wantVote(slot, health.Up, health.Up, "agreed"); b.m.Verdicts().Troubled(slot) {
			t.Error("the TTL drops although all agree")
		}

		b.tell(slot, health.Down)
		b.wantVote(slot, health.Down, health.Up, "reachable only from here")
		list, total := b.m.Disputes(5)
		if _, outcome := b.m.LastProbe(slot); outcome != health.Passed || !b.m.Verdicts().Troubled(slot) || b.m.Counts().Down != 1 ||
			total != 1 || list[0].Voted != health.Down || time.Since(list[0].Disputed) != 2*quiet || b.m.Export()[0].Target.State != health.Up {
			t.Errorf("outcome %v, disputes %+v, saved %+v", outcome, list, b.m.Export())
		}

		b.tell(slot, health.Up)
		for _, want := range []bool{true, false} {
			list := b.publications()
			if got := list[len(list)-1].v.Troubled(slot); got != want {
				t.Errorf("troubled after the vote has turned: %t, want %t", got, want)
			}
			time.Sleep(health.DampingWindow + 2*sweep)
		}
		b.set(true, addr(1))
		time.Sleep(5 * time.Second)
		if b.wantVote(slot, health.Up, health.Down, "blind"); !b.m.Verdicts().Troubled(slot) {
			t.Error("the TTL does not drop")
		}
		b.drilled.Store(true)
		time.Sleep(2 * sweep)
		b.wantVote(slot, health.Down, health.Unknown, "drilled")
		b.drilled.Store(false)
		time.Sleep(2 * sweep)
		b.tell(slot, health.Unknown)
		b.wantVote(slot, health.Down, health.Down, "hearing nobody")
		if _, total := b.m.Disputes(5); total > 0 {
			t.Error("Disputes still lists the target, want none")
		}
	})
}

func TestServerWithoutAFamilyTakesThePeersVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, node := run(t, nil), netip.MustParseAddr("2600::1")
		b.m.EnableVoting(false)
		b.local[node] = true
		slot := b.m.Bind(program(t, webCheck, node), nil)[0]
		b.serve()
		for _, step := range []struct {
			peers   health.State
			outcome health.Outcome
		}{{health.Up, health.Passed}, {health.Down, health.Failed}, {health.Up, health.Passed}, {health.Unknown, health.Passed}} {
			b.tell(slot, step.peers)
			b.wantVote(slot, step.peers, health.Unknown, "the peers report "+step.peers.String())
			before := b.m.Stats().Types[0].Local
			time.Sleep(5 * time.Second)
			if _, got := b.m.LastProbe(slot); got != step.outcome {
				t.Errorf("the peers report %v: a failover gets the outcome %v, want %v", step.peers, got, step.outcome)
			}
			if counted, want := b.m.Stats().Types[0].Local > before, step.peers == health.Unknown; counted != want {
				t.Errorf("the peers report %v: the probes count for the alert: %t, want %t", step.peers, counted, want)
			}
		}
	})
}

func TestTieIsNoProofOfFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		b.set(true, addr(1))
		slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
		b.serve()
		time.Sleep(5 * time.Second)
		up, down := health.Count{Up: 1}, health.Count{Down: 1}
		for tally, want := range map[health.Tally]health.Outcome{
			{}:                                   health.Failed,
			health.Tally{}.WithSite(up, false):   health.Tied,
			health.Tally{}.WithSite(up, true):    health.Tied,
			health.Tally{}.WithSite(down, false): health.Failed,
			health.Tally{}.WithSite(up, false).WithSite(down, false): health.Failed,
		} {
			b.m.SetTallies([]health.TargetID{b.m.Target(slot).ID}, []health.Tally{tally})
			if _, got := b.m.LastProbe(slot); got != want || b.m.Verdicts().State(slot) != health.Down {
				t.Errorf("%+v: outcome %v, want %v", tally, got, want)
			}
		}
	})
}

func TestEditedCheckKeepsTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, nil)
		b.m.EnableVoting(false)
		b.set(true, addr(1))
		old := b.m.Bind(program(t, webCheck, addr(1)), nil)
		b.serve()
		b.tell(old[0], health.Up)
		slot := b.m.Bind(program(t, webCheck+"; expect=ok", addr(1)), nil)[0]
		b.m.Unbind(old)
		b.publish() // as serving the new zone does
		time.Sleep(editWait)
		b.wantVote(slot, health.Up, health.Down, "while the peers catch up")
		time.Sleep(5 * time.Second)
		b.wantVote(slot, health.Down, health.Down, "if they never do")
	})
}

func TestRestoredVerdictsAbstainExceptInAnUpgrade(t *testing.T) {
	for _, want := range []health.State{health.Unknown, health.Down} {
		synctest.Test(t, func(t *testing.T) {
			b, p := run(t, nil), program(t, webCheck, addr(1))
			b.m.EnableVoting(false)
			b.silent[addr(1)] = true
			key := Key{Addr: addr(1), Check: p.Checks[0].Check.String()}
			b.m.Restore([]SavedVerdict{{Key: key, Target: health.Target{State: health.Down, Fails: 3, Seen: time.Now()}}})
			if want == health.Down {
				b.m.RestoreAgents(nil)
			}
			ids := []health.TargetID{health.IdentifyTarget(key.Addr, key.Check)}
			b.m.SetTallies(ids, []health.Tally{{Sites: health.Count{Up: 2}}})
			slot := b.m.Bind(p, nil)[0]
			if got, reported := b.m.Verdicts().State(slot), b.m.Ballots(ids)[0]; got != health.Up || reported != want {
				t.Errorf("published %v and reported %v, want up and %v", got, reported, want)
			}
		})
	}
}

func TestRosterOmitsWhatServersSeeDifferently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := run(t, func(a netip.Addr, _ bool) string { return map[netip.Addr]string{addr(9): "refused"}[a] })
		b.m.EnableVoting(false)
		for _, check := range []string{"tcp; port=80; vote=no", "agent; port=1", "file; use=x", "mysql; use=x; role=replica"} {
			b.m.Bind(program(t, "v=check2; type="+check, addr(1)), nil)
		}
		b.m.Bind(program(t, webCheck, addr(9), netip.MustParseAddr("127.0.0.1"), netip.MustParseAddr("169.254.0.1"), netip.IPv6Loopback()), nil)
		slots := b.m.Bind(program(t, webCheck, addr(3), addr(2)), nil)
		first, second := b.m.Target(slots[0]), b.m.Target(slots[1])
		want := []health.TargetID{second.ID, first.ID}
		for _, question := range []string{flakyQuestion, " serving?", " busy?", " restarted?", " accepting?"} {
			want = append(want, health.IdentifyTarget(second.Addr, second.Check+question), health.IdentifyTarget(first.Addr, first.Check+question))
		}
		if got := b.m.Roster(); !slices.Equal(got, want) {
			t.Errorf("roster %v, want %v", got, want)
		}
		if b.m.Unbind(slots); len(b.m.Roster()) > 0 {
			t.Errorf("roster %v after Unbind", b.m.Roster())
		}
	})
}

// BenchmarkVoting measures what the monitor does each second at rest, with 10,000 targets.
func BenchmarkVoting(b *testing.B) {
	for _, fleet := range []bool{false, true} {
		b.Run(fmt.Sprint("fleet=", fleet), func(b *testing.B) {
			m := options{Options: Options{MaxInFlight: 1, Log: slog.New(slog.DiscardHandler)}}.monitor()
			if fleet {
				m.EnableVoting(false)
			}
			p := &steer.Program{Checks: []steer.Check{{Check: steertxt.Check{Type: steertxt.CheckICMP, Every: time.Second}}}}
			for i := range 10_000 {
				p.Targets = append(p.Targets, steer.Target{Addr: addr(i)})
			}
			m.Bind(p, nil)
			for b.Loop() {
				if m.sweep(); fleet {
					m.Ballots(m.Roster())
				}
			}
		})
	}
}

func TestOnlyALateFirstContactDoubtsVerdicts(t *testing.T) {
	for alone, want := range map[time.Duration]health.State{5 * time.Second: health.Down, time.Minute: health.Unknown} {
		synctest.Test(t, func(t *testing.T) {
			b := run(t, nil)
			b.m.EnableVoting(false)
			b.set(true, addr(1))
			slot := b.m.Bind(program(t, webCheck, addr(1)), nil)[0]
			b.serve()
			synctest.Sleep(alone)
			ids := []health.TargetID{b.m.Target(slot).ID}
			b.m.mu.Lock() // the ballot is read before the new probe can end the doubt
			b.m.setTallies(ids, []health.Tally{{Sites: health.Count{Up: 2}, Servers: health.Count{Up: 2}}})
			got := b.m.election.ballot(ids[0])
			b.m.mu.Unlock()
			if got != want {
				t.Errorf("after %v without peers, the server reports %v, want %v", alone, got, want)
			}
		})
	}
}

// Regression: a server without IPv6 warned about the nodes of a new zone before its peers could report on them.
func TestNewTargetWithoutARouteAwaitsThePeers(t *testing.T) {
	for _, inFleet := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b, unrouted := run(t, nil), netip.MustParseAddr("2600::1")
			if inFleet {
				b.m.EnableVoting(false)
			}
			b.local[unrouted], b.local[addr(1)] = true, true
			slots := b.m.Bind(program(t, webCheck, unrouted, addr(1)), nil)
			time.Sleep(10 * time.Second)
			if got := b.m.Target(slots[0]).AwaitsPeers; got != inFleet {
				t.Errorf("in a fleet: %t; a new target awaits the peers: %t, want the same", inFleet, got)
			}
			if b.m.Target(slots[1]).AwaitsPeers {
				t.Error("a target that fails for lack of a socket awaits the peers, want a warning at once")
			}
			time.Sleep(10 * time.Second)
			if b.m.Target(slots[0]).AwaitsPeers {
				t.Error("the target still awaits peers that do not check it, want a warning")
			}
		})
	}
}
