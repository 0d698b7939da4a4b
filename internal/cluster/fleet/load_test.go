package fleet

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/tests/harness/suite"
)

// loadSetting is a cluster whose nodes have a capacity.
type loadSetting struct {
	servers int
	sites   []int // the number of nodes at each
	workers int
	// secondWorkers, unless 0, replaces workers at the second site.
	secondWorkers int
	queue         time.Duration
	load          float64 // the usual demand, as a share of the capacity
	policy        string
	// Each of the names has all nodes. Visitors ask for the first name, over IPv4.
	names     int
	dualStack bool
	records   string // further ones
}

const nearestSite = "policy=nearest; map=near"

// guideSetting returns a small site with the guide's two names and two families.
func guideSetting(servers int) *loadSetting {
	return &loadSetting{servers: servers, sites: []int{1, 1}, workers: 3, queue: 5 * time.Second, policy: nearestSite, names: 2, dualStack: true}
}

func (s *loadSetting) workersAt(site int) int {
	if site == 1 && s.secondWorkers > 0 {
		return s.secondWorkers
	}
	return s.workers
}

func (s *loadSetting) addresses() (list []netip.Addr) {
	for site, nodes := range s.sites {
		for i := range nodes {
			list = append(list, v4At(site, 1+i))
		}
	}
	return list
}

func visitorAt(site, cache int) netip.Addr {
	return netip.AddrFrom4([4]byte{100, byte(site), byte(cache), 0})
}

func (s *loadSetting) zone() string {
	var text strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&text, format+"\n", args...) }
	sites := siteNames[:len(s.sites)]
	for site, name := range sites {
		line(`%s._site TXT "v=site1; net=%s/24; net=%s/120"`, name, v4At(site, 0), v6At(site, 0))
		line(`near._map TXT "v=map1; net=%s/16; order=%s"`, visitorAt(site, 0), strings.Join(slices.Concat(sites[site:], sites[:site]), ","))
	}
	for i, a := range s.addresses() {
		six := v6At(siteOf(a), int(a.As4()[3]))
		line(`web%d._node TXT "v=node2; addr=%s; addr=%s"`, i, a, six)
		for name := range s.names {
			line("n%d A %s", name, a)
			if s.dualStack {
				line("n%d AAAA %s", name, six)
			}
		}
	}
	for name := range s.names {
		line(`n%d._steer TXT "v=steer2; %s; check=http"`, name, s.policy)
	}
	return text.String() + s.records
}

// loadRun sends the same visitors to a steered farm, and to one with plain DNS.
type loadRun struct {
	*loadSetting
	cluster        *cluster
	truth          *truth
	random         *rand.Rand
	steered, plain *farm
	passed         time.Duration
}

func startLoadRun(t *testing.T, s *loadSetting, seed uint64) *loadRun {
	x := &loadRun{loadSetting: s, random: rand.New(rand.NewPCG(seed, 2)), steered: newFarm(s, seed), plain: newFarm(s, seed)}
	x.truth = newTruth(s.servers, false, nil)
	x.truth.farm = x.steered
	x.cluster = startCluster(t, x.truth, s.zone())
	x.pass(cacheTime+time.Duration(x.random.Int64N(int64(rosterGap))), s.load)
	return x
}

// lookUp returns a name's IPv4 addresses for a client.
func (n *nameServer) lookUp(name int, client netip.Addr, draw uint64) (list []netip.Addr) {
	snap := n.keeper.Snapshot()
	program := snap.Zones.Get([]byte(simulatedApex)).Steering
	in := &steer.Inputs{LiveProgram: program, Verdicts: snap.Verdicts, Client: steer.ClientOf(client), Draw: draw}
	label := fmt.Sprint("n", name)
	owner := append([]byte{byte(len(label))}, label...)
	rule := program.Find(program.Zone().Hash(owner), owner, wire.TypeA)
	var trace steer.Trace
	n.chooser.Reset()
	n.chooser.Address(in, rule, steer.V4, &trace)
	for _, i := range trace.Picked {
		list = append(list, in.Member(rule, steer.V4, int(i)).Addr)
	}
	return list
}

const loadTick = 100 * time.Millisecond

// pass lets time go by under a load.
func (x *loadRun) pass(d time.Duration, load float64) {
	for site := range x.sites {
		x.setLoad(site, load)
	}
	x.runCaches(d)
}

// setLoad sets the demand near a site, as a share of the site's capacity.
func (x *loadRun) setLoad(site int, load float64) {
	perSecond := load * float64(x.sites[site]*x.workersAt(site)) / pageTime.Seconds()
	x.steered.setDemand(site, perSecond)
	x.plain.setDemand(site, perSecond)
}

// runCaches lets time go by, while the caches expire in turn.
func (x *loadRun) runCaches(d time.Duration) {
	const gap = cacheTime / cachesPerSite
	for end := x.passed + d; x.passed < end; {
		step := min(gap-x.passed%gap, end-x.passed)
		time.Sleep(step)
		if x.passed += step; x.passed%gap == 0 {
			x.refreshCache(int(x.passed / gap % cachesPerSite))
		}
	}
}

