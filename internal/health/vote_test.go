package health

import (
	"net/netip"
	"slices"
	"testing"
)

func TestVote(t *testing.T) {
	for _, tt := range []struct {
		name      string
		own, want State
		here      Count
		others    []Count
	}{
		{"alone", Down, Down, Count{}, nil},
		{"two sites tie", Down, Down, Count{}, []Count{{Up: 9}}},
		{"blind", Down, Up, Count{}, []Count{{Up: 1}, {Up: 1}}},
		{"local only", Up, Down, Count{Up: 5}, []Count{{Down: 1}, {Down: 1}}},
		{"outvoted at home", Down, Up, Count{Up: 2}, nil},
		{"own site ties", Down, Up, Count{Up: 1}, []Count{{Up: 1}}},
		{"other site ties", Down, Down, Count{}, []Count{{Up: 1}, {Up: 1, Down: 1}}},
		{"unknown", Unknown, Unknown, Count{Down: 2}, []Count{{Down: 1}, {Down: 1}}},
		{"joining", Joining, Joining, Count{Up: 2}, []Count{{Up: 1}, {Up: 1}}},
	} {
		tally := Tally{}.WithSite(tt.here, true)
		for _, site := range tt.others {
			tally = tally.WithSite(site, false)
		}
		if got := Vote(tt.own, tally); got != tt.want {
			t.Errorf("%s: %v, want %v", tt.name, got, tt.want)
		}
	}
}

// Other releases compare IDs. The expected value is from printf '192.0.2.1 v=check1; type=icmp' | sha256sum.
func TestTargetIDIsPinned(t *testing.T) {
	if got := IdentifyTarget(netip.MustParseAddr("192.0.2.1"), "v=check1; type=icmp"); got != 0x753e80f981261be8 {
		t.Errorf("IdentifyTarget = %x, want 753e80f981261be8, as in other releases", got)
	}
}

// partitions calls f with every way to divide n servers into at most limit groups, as each one's group.
func partitions(n, limit int, f func([]int)) {
	var extend func(list []int, used int)
	extend = func(list []int, used int) {
		if len(list) == n {
			f(list)
			return
		}
		for i := range min(limit, used+1) {
			extend(append(list, i), max(used, i+1))
		}
	}
	extend(nil, 0)
}

// fault decides which servers' probes fail, and whether clients should get the node.
type fault struct {
	truth State
	fails func(server int) bool
}

// singleFaults returns all faults of a node in the given site. sites holds each server's site.
func singleFaults(sites []int, nodeSite int) []fault {
	faults := []fault{
		{Up, func(int) bool { return false }},
		{Down, func(int) bool { return true }},
		{Down, func(s int) bool { return sites[s] != nodeSite }}, // reachable only locally
	}
	for i := range sites {
		faults = append(faults, fault{Up, func(s int) bool { return s == i }}, fault{Up, func(s int) bool { return sites[s] == sites[i] }})
	}
	return faults
}

// TestVoteIsNeverWorseThanJudgingAlone tries every placement of 2 to 5 servers in up to 3 sites, every
// partition of them, and every single fault of a node in one of the sites or elsewhere.
func TestVoteIsNeverWorseThanJudgingAlone(t *testing.T) {
	cases, better := 0, 0
	check := func(sites, parts []int, f fault) {
		own := func(s int) State { return StateOf(!f.fails(s)) }
		for s := range sites {
			var heard [3]Count
			for peer := range sites {
				if peer != s && parts[peer] == parts[s] {
					heard[sites[peer]] = heard[sites[peer]].With(own(peer))
				}
			}
			var tally Tally
			for site, servers := range heard {
				tally = tally.WithSite(servers, site == sites[s])
			}
			voted, all := Vote(own(s), tally), tally.Servers
			switch cases++; {
			case voted != own(s) && voted != f.truth:
				t.Fatalf("sites %v, partition %v: server %d is right, but is overruled by %+v", sites, parts, s, tally)
			case voted != own(s) && (voted == Up && all.Up < 2 || voted == Down && all.Down < 2):
				t.Fatalf("sites %v, partition %v: one server overrules server %d", sites, parts, s)
			case voted != f.truth && slices.Max(parts) == 0 && slices.Max(sites) == 2:
				t.Fatalf("three connected sites %v: server %d is wrong with %+v", sites, s, tally)
			case voted != own(s):
				better++
			}
		}
	}
	for n := 2; n <= 5; n++ {
		partitions(n, 3, func(sites []int) {
			partitions(n, n, func(parts []int) {
				for nodeSite := range 4 {
					for _, f := range singleFaults(sites, nodeSite) {
						check(sites, parts, f)
					}
				}
			})
		})
	}
	if t.Logf("%d cases: %d better, none worse", cases, better); better == 0 {
		t.Error("the vote never helps")
	}
}
