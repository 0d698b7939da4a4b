package fleet

import (
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// After a day, servers forget the peers that they do not list in join. They must still find each other.
// The measuring run of the drills simulates every second of that day; any other skips ahead.
func TestPartitionOfADayHeals(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		n.drop(func(from, to int) bool { return from == 3 || to == 3 })
		time.Sleep(2 * time.Minute)
		if suite.Timings.Chosen() {
			time.Sleep(forgetAfter)
		} else {
			for _, h := range ns[1:] {
				h.locked(func() {
					for _, p := range h.peers {
						if !p.Heard {
							p.found, p.LastHeard = p.found.Add(-forgetAfter), p.LastHeard.Add(-forgetAfter)
						}
					}
				})
			}
		}
		time.Sleep(2 * joinEvery)
		if ns[2].server("ns3").Name != "" {
			t.Fatal("ns2 does not list ns3 in join, and should have forgotten it")
		}
		n.drop(func(int, int) bool { return false })
		time.Sleep(10 * time.Second)
		for _, h := range ns[1:] {
			h.wantServers(1, 2, 0, "healed")
		}
	})
}