func (x *loadRun) refreshCache(cache int) {
	for site := range x.sites {
		asked := x.cluster.servers[x.random.IntN(x.servers)]
		answer := asked.lookUp(0, visitorAt(site, cache), x.random.Uint64())
		x.steered.change(func() { x.steered.caches[site][cache] = answer })
	}
}

// suffer gives a node a defect for a while.
func (x *loadRun) suffer(a netip.Addr, d defect, lasts time.Duration) {
	x.setDefect(a, d)
	x.pass(lasts, x.load)
	x.setDefect(a, "")
}

func (x *loadRun) setDefect(a netip.Addr, d defect) { x.setAilment(a, ailment{defect: d}) }

func (x *loadRun) setAilment(a netip.Addr, is ailment) {
	for _, f := range []*farm{x.steered, x.plain} {
		f.change(func() { f.servers[a].ailment = is })
	}
}

const (
	eventTime = 2 * time.Minute
	// Visitors are counted from the event's start, and the last afterTime counts again by itself.
	judgedTime = 5 * time.Minute
	afterTime  = 2 * time.Minute
)

var loadEvents = []struct {
	name string
	play func(x *loadRun)
}{
	{"peak", func(x *loadRun) { x.pass(eventTime, 1.05+0.15*x.random.Float64()) }},
	{"death", func(x *loadRun) { x.suffer(v4At(0, 1), stopped, eventTime) }},
	{"restart", func(x *loadRun) { x.suffer(v4At(0, 1), stopped, 10*time.Second) }},
	{"burst", func(x *loadRun) { x.pass(20*time.Second, 1.5) }},
	{"errors", func(x *loadRun) { x.suffer(v4At(0, 1), failing, eventTime) }},
	{"hang", func(x *loadRun) { x.suffer(v4At(0, 1), hung, eventTime) }},
	{"rolling restart", func(x *loadRun) {
		for _, a := range x.addresses() {
			x.suffer(a, stopped, 10*time.Second)
			x.pass(8*time.Second, x.load)
		}
	}},
}

func drawLoadSetting(seed uint64) *loadSetting {
	r := rand.New(rand.NewPCG(seed, 0))
	layouts := [][]int{{3}, {4}, {2, 2}, {2, 2}, {3, 2}, {3, 3}, {2, 2, 2}}
	policies := []string{nearestSite, nearestSite, "policy=all", nearestSite + "; empty=hold", "pick=weighted; answers=3"}
	return &loadSetting{
		servers: 1 + int(seed%3), sites: layouts[r.IntN(len(layouts))], policy: policies[r.IntN(len(policies))],
		workers: 8 + r.IntN(8), queue: []time.Duration{time.Second, 5 * time.Second}[r.IntN(2)], load: 0.5 + 0.3*r.Float64(),
		names: 1 + r.IntN(2), dualStack: r.IntN(2) == 0,
	}
}

// judge plays an event, and returns by how many points steering is behind plain DNS, and its share afterwards.
func (x *loadRun) judge(event func(*loadRun)) (behind, afterwards float64) {
	began := time.Now()
	steered, plain := x.steered.countVisits(), x.plain.countVisits()
	event(x)
	x.pass(judgedTime-afterTime-time.Since(began), x.load)
	over := x.steered.countVisits()
	x.pass(afterTime, x.load)
	all := x.steered.countVisits()
	return x.plain.countVisits().percentSince(plain) - all.percentSince(steered), all.percentSince(over)
}

// Steering must serve about as many visitors as plain DNS, and the trouble must end with its cause. Trouble within one site
// is no cascade, and chance decides whether it spreads, ends or lingers. So the test limits the share of draws that fall behind.
func TestSimulatedLoad(t *testing.T) {
	draws := suite.Count(t, 3*len(loadEvents), 6*len(loadEvents))
	missed := 0
	for seed := range suite.Seeds(t, draws) {
		event := loadEvents[seed%uint64(len(loadEvents))]
		s := drawLoadSetting(seed)
		var behind, afterwards float64
		synctest.Test(t, func(t *testing.T) { behind, afterwards = startLoadRun(t, s, seed).judge(event.play) })
		t.Logf("%.1f points behind, %.1f %% afterwards: seed %d, %s with %+v", behind, afterwards, seed, event.name, *s)
		if behind > 4 || afterwards < 98 {
			missed++
		}
		if behind > 10 || afterwards < 90 { // twice the worst loss of 600 draws
			t.Errorf("seed %d: got %.1f points behind and %.1f %% afterwards, want at most 10 and at least 90", seed, behind, afterwards)
		}
	}
	// One draw in a hundred misses, and a short run can have a few of them by chance.
	if allowed := 2 + draws/40; missed > allowed {
		t.Errorf("%d of %d draws are over 4 points behind plain DNS, or serve under 98 %% afterwards; want at most %d", missed, draws, allowed)
	}
}
