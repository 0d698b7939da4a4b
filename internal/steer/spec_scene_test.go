package steer_test

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// A client is known by the address families that it has.
type client uint8

const (
	onlyIPv4 client = 1 << steer.V4
	onlyIPv6 client = 1 << steer.V6
	both            = onlyIPv4 | onlyIPv6
)

var clients = []client{onlyIPv4, onlyIPv6, both}

func (c client) String() string {
	return [...]string{onlyIPv4: "a client without IPv6", onlyIPv6: "a client without IPv4", both: "a client with both families"}[c]
}

// firstClient names the first kind of client that is failed, or returns "".
func firstClient(failed func(client) bool) string {
	if i := slices.IndexFunc(clients, failed); i >= 0 {
		return clients[i].String()
	}
	return ""
}

// condition is what an address offers a client, from worst to best.
type condition uint8

const (
	absent condition = iota
	drained
	down
	reached // down by the vote, although some name server reaches it
	flaky
	up
)

func (c condition) String() string {
	return [...]string{"absent", "drained", "down", "reached", "flaky", "up"}[c]
}

// machine has at most one address of each family.
type machine struct {
	number, site, priority int
	declared               bool // it has a _node record
	is                     [2]condition
	drained                bool
	ailment                ailment
}

func (m machine) name() string { return fmt.Sprintf("m%d", m.number) }

func (m machine) addr(f steer.Family) netip.Addr { return siteAddr(int(f), m.site, m.number+1) }

// families yields the families in which the machine has an address.
func (m machine) families(yield func(steer.Family) bool) {
	for f, is := range m.is {
		if is != absent && !yield(steer.Family(f)) {
			return
		}
	}
}

// client returns the kind of client that the machine is when it forwards mail.
func (m machine) client() (c client) {
	for f := range m.families {
		c |= 1 << f
	}
	return c
}

func (m machine) has(c client) bool { return m.client()&c != 0 }

// offers returns the best that a client gets from the machine.
func (m machine) offers(c client) (most condition) {
	for f, is := range m.is {
		if c&(1<<f) != 0 {
			most = max(most, is)
		}
	}
	if m.drained {
		return min(most, drained)
	}
	return most
}

// atLeast reports whether the machine offers that much in each of its families.
func (m machine) atLeast(least condition) bool {
	return !m.drained && !slices.ContainsFunc(m.is[:], func(is condition) bool { return is != absent && is < least })
}

func (m machine) sound() bool { return m.atLeast(up) }
func (m machine) works() bool { return m.atLeast(flaky) }

// best returns the best that a client gets from any of the machines.
func best(machines []machine, c client) (most condition) {
	for _, m := range machines {
		most = max(most, m.offers(c))
	}
	return most
}

// kind is what a policy steers.
type kind uint8

const (
	addresses kind = iota
	mx
	srv
	cname
)

// The ways to write the steps of a failover.
const (
	bySite    = "site"
	byNode    = "node"
	byAddress = "address"
	byPair    = "pair" // the addresses of a machine, joined by +
)

// scene is a steered name: a policy and its machines. The client is nearest to site 0.
type scene struct {
	kind     kind
	version1 bool // the policy is of version 1
	nearest  bool
	confined bool   // a map keeps the client at site 0
	steps    string // "" unless the policy is a failover
	manual   bool
	floor    int
	empty    string
	delivers bool // backup=delivers
	answers  int
	more     string // tags that the rules need not know
	machines []machine
}

const lastResorts = "192.0.2.99,2001:db8:ffff::99"

var (
	sceneClient = netip.MustParseAddr("198.51.100.7")
	sceneWorld  = "prefix,country,subdivision,lat,lon,asn,continent\n198.51.100.0/24,GH,,0,0,,AF\n"
)

// forwards reports whether the backups forward mail, which is the default.
func (s *scene) forwards() bool {
	return s.kind == mx && !s.delivers && !(s.version1 && s.empty == "none")
}

func (s *scene) sites() (sites []int) {
	for _, m := range s.machines {
		sites = append(sites, m.site)
	}
	slices.Sort(sites)
	return slices.Compact(sites)
}

// stepOf returns the place of a machine's step in order=.
func (s *scene) stepOf(m machine) int {
	if s.steps == bySite {
		return slices.Index(s.sites(), m.site)
	}
	return m.number
}

func (s *scene) order() (steps []string) {
	for _, m := range s.machines {
		var addrs []string
		for f := range m.families {
			addrs = append(addrs, m.addr(f).String())
		}
		switch {
		case s.steps == byAddress:
			steps = append(steps, addrs...)
		case s.steps == byPair:
			steps = append(steps, strings.Join(addrs, "+"))
		case s.steps == byNode && s.kind == cname:
			steps = append(steps, "p"+m.name())
		case s.steps == byNode:
			steps = append(steps, m.name())
		default:
			steps = append(steps, siteLabel(m.site))
		}
	}
	if s.steps == bySite {
		slices.Sort(steps)
	}
	return slices.Compact(steps)
}

