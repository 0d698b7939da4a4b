package steer_test

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// dualNodes returns four nodes with an address of each family. The AAAA records are in reverse order.
func dualNodes() string {
	var b strings.Builder
	for i := 1; i <= 4; i++ {
		fmt.Fprintf(&b, "www A 192.0.2.%d\nwww AAAA 2001:db8::%d\n", i, 5-i)
		fmt.Fprintf(&b, "n%d._node TXT \"v=node2; addr=192.0.2.%[1]d; addr=2001:db8::%[1]d\"\n", i)
	}
	return b.String()
}

// A sticky client gets the same node in both families, and the IPv4 address that it gets without _node records.
func TestStickyNodeInBothFamilies(t *testing.T) {
	const policy = "www._steer TXT \"v=steer2; pick=sticky; answers=1; check=none%s\"\n"
	alone := serve(t, top+pool("www", 4)+fmt.Sprintf(policy, ""), noWorld(t))
	for _, policies := range []string{fmt.Sprintf(policy, ""), fmt.Sprintf(policy, "; type=A") + fmt.Sprintf(policy, "; type=AAAA")} {
		tied := serve(t, top+dualNodes()+policies, noWorld(t))
		for n := range 200 {
			client := netip.AddrFrom4([4]byte{10, 0, byte(n), 1})
			get := func(c *cluster, f steer.Family) netip.Addr {
				c.ask(client, 0)
				return picked(c.addrs(t, "www", f), c.chooser.Address(&c.moment, c.rule(t, "www", typeOf(f)), f, nil))[0]
			}
			four, six := get(tied, steer.V4), get(tied, steer.V6)
			if want := get(alone, steer.V4); four != want || six.As16()[15] != want.As4()[3] {
				t.Fatalf("%s got %s and %s, want both addresses of the node %s\n%s", client, four, six, want, policies)
			}
		}
	}
}

// Shares gives what clients get behind a resolver that shuffles: an equal part of each answer.
func TestSharesAreThoseOfShuffledAnswers(t *testing.T) {
	const clients = 40_000
	for _, tags := range []string{"", "; answers=5", "; answers=2", "; answers=3", "; answers=3; weight=0@192.0.2.4"} {
		text := top + pool("www", 5) + `www._steer TXT "v=steer2; check=none; pick=weighted; weight=50@192.0.2.1; weight=9@192.0.2.2` + tags + `"`
		c := serve(t, text, noWorld(t))
		r := c.rule(t, "www", wire.TypeA)
		got := make([]float64, 5)
		for n := range clients {
			answer := c.answerOf(r, n)
			for _, i := range answer {
				got[i] += 1 / float64(clients*len(answer))
			}
		}
		want := c.moment.Shares(r, steer.V4, []uint16{0, 1, 2, 3, 4})
		if !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) < 0.01 }) {
			t.Errorf("with %q, clients got the shares %.3f, want %.3f", tags, got, want)
		}
	}
}

// What a zone says of IPv6, or leaves unsaid, moves no IPv4 client.
func TestIPv4ClientsStay(t *testing.T) {
	const zone = `lon._site TXT "v=site1; net=192.0.2.0/30"
nyc._site TXT "v=site1; net=192.0.2.4/30"
www A 192.0.2.1
www A 192.0.2.2
www A 192.0.2.5
www A 192.0.2.6
www._steer TXT "v=steer2; %s; check=none"
`
	const dual = "www AAAA 2001:db8::1\nn1._node TXT \"v=node2; addr=192.0.2.1; addr=2001:db8::1\"\n"
	for plain, more := range map[string]string{
		"floor=2": "",
		"policy=failover; order=lon,nyc; floor=2": "",
		"pick=weighted; answers=1":                "; weight=0@2001:db8::1",
	} {
		without := serve(t, top+fmt.Sprintf(zone, plain), noWorld(t))
		with := serve(t, top+fmt.Sprintf(zone, plain+more)+dual, noWorld(t))
		for n := range 40 {
			answer := func(c *cluster) []netip.Addr {
				c.ask(netip.MustParseAddr("10.0.0.1"), uint64(n)*0x9e3779b97f4a7c15)
				list := picked(c.addrs(t, "www", steer.V4), c.chooser.Address(&c.moment, c.rule(t, "www", wire.TypeA), steer.V4, nil))
				return slices.SortedFunc(slices.Values(list), netip.Addr.Compare)
			}
			if got, want := answer(with), answer(without); !slices.Equal(got, want) {
				t.Errorf("with %s%s, query %d got the A records %v, want %v as without IPv6", plain, more, n, got, want)
				break
			}
		}
	}
}

