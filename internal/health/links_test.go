package health

import "testing"

// TestBrokenLinkMovesNothing breaks the link between any two of three sites, with 3 to 5 servers. Probes fail
// across it, and the node is healthy. With relayed reports, every server must find it up. Without them,
// a server that finds it down must see a tie, which moves no shared failover.
func TestBrokenLinkMovesNothing(t *testing.T) {
	ties := 0
	check := func(sites []int, a, b int, relayed bool) {
		for s := range sites {
			own := func(server int) State { return StateOf(sites[server] != a) } // the node is at site b
			var heard [3]Count
			for peer, site := range sites {
				if across := site == a && sites[s] == b || site == b && sites[s] == a; peer != s && (relayed || !across) {
					heard[site] = heard[site].With(own(peer))
				}
			}
			var tally Tally
			for site, servers := range heard {
				tally = tally.WithSite(servers, site == sites[s])
			}
			if Vote(own(s), tally) == Up {
				continue
			}
			if ties++; relayed || !tally.Tied(own(s)) {
				t.Fatalf("sites %v, link %d-%d, relayed %t: server %d leaves the node with %+v", sites, a, b, relayed, s, tally)
			}
		}
	}
	for n := 3; n <= 5; n++ {
		partitions(n, 3, func(sites []int) {
			used := map[int]bool{}
			for _, site := range sites {
				used[site] = true
			}
			for link := range 9 {
				if a, b := link/3, link%3; a != b && len(used) == 3 {
					check(sites, a, b, false)
					check(sites, a, b, true)
				}
			}
		})
	}
	if ties == 0 {
		t.Error("no tie was tried")
	}
}