func (s *scene) policy() string {
	tags := []string{"v=steer2", "check=c"}
	if s.version1 {
		tags[0] = "v=steer1"
	}
	add := func(wanted bool, tag string) {
		if wanted {
			tags = append(tags, tag)
		}
	}
	add(s.kind == mx, "type=MX")
	add(s.kind == srv, "type=SRV")
	add(s.nearest, "policy=nearest")
	add(s.confined, "map=m")
	add(s.steps != "", "policy=failover; order="+strings.Join(s.order(), ","))
	add(s.manual, "failback=manual")
	add(s.floor > 0, fmt.Sprint("floor=", s.floor))
	add(s.empty != "", "empty="+s.empty)
	add(s.delivers, "backup=delivers")
	add(s.answers > 0, fmt.Sprint("answers=", s.answers))
	add(s.more != "", s.more)
	var pool []string
	for _, m := range s.machines {
		pool = append(pool, "p"+m.name())
	}
	add(s.kind == cname, "pool="+strings.Join(pool, ","))
	return strings.Join(tags, "; ")
}

func (s *scene) text() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%swww._steer TXT %s\nc._check TXT \"v=check2; type=tcp; port=80; flaky=out\"\n", top, txt(s.policy()))
	for _, site := range s.sites() {
		four, six := netip.PrefixFrom(siteAddr(0, site, 0), 16), netip.PrefixFrom(siteAddr(1, site, 0), 48)
		fmt.Fprintf(&b, "%s._site TXT \"v=site1; net=%s; net=%s; at=0,%d\"\n", siteLabel(site), four.Masked(), six.Masked(), 10*site)
	}
	if s.confined {
		b.WriteString("m._map TXT \"v=map1; country=GH; order=s0; only=yes\"\n")
	}
	if s.kind == cname {
		b.WriteString("www CNAME m0\n")
	}
	for _, m := range s.machines {
		owner := m.name()
		switch s.kind {
		case addresses:
			owner = "www"
		case mx:
			fmt.Fprintf(&b, "www MX %d %s\n", m.priority, owner)
		case srv:
			fmt.Fprintf(&b, "www SRV %d 1 80 %s\n", m.priority, owner)
		case cname:
			fmt.Fprintf(&b, "p%s._node TXT \"v=node2; target=%[1]s; site=%s\"\n", owner, siteLabel(m.site))
		}
		node := "v=node2"
		for f := range m.families {
			fmt.Fprintf(&b, "%s %s %s\n", owner, wire.TypeString(typeOf(f)), m.addr(f))
			node += "; addr=" + m.addr(f).String()
		}
		if m.declared {
			fmt.Fprintf(&b, "%s._node TXT %q\n", m.name(), node)
		}
	}
	return b.String()
}

// view is what the clients of a scene get at one moment.
type view struct {
	*scene
	*cluster
	states []*steer.RuleState
	now    time.Time
	// gets holds the machines in the answer for each kind of client.
	gets       [both + 1][]machine
	lastResort [both + 1]bool
	// These were the active step and the client's machine while all were up.
	lasted        time.Duration // how long the machines have been as they are
	stepBefore    string
	machineBefore int
}

func newView(t fataler, s *scene, k *steer.Rankings) *view {
	v := &view{scene: s, cluster: serve(t, s.text(), k), now: time.Unix(1_800_000_000, 0)}
	v.down()
	return v
}

// apply gives the server the machines' conditions and drains, and lets its failovers settle.
func (v *view) apply() { v.applyFor(math.MaxInt64) }

// applyFor is like apply, but follows the rule's timers only for a while.
func (v *view) applyFor(d time.Duration) {
	var table health.Table
	for local, target := range v.program.Targets {
		slot := v.moment.Slots[local]
		m := v.machines[target.Addr.As16()[15]-1]
		is := m.is[steer.FamilyOfAddr(target.Addr)]
		state := health.Down
		if is >= flaky {
			state = health.Up
		}
		table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
		table.SetMark(health.Flaky, slot, is == flaky)
		table.SetMark(health.Reached, slot, is == reached)
		for _, mark := range marksOf[m.ailment] {
			table.SetMark(mark, slot, true)
		}
	}
	v.moment.Verdicts = table.Verdicts()

	// An operator drains a machine by its first address, if a _node record or a host's name says which the other one is.
	var drains health.Drains
	for _, m := range v.machines {
		for f := range m.families {
			if m.drained {
				drains = append(drains, health.Drain{Name: m.addr(f).String()})
			}
			if m.declared || v.kind != addresses {
				break
			}
		}
	}
	v.moment.Drained, _ = v.program.DrainedBy(steer.IndexDrains(drains, v.now))
	began := v.now.Add(time.Hour)
	for next := began; !next.IsZero() && next.Sub(began) <= d; {
		v.now = next
		v.states, next = v.follow(v.states, v.now)
	}
}