// A short MX answer gets one more host for senders without IPv6, and not all.
func TestShortMXAnswerWithIPv6OnlyHost(t *testing.T) {
	c := serve(t, top+`www MX 10 a
www MX 10 b
www MX 10 six
a A 192.0.2.1
b A 192.0.2.2
six AAAA 2001:db8::1
www._steer TXT "v=steer2; type=MX; answers=1; check=none"
`, noWorld(t))
	for n := range 40 {
		c.ask(netip.MustParseAddr("10.0.0.1"), uint64(n)*0x9e3779b97f4a7c15)
		if got := c.chooser.FilterHosts(&c.moment, c.rule(t, "www", wire.TypeMX), nil).Pick; len(got) > 2 {
			t.Fatalf("query %d got the records %v, want at most two", n, got)
		}
	}
}

// Regression: the extra host could be a dead one, although an IPv4 host that still works in part was available.
func TestShortMXAnswerAddsBestIPv4Host(t *testing.T) {
	c := serve(t, top+`www MX 10 dead
www MX 10 half
www MX 10 six
dead A 192.0.2.1
half A 192.0.2.2
six AAAA 2001:db8::1
smtp._check TXT "v=check2; type=smtp"
www._steer TXT "v=steer2; type=MX; check=smtp; answers=1"
`, noWorld(t))
	const dead = 0
	c.judge(func(netip.Addr, string) health.State { return health.Down })
	c.reach(func(a netip.Addr, _ string) bool { return a.String() != "192.0.2.1" })
	for n := range 40 {
		c.ask(netip.MustParseAddr("10.0.0.1"), uint64(n)*0x9e3779b97f4a7c15)
		if got := c.chooser.FilterHosts(&c.moment, c.rule(t, "www", wire.TypeMX), nil).Pick; slices.Contains(got, dead) {
			t.Fatalf("query %d got the records %v, want them without the dead host, record %d", n, got, dead)
		}
	}
}

// Regression: a dead host that was kept for senders without IPv6 could take the only place in a short answer.
func TestShortMXAnswerKeepsLiveHost(t *testing.T) {
	c := serve(t, top+`www MX 10 dead
www MX 10 six
dead A 192.0.2.1
six AAAA 2001:db8::1
smtp._check TXT "v=check2; type=smtp"
www._steer TXT "v=steer2; type=MX; check=smtp; answers=1"
`, noWorld(t))
	const six = 1
	c.down("192.0.2.1")
	for n := range 40 {
		c.ask(netip.MustParseAddr("10.0.0.1"), uint64(n)*0x9e3779b97f4a7c15)
		if got := c.chooser.FilterHosts(&c.moment, c.rule(t, "www", wire.TypeMX), nil).Pick; !slices.Contains(got, six) {
			t.Fatalf("query %d got the records %v, want them to include the live host, record %d", n, got, six)
		}
	}
}

// When all steps lose one family at once, their verdicts change one by one. The good probes of the other family
// must not pass for proof that the standby is better.
func TestLossOfFamilyEverywhereMovesNoFailover(t *testing.T) {
	for name, s := range map[string]scene{
		"hosts":             {kind: cname, steps: byNode, manual: true},
		"sites":             {steps: bySite, manual: true},
		"sites below floor": {steps: bySite, manual: true, floor: 2},
		"pairs":             {steps: byPair, manual: true},
		"timed":             {kind: cname, steps: byNode, more: "failback=10m"},
	} {
		for lost := range steer.Family(2) {
			s.machines = []machine{{number: 0, site: 0, is: [2]condition{up, up}}, {number: 1, site: 1, is: [2]condition{up, up}}}
			v := newView(t, &s, noWorld(t))
			v.apply()
			first := v.states[0].Serves().Step
			at := v.now.Add(time.Minute)
			failing := map[uint32]bool{}
			for local, target := range v.program.Targets {
				failing[v.moment.Slots[local]] = steer.FamilyOfAddr(target.Addr) == lost
			}
			v.moment.Probes = &steer.ProbeResults{Last: func(slot uint32) (time.Time, health.Outcome) {
				if failing[slot] {
					return at, health.Failed
				}
				return at, health.Passed
			}}
			v.down(s.machines[0].addr(lost).String())
			state, _, _ := v.program.Rule(0).Next(&v.moment, v.states[0], at)
			if got := state.Serves().Step; got != first {
				t.Errorf("%s: after all %s records failed, the active step is %s, want %s", name, wire.TypeString(typeOf(lost)), got, first)
			}
		}
	}
}

// Regression: a drained machine got the clients that prefer IPv6, although another one served them over IPv4.
func TestDrainedMachineDoesNotReplaceLastResort(t *testing.T) {
	for _, empty := range []string{lastResorts, "192.0.2.99"} {
		v := newView(t, &scene{empty: empty, machines: []machine{
			{number: 0, declared: true, drained: true, is: [2]condition{up, up}}, {number: 1, is: [2]condition{up, absent}},
		}}, noWorld(t))
		v.apply()
		v.query(1)
		if len(v.answered(onlyIPv6)) > 0 || v.lastResort[onlyIPv6] {
			t.Errorf("want an empty AAAA answer, got:\n%s", v)
		}
	}
}

