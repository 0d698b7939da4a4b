package fleet

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// machine is what really is at one address.
type machine struct {
	dead     bool
	readOnly bool
	// pattern, unless empty, repeats for each server's probes of each name: + passes, and - fails.
	pattern string
	// behind lists the real servers of a balancer, which works while one of them does.
	behind []netip.Addr
}

// path leads from a name server to an address.
type path struct {
	server int
	to     netip.Addr
}

// request is a probe for one name.
type request struct {
	path
	name string
}

// truth is the real state of nodes and links, of which the name servers see only probe results.
type truth struct {
	servers int
	// sites holds the site of each server.
	sites []int
	// hangs makes failing probes time out. Otherwise they are refused.
	hangs bool
	// lacksIPv6 holds the servers that cannot probe IPv6 addresses.
	lacksIPv6 map[int]bool
	// farm, if set, replies to the probes instead of machines.
	farm *farm

	mu       sync.Mutex
	machines map[netip.Addr]*machine
	blocked  map[path]bool
	probes   map[request]int
	cutSince map[[2]int]time.Time // links between name servers, lower number first
	// oneWay holds the direction, from and to, in which a cut link still carries packets.
	oneWay map[[2]int]bool
	// usableSince is when each path last began to lead to a node that works. Other paths have no entry,
	// and neither has one to a flaky node.
	usableSince map[path]time.Time
	changed     time.Time // the last fault or repair
	rejoined    time.Time // the last repair of a link between name servers
}

func newTruth(servers int, hangs bool, machines map[netip.Addr]*machine) *truth {
	x := &truth{
		servers: servers, hangs: hangs, machines: machines,
		blocked: map[path]bool{}, probes: map[request]int{}, cutSince: map[[2]int]time.Time{}, usableSince: map[path]time.Time{},
	}
	for server := range servers {
		x.sites = append(x.sites, server)
	}
	x.change(func() {})
	return x
}

// change applies a fault or a repair at one instant.
func (x *truth) change(apply func()) {
	x.mu.Lock()
	defer x.mu.Unlock()
	cuts := len(x.cutSince)
	apply()
	x.changed = time.Now()
	if len(x.cutSince) < cuts {
		x.rejoined = x.changed
	}
	for a := range x.machines {
		for server := range x.servers {
			p := path{server, a}
			if !x.usable(p) || x.flaky(a) {
				delete(x.usableSince, p)
			} else if x.usableSince[p].IsZero() {
				x.usableSince[p] = x.changed
			}
		}
	}
}

// works reports whether a client with a working network can use an address. Only the test's own
// goroutine changes the truth, so it may read without the lock.
func (x *truth) works(a netip.Addr) bool {
	m := x.machines[a]
	if m.dead || m.readOnly {
		return false
	}
	return m.behind == nil || slices.ContainsFunc(m.behind, x.works)
}

// flaky reports whether an address fails a part of its probes, and so of its clients.
func (x *truth) flaky(a netip.Addr) bool { return x.machines[a].pattern != "" }

// usable reports whether a server can see that an address works.
func (x *truth) usable(p path) bool {
	behind := x.machines[p.to].behind
	seesRealServer := slices.ContainsFunc(behind, func(a netip.Addr) bool { return x.usable(path{p.server, a}) })
	return x.works(p.to) && !x.blocked[p] && (behind == nil || seesRealServer)
}

// usableFor returns how long a server has been able to see that an address works, or 0.
func (x *truth) usableFor(server int, a netip.Addr) time.Duration {
	since, ok := x.usableSince[path{server, a}]
	if !ok {
		return 0
	}
	if behind := x.machines[a].behind; behind != nil {
		longest := time.Duration(0)
		for _, real := range behind {
			longest = max(longest, x.usableFor(server, real))
		}
		return min(longest, time.Since(since)+1)
	}
	return time.Since(since) + 1
}

// apartFor returns how long the link between two name servers has been cut, or 0.
func (x *truth) apartFor(a, b int) time.Duration {
	x.mu.Lock()
	defer x.mu.Unlock()
	if since, cut := x.cutSince[[2]int{min(a, b), max(a, b)}]; cut {
		return time.Since(since) + 1
	}
	return 0
}

// drops reports whether the packets from one name server to another are lost.
func (x *truth) drops(from, to int) bool {
	isCut := x.apartFor(from, to) > 0
	x.mu.Lock()
	defer x.mu.Unlock()
	return isCut && !x.oneWay[[2]int{from, to}]
}

// cut breaks the link between two name servers. Call it in change.
func (x *truth) cut(a, b int) {
	if link := [2]int{min(a, b), max(a, b)}; a != b && x.cutSince[link].IsZero() {
		x.cutSince[link] = time.Now()
	}
}

// hears reports whether one server gets the reports of another, directly or through a relay.
func (x *truth) hears(a, b int) bool {
	for relay := range x.servers {
		if x.apartFor(a, relay) == 0 && !x.drops(b, relay) {
			return true
		}
	}
	return false
}

// countSites counts the sites that have a server for which keep is true.
func (x *truth) countSites(keep func(server int) bool) int {
	found := map[int]bool{}
	for server, site := range x.sites {
		if keep(server) {
			found[site] = true
		}
	}
	return len(found)
}

// sitesHeardBy counts the sites that a server hears, including its own.
func (x *truth) sitesHeardBy(server int) int {
	return x.countSites(func(peer int) bool { return x.hears(server, peer) })
}

// probe returns what a probe from a server finds.
func (x *truth) probe(ctx context.Context, server int, a netip.Addr, check *steertxt.Check) probe.Result {
	x.mu.Lock()
	if a.Is6() && x.lacksIPv6[server] {
		x.mu.Unlock()
		return probe.Result{Reason: "no route for IPv6", Local: true, NoRoute: true}
	}
	m, blocked, works := *x.machines[a], x.blocked[path{server, a}], x.works(a)
	if m.pattern != "" {
		sent := request{path{server, a}, check.Host}
		m.dead = m.dead || m.pattern[x.probes[sent]%len(m.pattern)] == '-'
		x.probes[sent]++
	}
	x.mu.Unlock()
	if blocked || (m.dead && x.hangs) {
		<-ctx.Done()
		return probe.Result{Reason: "timeout", Silent: true}
	}
	// Distant sites respond later, so the results of one instant arrive in a different order on each server.
	roundTrip := time.Duration(5+40*((siteOf(a)+3-x.sites[server]%3)%3)) * time.Millisecond
	time.Sleep(roundTrip)
	switch {
	case m.dead:
		return probe.Result{Reason: "connection refused"}
	case m.readOnly:
		return probe.Result{Role: steertxt.RoleReplica}
	}
	return probe.Result{OK: works, Role: check.Role}
}
