package nodes

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Both databases lose power and come back writable, the former replica first. All servers keep
// returning the former writer.
func TestTrioWriters(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	files := emptyDatabase(t)
	replica, writer := x.databaseAt(x.lon.at(13), files, x.lon), x.databaseAt(x.nyc.at(13), files, x.nyc)
	replica.readOnly(true)
	writer.readOnly(false)
	x.writeZone(threeSites, `db 30 A LON.13
db 30 A NYC.13
db._check TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; TIMING"
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=db"
`)
	x.boot()
	x.shows(" 1 up, . down, 0 unknown", x.servers...)
	x.inSync(x.servers...)
	x.record("db")
	x.flush(x.servers...)

	replica.kill()
	writer.kill()
	x.shows(" 0 up, 2 down", x.servers...)
	// They restart behind firewalls, so that the recovery order does not depend on machine load.
	for _, d := range []*database{replica, writer} {
		d.at.filter(d.addr.String(), "iifname != "+d.at.inside+" drop")
		d.boot()
		d.readOnly(false)
	}
	x.lon.filter(replica.addr.String(), `iifname "to*" drop`) // only ns1 can reach it
	x.shows(" 1 up, 1 down", x.one)
	x.nyc.filter("", "")
	x.shows(" 1 up, 1 down", x.secondaries...)
	x.lon.filter("", "")
	x.settle(x.servers...)
	x.went("db", "nyc", x.servers...)

	demoted := writer.readOnly(true)
	x.moves("db", "lon", demoted)
	x.went("db", "nyc lon", x.servers...)
	x.finish()
}

// moves waits until the primary has moved a name and the secondaries have followed, and prints the times.
func (x *trio) moves(name, to string, failed time.Time) {
	x.t.Helper()
	decided, followed := x.reaches(name, to, failed, x.one), x.reaches(name, to, failed, x.servers...)
	figure(x.t, "dead step on the primary", decided, deadStep)
	figure(x.t, "dead step on the secondaries", followed, deadStepFollowing)
	figure(x.t, "agreement after a move", followed-decided, afterDecision)
}

// London's nodes respond more slowly than the others. New failovers must still start in London,
// both on running servers and on secondaries with an empty store.
func TestTrioFreshStart(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.fleet.Slow = x.lon.all(10, 11, 12, 13, 14, 15)
	x.save()
	var names, records []string
	for i, policy := range []string{manual, leadSelf, manual, leadSelf, manual, leadSelf} {
		names = append(names, fmt.Sprint("new", i))
		records = append(records, steered(names[i], policy, 10+i))
	}
	x.writeZone(threeSites, records[0], records[1])
	x.record(names...)
	x.start()
	x.writeZone(append(records, threeSites)...)
	x.shows(" 18 up", x.servers...)
	for range 2 {
		for _, n := range x.secondaries {
			n.Kill()
			n.loseStore()
			n.Launch()
		}
		x.settle(x.servers...)
	}
	for _, name := range names {
		// A server returns SERVFAIL until it has the zone, and NXDOMAIN until it has the version
		// with the name.
		x.went(name, "((SERVFAIL|NXDOMAIN|lon) )*lon", x.servers...)
	}
	x.finish()
}

// All nodes answer 500 for a while. Nothing moves, and empty= gives the same answer on all servers.
func TestTrioAllDown(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	const sorry = "192.0.2.99"
	x.writeZone(threeSites, steered("held", manual, 10), steered("self", leadSelf, 11),
		steered("sorry", manual+"; empty="+sorry, 10), steered("pool", "check=web; empty=hold", 10, 11))
	x.start("held", "self", "sorry", "pool")
	var all []netip.Addr
	for _, n := range x.servers {
		all = append(all, n.site.at(10), n.site.at(11))
	}
	failed := x.fail(all...)
	// The counts of targets change before the answers do. A name's line comes from the same state as its answers.
	x.shows(`pool\.cluster\.example.*; down but held`, x.servers...)
	down := time.Now()
	x.flush(x.servers...)
	for _, n := range x.servers {
		for name, is := range map[string]func(*sighting) bool{"pool": only(all...), "sorry": only(netip.MustParseAddr(sorry))} {
			x.logs[query{n, name}].always(down, func(s *sighting) string {
				if !is(s) {
					return "all nodes are down, and " + x.id(n) + " does not answer by empty="
				}
				return ""
			})
		}
	}
	x.fail(all[:2]...) // London returns last
	x.shows(" 4 up, 2 down", x.one)
	x.fail()
	x.settle(x.servers...)
	x.went("held", "lon", x.servers...)
	x.went("self", "lon", x.servers...)
	x.went("sorry", "lon "+sorry+" lon", x.servers...)
	figure(x.t, "dead step, empty=ADDRESS", x.reaches("sorry", sorry, failed, x.servers...), deadStepFollowing)
	x.finish()
}

// Floors, agents and capacity apply on every server, with the primary and without it.
func TestTrioOverload(t *testing.T) {
	t.Parallel()
	x := newTrio(t)
	x.writeZone(strings.Replace(threeSites, "NYC.0/24", "NYC.0/24; capacity=60", 1),
		steered("www", "policy=nearest; check=web,load; floor=2; answers=1", 10, 11, 12),
		steered("self", leadSelf+"; floor=2", 10, 11, 12),
		fmt.Sprintf("load._check TXT \"v=check2; type=agent; port=%d; TIMING\"\n", x.fleet.AgentPort))
	x.start("self")
	x.crowdGoes("stay in London", x.servers, x.lon.all(10, 11, 12))

	x.went("self", "lon", x.servers...)
	x.moves("self", "nyc", x.fail(x.lon.all(10, 11)...)) // too few live nodes for floor=
	x.blackout()
	x.fleet.Draining = x.nyc.all(12)
	x.save()
	x.crowdGoes("avoid the drained node, and spill from New York to Tokyo", x.secondaries, x.nyc.all(10, 11), x.tyo.all(10, 11, 12))
	x.went("self", "lon nyc", x.servers...) // failovers don't spill

	x.shows("primary unreachable", x.secondaries...)
	failed := x.fail(x.nyc.all(11, 12)...)
	figure(x.t, "step below its floor, primary already lost", x.reaches("self", "tyo", failed, x.secondaries...), deadStep)
	x.crowdGoes("leave New York, which is below its floor", x.secondaries, x.tyo.all(10, 11, 12))
	x.went("self", "lon nyc tyo", x.secondaries...)
	x.finish()
}

// crowdGoes sends queries from many London networks until each server returns exactly the given
// nodes.
func (x *trio) crowdGoes(what string, servers []*nameServer, nodes ...[]netip.Addr) {
	x.t.Helper()
	x.eventually("London's clients "+what, func() bool {
		right := true
		for _, n := range servers {
			k := crowd{t: x.t, conn: &dns.Conn{Conn: n.site.dial(n.addr, n.site.at(14))}}
			named := map[netip.Addr]bool{}
			// Waiting for each answer would keep a slow machine below the capacity.
			for range crowdSize / 2 {
				k.send()
			}
			for range crowdSize / 2 {
				at, _ := k.receive()
				named[at] = true
			}
			_ = k.conn.Close()
			right = right && sameAddrs(slices.Collect(maps.Keys(named)), slices.Concat(nodes...))
		}
		return right
	})
}