// A name server without IPv6 counts those addresses as live. That must not keep the last resort from IPv4 clients.
func TestFailoverHasLastResortForIPv4(t *testing.T) {
	for _, manual := range []bool{false, true} {
		v := newView(t, &scene{steps: bySite, manual: manual, empty: lastResorts, machines: []machine{
			{number: 0, site: 0, is: [2]condition{down, up}}, {number: 1, site: 1, is: [2]condition{down, up}},
		}}, noWorld(t))
		v.apply()
		v.query(1)
		if !v.lastResort[onlyIPv4] {
			t.Errorf("want the last resort for IPv4, got:\n%s", v)
		}
	}
}

// A database that takes writes over one family is a writer.
func TestHostIsWriterInOneFamily(t *testing.T) {
	c := serve(t, top+`db CNAME a
a A 192.0.2.1
a AAAA 2001:db8::1
b A 192.0.2.2
b AAAA 2001:db8::2
lon._site TXT "v=site1; net=192.0.2.1/32"
nyc._site TXT "v=site1; net=192.0.2.2/32"
sql._check TXT "v=check2; type=mysql; use=db; role=writable"
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; cname=lon:a; cname=nyc:b; check=sql"
`, noWorld(t))
	for want, down := range map[string][]string{"lon": {"2001:db8::1", "192.0.2.2", "2001:db8::2"}, "lon,nyc": {"2001:db8::2"}} {
		c.down(down...)
		states, _ := c.follow(c.program.Inherit(nil), time.Unix(1_800_000_000, 0))
		if got := states[0].Serves().Writers; got != want {
			t.Errorf("with %v down, the writers are %q, want %q", down, got, want)
		}
	}
}

// In an outage of all steps, the verdicts on their addresses change one by one. No family may move meanwhile.
func TestFamiliesSplitOnlyAfterVerdictsSettle(t *testing.T) {
	v := newView(t, &scene{steps: bySite, machines: []machine{
		{number: 0, site: 0, is: [2]condition{up, up}}, {number: 1, site: 1, is: [2]condition{up, up}},
	}}, noWorld(t))
	v.apply()
	v.moment.Probes = &steer.ProbeResults{Last: func(uint32) (time.Time, health.Outcome) { return v.now, health.Passed }}
	v.down(v.machines[0].addr(steer.V4).String(), v.machines[1].addr(steer.V6).String())
	state := v.states[0]
	for _, want := range []string{"m0", "m1"} {
		var now *steer.QueryState
		at := v.now
		state, now, v.now = v.program.Rule(0).Next(&v.moment, state, at)
		v.choose([]*steer.QueryState{now})
		v.query(1)
		if got := v.answered(onlyIPv4)[0].name(); got != want {
			t.Errorf("at %s, A queries get %s, want %s", at.Format(time.TimeOnly), got, want)
		}
	}
}

// Regression: a new IPv6 balancer with only one of its servers confirmed sent the clients that prefer IPv6 to the standby.
func TestNewIPv6NodeKeepsClientsAtActiveStep(t *testing.T) {
	const zone = `www A 192.0.2.1
www AAAA 2001:db8::1
www A 192.0.2.2
new._node TXT "v=node2; addr=2001:db8::1; probe=172.16.0.1; probe=172.16.0.2; need=2"
web._check TXT "v=check2; type=tcp; port=80"
www._steer TXT "v=steer2; policy=failover; order=192.0.2.1+new,standby; check=web; empty=%s"
`
	const (
		ipv4Standby = `standby._node TXT "v=node2; addr=192.0.2.2"`
		dualStandby = "www AAAA 2001:db8::2\n" + `standby._node TXT "v=node2; addr=192.0.2.2; addr=2001:db8::2"`
	)
	for _, tt := range []struct{ standby, empty, want string }{
		{ipv4Standby, "hold", "as-if-live [2001:db8::1]"},
		{dualStandby, "hold", "as-if-live [2001:db8::1]"},
		{dualStandby, "none", "other-family []"},
	} {
		c := serve(t, top+fmt.Sprintf(zone, tt.empty)+tt.standby, noWorld(t))
		// The first server's verdict must not change the answer, because the node needs both.
		for _, first := range []health.State{health.Joining, health.Up} {
			verdicts := map[string]health.State{"172.16.0.1": first, "172.16.0.2": health.Joining}
			c.judge(func(a netip.Addr, _ string) health.State { return cmp.Or(verdicts[a.String()], health.Up) })
			c.ask(netip.Addr{}, 0)
			res := c.chooser.Address(&c.moment, c.rule(t, "www", wire.TypeAAAA), steer.V6, nil)
			if got := fmt.Sprint(res.Stage, picked(c.addrs(t, "www", steer.V6), res)); got != tt.want {
				t.Errorf("with empty=%s and the first server %s, AAAA queries got %s, want %s\n%s", tt.empty, first, got, tt.want, tt.standby)
			}
		}
	}
}
