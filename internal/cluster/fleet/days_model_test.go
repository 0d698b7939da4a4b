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
)

// This file draws and plays days on which ordinary events overlap. Its times are in seconds from the day's start.

const dayLength = 420

// period is a part of a day.
type period struct{ from, to int }

func (p period) contains(second int) bool { return p.from <= second && second < p.to }

// mishap is a node's ailment for a while.
type mishap struct {
	period
	node netip.Addr
	ailment
}

// rush replaces the usual load near a site for a while.
type rush struct {
	period
	site int
	load float64
}

// day is a cluster, and what happens to it. Where mishaps or rushes overlap, the last one counts.
type day struct {
	loadSetting
	events  []string
	mishaps []mishap
	rushes  []rush
}

func newDay(load float64, sites ...int) *day {
	return &day{loadSetting: loadSetting{servers: 3, sites: sites, workers: 10, queue: 5 * time.Second, load: load, policy: nearestSite, names: 1}}
}

func (d *day) String() string {
	return fmt.Sprintf("%v nodes at %.0f %%: %s", d.sites, 100*d.load, strings.Join(d.events, "; "))
}

func (d *day) afflict(when period, with ailment, nodes ...netip.Addr) *day {
	for _, node := range nodes {
		d.mishaps = append(d.mishaps, mishap{when, node, with})
	}
	return d
}

// deploy gives each node in turn a defect for eight seconds.
func (d *day) deploy(from, gap int, with defect) *day {
	for i, node := range d.addresses() {
		d.afflict(period{from + i*gap, from + i*gap + 8}, ailment{defect: with}, node)
	}
	return d
}

// occasion is what chance decides about an event.
type occasion struct {
	period
	node     netip.Addr
	site     []netip.Addr // the nodes at its site, unless that is the only site
	severity float64      // from 0 to 1
}

// dayEvents is ordered so that an event overrides those before it.
var dayEvents = []struct {
	name string
	add  func(*day, occasion)
}{
	{"a peak", func(d *day, o occasion) {
		for site := range d.sites {
			d.rushes = append(d.rushes, rush{period{o.from, min(o.to, o.from+120)}, site, 0.9 + 0.4*o.severity})
		}
	}},
	{"a local peak", func(d *day, o occasion) {
		d.rushes = append(d.rushes, rush{o.period, siteOf(o.node), 1.1 + 0.4*o.severity})
	}},
	{"a backup", func(d *day, o occasion) {
		d.afflict(o.period, ailment{defect: sluggish, slowdown: 3 + 7*o.severity}, o.node)
	}},
	{"a site's database is slow", func(d *day, o occasion) { d.afflict(o.period, ailment{defect: slow}, o.site...) }},
	{"a node half fails", func(d *day, o occasion) {
		d.afflict(o.period, ailment{defect: failing, spared: 0.8 - o.severity/2}, o.node)
	}},
	{"a rate limit", func(d *day, o occasion) {
		d.afflict(o.period, ailment{defect: limiting, spared: 0.5 - o.severity/2}, o.node)
	}},
	{"the shared database is slow", func(d *day, o occasion) {
		d.afflict(period{o.from, o.from + 20}, ailment{defect: slow}, d.addresses()...)
	}},
	{"an application crashes", func(d *day, o occasion) { d.afflict(o.period, ailment{defect: failing}, o.node) }},
	{"an application keeps crashing", func(d *day, o occasion) {
		for at := o.from; at < o.to; at += 40 {
			d.afflict(period{at, at + 20}, ailment{defect: failing}, o.node)
		}
	}},
	{"a quick deploy", func(d *day, o occasion) { d.deploy(o.from, int(15*o.severity), failing) }},
	{"a rolling deploy", func(d *day, o occasion) { d.deploy(o.from, 15+int(25*o.severity), failing) }},
	{"a rolling restart", func(d *day, o occasion) { d.deploy(o.from, 15+int(25*o.severity), stopped) }},
	{"a node dies", func(d *day, o occasion) { d.afflict(o.period, ailment{defect: stopped}, o.node) }},
	{"a site is lost", func(d *day, o occasion) { d.afflict(period{o.from, dayLength}, ailment{defect: unplugged}, o.site...) }},
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// drawDay returns a day with one to three events. Every second one has the commonest cluster: a node at each of two sites.
func drawDay(seed uint64) *day {
	r := rand.New(rand.NewPCG(seed, 4))
	d := newDay(0.15+0.6*r.Float64(), 1, 1)
	if seed%2 == 1 {
		d.sites = oneOf(r, []int{2, 2}, []int{2, 2}, []int{1, 1, 1}, []int{2, 1}, []int{3})
	}
	d.servers = oneOf(r, 1, 2, 3, 3)
	d.secondWorkers = oneOf(r, d.workers, d.workers, d.workers/2)
	d.queue = oneOf(r, d.queue, d.queue, time.Second/2)
	if asInGuide := r.IntN(3) == 0; asInGuide {
		d.names = 2
		d.dualStack = true
	}
	chosen := r.Perm(len(dayEvents))[:1+r.IntN(3)]
	slices.Sort(chosen)
	for _, i := range chosen {
		o := occasion{node: oneOf(r, d.addresses()...), severity: r.Float64()}
		o.from = r.IntN(150)
		o.to = o.from + oneOf(r, 20, 120, 300, dayLength)
		o.site = slices.DeleteFunc(d.addresses(), func(a netip.Addr) bool { return siteOf(a) != siteOf(o.node) })
		if len(d.sites) == 1 {
			o.site = []netip.Addr{o.node}
		}
		dayEvents[i].add(d, o)
		d.events = append(d.events, dayEvents[i].name)
	}
	return d
}

// outcome is the percentages of a day's requests that failed, and that went to a distant site.
type outcome struct{ failed, distant float64 }

func (v visits) outcomeSince(before visits) outcome {
	return outcome{100 - v.percentSince(before), 100 * float64(v.distant-before.distant) / float64(v.sent-before.sent)}
}

// play returns what the day's visitors get with steering, and with plain DNS.
func (d *day) play(t *testing.T, seed uint64) (steered, plain outcome) {
	synctest.Test(t, func(t *testing.T) {
		x := startLoadRun(t, &d.loadSetting, seed)
		steeredBefore, plainBefore := x.steered.countVisits(), x.plain.countVisits()
		for second := range dayLength {
			d.playSecond(x, second)
		}
		steered = x.steered.countVisits().outcomeSince(steeredBefore)
		plain = x.plain.countVisits().outcomeSince(plainBefore)
	})
	return steered, plain
}

func (d *day) playSecond(x *loadRun, second int) {
	for _, node := range d.addresses() {
		var is ailment
		for _, m := range d.mishaps {
			if m.node == node && m.contains(second) {
				is = m.ailment
			}
		}
		x.setAilment(node, is)
	}
	for site := range d.sites {
		load := d.load
		for _, r := range d.rushes {
			if r.site == site && r.contains(second) {
				load = r.load
			}
		}
		x.setLoad(site, load)
	}
	x.runCaches(time.Second)
}
