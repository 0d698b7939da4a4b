package metrics

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/status/admin"
	"geodns/internal/status/overview"
	"geodns/internal/steer"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

func (c *collector) probes(s sink) {
	n, stats := c.Monitor.Counts(), c.Monitor.Stats()
	for state, n := range map[string]int{
		"up": n.Up, "down": n.Down, "ineligible": n.Ineligible, "unknown": n.Unknown, "joining": n.Joining, "refused": n.Refused,
	} {
		s.gauge(targetsDesc, float64(n), state)
	}
	s.counters(turnsDesc, counts{"up": stats.Up, "down": stats.Down, "unknown": stats.Unknown})
	s.gauge(dampedDesc, float64(n.Damped))
	s.gauge(flakyDesc, float64(n.Flaky))
	s.gauge(inFlightDesc, float64(stats.InFlight))
	s.counter(publicationsDesc, stats.Publications)
	for _, t := range stats.Types {
		for result, n := range (counts{"ok": t.OK, "failed": t.Failed, "local": t.Local}) {
			s.counter(probesDesc, n, t.Type, result)
		}
		s.histogram(probeSecondsDesc, monitor.DurationBounds(), t.Durations, t.Sum, t.Type)
	}
	i := cmp.Or(c.Readiness.Isolation(), &control.Isolation{})
	if len(i.Anchors) > 0 {
		s.gauges(anchorsDesc, counts{"answering": uint64(i.Answering()), "failing": uint64(len(i.Anchors) - i.Answering())})
	}
	s.gauge(isolatedDesc, boolValue(i.Isolated))
	s.gauge(heldDesc, float64(i.Held))
	if n.Targets-n.Refused-n.FurtherNames <= MaxTargets {
		c.targets(s)
	}
}

func (c *collector) targets(s sink) {
	targets, _ := c.Monitor.Targets(0)
	// Deduplicate: a check has a target for each name that it sends, the old and new versions of an edited
	// check briefly coexist, and a duplicate series would fail the scrape. Unhealthy targets sort first, so they take precedence.
	listed := map[[3]string]bool{}
	for i := range targets {
		t := admin.TargetOf(&targets[i])
		labels := [3]string{t.Address, t.Check, t.Zone}
		if t.Refused != "" || listed[labels] {
			continue
		}
		listed[labels] = true
		up, known := map[string]float64{"up": 1, "ineligible": 1, "down": 0}[t.Verdict]
		if !known {
			up = math.NaN()
		}
		s.gauge(targetUpDesc, up, labels[:]...)
		s.gauge(targetSecondsDesc, t.Seconds, labels[:]...)
		s.gauge(targetAtDesc, unix(t.At), labels[:]...)
	}
}

func (c *collector) steering(s sink) {
	snap := c.Snapshot.Load()
	c.totals.collect(s, snap, c.Surveyor.EmptyNames(snap))
	drains := c.Conditions.LocalDrains()
	now, all := time.Now(), len(drains)
	active := len(slices.DeleteFunc(slices.Clone(drains), func(d health.Drain) bool { return !d.Active(now) }))
	s.gauges(drainsDesc, counts{"active": uint64(active), "scheduled": uint64(all - active)})
	drill, on := c.Drills.Now()
	s.gauge(drillDesc, boolValue(on && !drill.Over))
	s.gauge(unsteeredDesc, float64(len(c.Surveyor.Unsteered())))
	s.gauge(rampsDesc, float64(len(c.Conditions.Ramping())))
	if loads := c.Conditions.Loads(); len(loads) <= MaxTargets {
		for _, l := range loads {
			labels := []string{admin.KindOf(l.Node), l.Name, l.Zone}
			s.gauge(rateDesc, l.Rate, labels...)
			if l.Capacity > 0 {
				s.gauge(capacityDesc, float64(l.Capacity), labels...)
			}
			if l.FleetCapacity > 0 {
				s.gauge(fleetRateDesc, l.FleetRate, labels...)
				s.gauge(fleetCapacityDesc, float64(l.FleetCapacity), labels...)
			}
			s.gauge(spillDesc, l.Spill, labels...)
		}
	}
}

// maxCounted is the policy count above which the steered-name metrics are omitted, because every
// health change requires a full recount.
const maxCounted = 20_000

// totals computes the metrics that cover all zones. It caches subtotals between scrapes.
type totals struct {
	mu       sync.Mutex
	policies snapshot.Summaries[policyCounts]
	names    snapshot.Summaries[nameCounts]
	verdicts *health.Verdicts // cache key for names
}

