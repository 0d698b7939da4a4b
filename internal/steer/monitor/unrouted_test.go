package monitor

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/health"
	"geodns/internal/steer"
)

var privateNode = netip.MustParseAddr("10.0.0.1")

func runGuarded(t *testing.T) (*bench, *egress.Guard) {
	g := egress.New(nil)
	b := run(t, g.MayProbe)
	b.m.EnableVoting(false)
	b.serve()
	return b, g
}

func TestRefusedTargetFollowsTheVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := runGuarded(t)
		slot := b.m.Bind(program(t, webCheck, privateNode), func() []steer.Arrival { return []steer.Arrival{steer.Joins} })[0]
		b.want(slot, health.Joining, "before the peers report")
		for _, peers := range []health.State{health.Down, health.Up, health.Down, health.Unknown} {
			time.Sleep(time.Second)
			reported := time.Now()
			b.tell(slot, peers)
			b.wantVote(slot, peers, health.Unknown, "the peers report "+peers.String())
			if got := b.m.Target(slot).VotedSince; got.Before(reported) {
				t.Errorf("the verdict %v dates from %v, want the peers' report at %v", peers, got, reported)
			}
			if _, got := b.m.LastProbe(slot); (got == health.Failed) != (peers == health.Down) {
				t.Errorf("the peers report %v: a failover gets the outcome %v, want a failure only for down", peers, got)
			}
			if got, want := len(b.m.Unprobed()) > 0, peers == health.Unknown; got != want {
				t.Errorf("the peers report %v: the node is said to count as live: %t, want %t", peers, got, want)
			}
		}
		if got := b.m.Roster(); len(got) > 0 {
			t.Errorf("the roster is %v, want no question that this server never answers", got)
		}
	})
}

func TestFailoverThatAsksForARefusedTargetIsWoken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, _ := runGuarded(t)
		slots := b.m.Bind(program(t, webCheck, privateNode), nil)
		b.tell(slots[0], health.Up)
		before := len(b.publications())
		b.m.Ask(slots)
		time.Sleep(2 * sweep)
		if got := len(b.publications()) - before; got != 1 {
			t.Errorf("Ask has caused %d publications, want 1", got)
		}
	})
}

func TestDeadNodeStaysOutWhileProbeAllowChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, g := runGuarded(t)
		b.silent[privateNode] = true
		slots := b.m.Bind(program(t, webCheck, privateNode), nil)
		b.tell(slots[0], health.Down)
		for _, allowed := range [][]netip.Prefix{{netip.PrefixFrom(privateNode, 32)}, nil} {
			g.Allow(allowed)
			before := slots
			slots = b.m.Bind(program(t, webCheck, privateNode), nil)
			b.m.Unbind(before)
			for range 100 {
				b.want(slots[0], health.Down, "after probe-allow has changed")
				time.Sleep(200 * time.Millisecond)
			}
			if got, want := b.m.Target(slots[0]).FromPeers, allowed == nil; got != want {
				t.Errorf("with probe-allow %v, the verdict is the peers': %t, want %t", allowed, got, want)
			}
		}
	})
}

func TestRefusedTargetsThatIgnoreTheVote(t *testing.T) {
	foreign := program(t, webCheck, netip.MustParseAddr("2600::1"))
	foreign.Targets[0].Own = false
	writer := program(t, writerCheck, privateNode)
	for name, p := range map[string]*steer.Program{"another zone's node in probe=": foreign, "a writer": writer} {
		synctest.Test(t, func(t *testing.T) {
			b, _ := runGuarded(t)
			slot := b.m.Bind(p, nil)[0]
			key := b.m.Target(slot).Key
			up := health.Count{}.With(health.Up)
			tally := health.Tally{}.WithSite(up, false).WithSite(up, false)
			b.m.SetTallies([]health.TargetID{health.IdentifyTarget(key.Addr, key.Check)}, []health.Tally{tally})
			time.Sleep(2 * sweep)
			b.want(slot, health.Unknown, name)
		})
	}
}
