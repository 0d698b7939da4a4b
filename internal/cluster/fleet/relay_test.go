package fleet

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/health"
	"geodns/tests/harness/suite"
)

// between drops the packets between two servers, in both directions.
func between(a, b int) func(from, to int) bool {
	return func(from, to int) bool { return from == a && to == b || from == b && to == a }
}

func TestBrokenLinkLosesNoVote(t *testing.T) {
	suite.Slow(t)
	for phase := range 5 {
		simulate(t, func(t *testing.T, n *network) {
			ns := n.fleet("abc")
			steady := func(h *host, d time.Duration, when string) {
				for range d / reportGap {
					time.Sleep(reportGap)
					h.wantServers(1, 2, 0, when)
					ns[2].wantServers(1, 2, 0, when)
				}
			}
			time.Sleep(time.Duration(phase) * 230 * time.Millisecond)
			n.drop(between(1, 2))
			steady(ns[1], time.Minute, "with a broken link")
			if s := ns[1].server("ns2"); !s.Relayed || s.HearsUs || ns[1].server("ns3").Relayed || ns[1].logged("fleet-peer-relayed") != 1 {
				t.Errorf("status with a broken link = %+v, want only ns2 relayed, and one fleet-peer-relayed in the log:\n%s", ns[1].Status(), &ns[1].log)
			}
			ns[2].set(true, 7)
			ns[2].Share("loads", map[string][]byte{"lon": {1}})
			time.Sleep(2 * reportGap)
			if got := ns[1].voter.tally(7); got.Servers.Down != 1 || !got.OneWay || len(ns[1].Shared("loads")["lon"]) != 1 {
				t.Errorf("tally %+v, shared %v; want the relayed vote and value", got, ns[1].Shared("loads"))
			}

			var sockets handover.Sockets
			defer sockets.Close()
			var saved Saved
			text, _ := json.Marshal(ns[1].Pause(&sockets))
			if err := json.Unmarshal(text, &saved); err != nil {
				t.Fatal(err)
			}
			time.Sleep(upgradeLasts / 3)
			next := n.open(1, "a").start(&saved)
			steady(next, 10*time.Second, "after an upgrade")

			n.drop(func(int, int) bool { return false })
			steady(next, 2*heardFor, "after the repair")
			ns[3].locked(func() {
				for _, p := range ns[3].peers {
					if len(p.takers) > 0 {
						t.Errorf("%s is still relayed", p.Name)
					}
				}
			})
			if s := next.server("ns2"); s.Relayed || !s.HearsUs {
				t.Errorf("ns2 after the repair = %+v, want it heard directly in both directions", s)
			}
		})
	}
}

// The two servers have never exchanged a packet, and no other has the roster. Its reports fill whole packets.
func TestRosterIsRelayed(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		n.drop(between(2, 3))
		ns := n.fleet("abc")
		ns[2].with(func() { ns[2].voter.roster = targetIDs(0, 10_000) })
		for _, i := range rand.New(rand.NewPCG(1, 1)).Perm(10_000)[:5000] {
			ns[2].set(true, health.TargetID(i+1))
		}
		time.Sleep(rosterGap)
		ns[3].with(func() {
			if ns[3].downs != 5000 {
				t.Errorf("%d of 5000 verdicts have arrived", ns[3].downs)
			}
		})
		if p := ns[3].Status().Problems; len(p) > 0 {
			t.Errorf("problems of ns3 after a roster was relayed: %v, want none", p)
		}
	})
}

// TestBrokenLinks breaks links in single directions: in every combination among three servers, and at random
// among five. A server must hear each peer that reaches it, or that reaches a server with a sound link to it.
func TestBrokenLinks(t *testing.T) {
	suite.Slow(t)
	for sites, rounds := range map[string]int{"abc": 64, "aabbc": 20} {
		simulate(t, func(t *testing.T, n *network) {
			ns, size, random := n.fleet(sites), len(sites), rand.New(rand.NewPCG(1, 2))
			time.Sleep(3 * joinEvery) // gossip can miss a server, and joining repairs that
			for round := range rounds {
				var broken [6][6]bool
				bits := uint64(round)
				if size > 3 {
					bits = random.Uint64() & random.Uint64()
				}
				for from := 1; from <= size; from++ {
					for to := 1; to <= size; to++ {
						if from != to {
							broken[from][to], bits = bits&1 == 1, bits>>1
						}
					}
				}
				n.drop(func(from, to int) bool { return broken[from][to] })
				time.Sleep(10 * time.Duration(size-2) * reportEvery) // relays are chosen at random until one works
				for to := 1; to <= size; to++ {
					var voters uint16
					for from := 1; from <= size; from++ {
						heard := !broken[from][to]
						for via := 1; via <= size; via++ {
							heard = heard || !broken[from][via] && !broken[via][to] && !broken[to][via]
						}
						if heard && from != to {
							voters++
						}
						if s := ns[to].server(fmt.Sprint("ns", from)); s.Heard != heard || s.Relayed != (heard && broken[from][to]) {
							t.Fatalf("%s, round %d: ns%d has %+v for ns%d; broken: %v", sites, round, to, s, from, broken)
						}
					}
					ns[to].wantServers(1, voters, 0, fmt.Sprint(broken))
				}
			}
		})
	}
}

// A relay must not keep a stopped server's vote alive.
func TestRelayedServerFallsSilent(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		n.drop(between(1, 2))
		time.Sleep(2 * heardFor)
		ns[2].Close()
		time.Sleep(heardFor + reportGap)
		ns[1].wantServers(1, 1, 0, "after ns2 has stopped")
		n.open(2, "b", func(o *Options) { o.Config.Join = []string{hostAddress(3).String()} }).start(nil)
		time.Sleep(heardFor)
		ns[1].wantServers(1, 2, 0, "after its restart")
	})
}