// query fills in what each kind of client gets.
func (v *view) query(draw uint64) {
	r := v.program.Rule(0)
	for c := range v.gets {
		v.gets[c] = v.gets[c][:0]
	}
	v.ask(sceneClient, draw)
	if v.kind != addresses {
		var res steer.Result
		if v.kind == cname {
			_, res = v.chooser.Alias(&v.moment, r, nil)
		} else {
			res = v.chooser.FilterHosts(&v.moment, r, nil)
		}
		for _, i := range res.Pick {
			for _, c := range clients {
				v.gets[c] = append(v.gets[c], v.machines[i])
			}
		}
		return
	}
	for f, c := range []client{onlyIPv4, onlyIPv6} {
		records := slices.DeleteFunc(slices.Clone(v.machines), func(m machine) bool { return !m.has(c) })
		if len(records) == 0 {
			continue
		}
		res := v.chooser.Address(&v.moment, r, steer.Family(f), nil)
		v.lastResort[c] = res.Stage == steer.LastResort
		for i, m := range records {
			if res.Stage < steer.LastResort && (res.Pick == nil || slices.Contains(res.Pick, uint16(i))) {
				v.gets[c] = append(v.gets[c], m)
			}
		}
		v.gets[both] = append(v.gets[both], v.gets[c]...)
	}
}

// answered returns the machines whose addresses or names a client gets.
func (v *view) answered(c client) []machine { return v.gets[c] }

// got returns the best that a client reaches with its answer.
func (v *view) got(c client) condition {
	if c == both {
		return max(v.got(onlyIPv4), v.got(onlyIPv6))
	}
	return best(v.answered(c), c)
}

// allowed returns the machines that the client may use.
func (v *view) allowed() []machine {
	if !v.confined {
		return v.machines
	}
	return slices.DeleteFunc(slices.Clone(v.machines), func(m machine) bool { return m.site != 0 })
}

// families returns the families in which the name has addresses.
func (v *view) families() (all client) {
	for _, m := range v.machines {
		all |= m.client()
	}
	return all
}

// firstHost names the first machine in the answer that is wrong, or returns "".
func (v *view) firstHost(wrong func(machine) bool) string {
	if i := slices.IndexFunc(v.answered(both), wrong); i >= 0 {
		return v.answered(both)[i].name()
	}
	return ""
}

// ordersEachFamily reports whether order= is one order for each family, because no step joins the two.
func (v *view) ordersEachFamily() bool {
	hasBoth := slices.ContainsFunc(v.machines, func(m machine) bool { return m.client() == both })
	return v.kind == addresses && (v.steps == byAddress || (v.steps != bySite && !hasBoth))
}

func (v *view) machinesOf(step int) []machine {
	return slices.DeleteFunc(slices.Clone(v.machines), func(m machine) bool { return v.stepOf(m) != step })
}

// activeStepLacks reports whether the answer has a working failover step that has no address for a client.
func (v *view) activeStepLacks(c client) bool {
	other := both &^ c
	if v.steps == "" || v.ordersEachFamily() || other == 0 || v.got(other) < reached {
		return false
	}
	return best(v.machinesOf(v.stepOf(v.answered(other)[0])), c) == absent
}

// isSound reports whether a failover step has only sound machines, and enough of them.
func (v *view) isSound(step int) bool {
	var count [2]int
	for _, m := range v.machinesOf(step) {
		if !m.sound() {
			return false
		}
		for f := range m.families {
			count[f]++
		}
	}
	return !slices.ContainsFunc(count[:], func(n int) bool { return n > 0 && n < v.floor })
}

func (v *view) someStepIsSound() bool {
	return slices.ContainsFunc(v.machines, func(m machine) bool { return v.isSound(v.stepOf(m)) })
}

// String describes the zone, the machines and the answers, for a failure.
func (v *view) String() string {
	var b strings.Builder
	for _, m := range v.machines {
		fmt.Fprintf(&b, "%s: IPv4 %s, IPv6 %s, drained %t %s\n", m.name(), m.is[steer.V4], m.is[steer.V6], m.drained, m.ailment)
	}
	for _, c := range []client{onlyIPv4, onlyIPv6} {
		fmt.Fprintf(&b, "%s gets:", c)
		for _, m := range v.answered(c) {
			b.WriteString(" " + m.name())
		}
		fmt.Fprintf(&b, " (last resort: %t)\n", v.lastResort[c])
	}
	if v.steps != "" {
		fmt.Fprintf(&b, "failover: %+v\n", v.states[0].Serves())
	}
	return b.String() + strings.TrimPrefix(v.text(), top)
}