// collect emits the metrics for failovers, writers and steered names.
func (t *totals) collect(s sink, snap *snapshot.Snapshot, empty []overview.EmptyName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var sum policyCounts
	for c := range t.policies.Each(snap.Zones, (*policyCounts).add) {
		sum.all += c.all
		sum.first += c.first
		sum.other += c.other
		sum.held += c.held
		sum.alarming = append(sum.alarming, c.alarming...)
		if len(sum.single) <= MaxWriters {
			sum.single = append(sum.single, c.single...)
		}
	}
	for _, x := range sum.writers() {
		s.gauge(writersDesc, float64(x.N), x.Zone, x.Name, x.Type)
	}
	s.gauges(failoversDesc, counts{"first": sum.first, "other": sum.other, "held": sum.held})
	if sum.all <= maxCounted {
		s.gauges(namesDesc, t.countNames(snap, empty))
	} else if len(empty) > 0 { // these need no recount
		s.gauges(namesDesc, counts{"nothing-live": uint64(len(empty))})
	}
}

func (t *totals) countNames(snap *snapshot.Snapshot, empty []overview.EmptyName) counts {
	if t.verdicts != snap.Verdicts {
		t.verdicts, t.names = snap.Verdicts, snapshot.Summaries[nameCounts]{}
	}
	var sum nameCounts
	chooser := steer.NewChooser()
	for c := range t.names.Each(snap.Zones, func(c *nameCounts, s *snapshot.Served) { c.add(s, snap.Verdicts, chooser) }) {
		sum = nameCounts{sum.whole + c.whole, sum.reduced + c.reduced, sum.none + c.none}
	}
	for _, n := range empty {
		var counted nameCounts // a pool keeps its rule, which is in the sum already
		if p, rules := snap.Rules(n.Pool); rules != nil {
			counted.addRule(p, rules[0], snap.Verdicts, chooser)
		}
		sum = nameCounts{sum.whole - counted.whole, sum.reduced - counted.reduced, sum.none - counted.none + 1}
	}
	return counts{"whole": sum.whole, "reduced": sum.reduced, "nothing-live": sum.none}
}

// writers counts the writable nodes of a failover.
type writers struct {
	Zone, Name, Type string
	N                int
}

// policyCounts holds the number of policies, and the number of failovers by active step.
type policyCounts struct {
	all, first, other, held uint64
	// single lists the role-based failovers with exactly one writer. alarming lists those with none
	// or several.
	single, alarming []writers
}

// writers returns the failovers that get a series.
func (c *policyCounts) writers() []writers {
	if len(c.alarming)+len(c.single) <= MaxWriters {
		return slices.Concat(c.alarming, c.single)
	}
	return c.alarming[:min(len(c.alarming), MaxWriters)]
}

func (c *policyCounts) add(s *snapshot.Served) {
	if s.Steering == nil {
		return
	}
	for _, r := range s.Steering.Rules() {
		c.all++
		side := s.Steering.ActiveStep(r)
		switch {
		case side == steer.FailoverState{}:
		case side.Held:
			c.held++
		case side.First:
			c.first++
		default:
			c.other++
		}
		if !side.Role {
			continue
		}
		w := writers{Zone: wire.NameString(s.Apex()), Name: wire.NameString(slices.Concat(r.Owner, s.Apex())), Type: r.Types().String()}
		if side.Writers != "" {
			w.N = 1 + strings.Count(side.Writers, ",")
		}
		if w.N == 1 {
			c.single = append(c.single, w)
		} else {
			c.alarming = append(c.alarming, w)
		}
	}
}

// nameCounts counts the steered RRsets with all, some or none of their records live.
type nameCounts struct{ whole, reduced, none uint64 }

func (c *nameCounts) add(s *snapshot.Served, v *health.Verdicts, chooser *steer.Chooser) {
	if s.Steering == nil {
		return
	}
	for _, r := range s.Steering.Rules() {
		c.addRule(s.Steering, r, v, chooser)
	}
}

func (c *nameCounts) addRule(p *steer.LiveProgram, r *steer.Rule, v *health.Verdicts, chooser *steer.Chooser) {
	for _, x := range report.CensusOf(p, r, v, chooser) {
		// Alert rules that predate geodns_incidents have no other sign of this outage.
		allAreBusy := x.Spread && x.Up == 0
		switch {
		case x.Whole():
			c.whole++
		case x.Dead(), allAreBusy:
			c.none++
		default:
			c.reduced++
		}
	}
}
