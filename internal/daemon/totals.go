package daemon

import (
	"slices"
	"strings"
	"sync"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/operate/metrics"
	"geodns/internal/operate/overview"
	"geodns/internal/server/control"
	"geodns/internal/steer"
	"geodns/internal/steer/world"
)

// maxCounted is the policy count above which the steered-name metrics are omitted, because every
// health change requires a full recount.
const maxCounted = 20_000

// totals computes the metrics that cover all zones. It caches subtotals between scrapes.
type totals struct {
	mu       sync.Mutex
	policies world.Summaries[policyCounts]
	names    world.Summaries[nameCounts]
	verdicts *health.Verdicts // cache key for names
	records  world.Summaries[int]
	alarms   overview.Alarms
}

// servedRecords counts the records of the served zones, except for the produced catalog.
func (d *instance) servedRecords() (sum int) {
	d.totals.mu.Lock()
	defer d.totals.mu.Unlock()
	add := func(n *int, s *world.Served) {
		if s != nil && s.Zone != nil {
			*n += s.Zone.Records()
		}
	}
	zones, catalog := d.holder.Load().Zones, 0
	for n := range d.totals.records.Each(zones, add) {
		sum += *n
	}
	if name := d.config.Load().Catalog.Produce; name != "" {
		add(&catalog, zones.Get([]byte(apexOf(name))))
	}
	return sum - catalog
}

// fill sets the metrics for failovers, writers and steered names.
func (t *totals) fill(n *metrics.Nodes, w *world.World) {
	t.mu.Lock()
	defer t.mu.Unlock()
	var sum policyCounts
	for c := range t.policies.Each(w.Zones, (*policyCounts).add) {
		sum.all, sum.first, sum.other, sum.held = sum.all+c.all, sum.first+c.first, sum.other+c.other, sum.held+c.held
		// Stop adding healthy failovers once MaxWriters is exceeded, because the collector will
		// drop them.
		if n.Writers = append(n.Writers, c.alarming...); len(n.Writers) <= metrics.MaxWriters {
			n.Writers = append(n.Writers, c.single...)
		}
	}
	n.Failovers = []metrics.Count{{Label: "first", N: sum.first}, {Label: "other", N: sum.other}, {Label: "held", N: sum.held}}
	if sum.all <= maxCounted {
		n.Names = t.countNames(w)
	}
}

func (t *totals) countNames(w *world.World) []metrics.Count {
	if t.verdicts != w.Verdicts {
		t.verdicts, t.names = w.Verdicts, world.Summaries[nameCounts]{}
	}
	var sum nameCounts
	chooser := steer.NewChooser()
	for c := range t.names.Each(w.Zones, func(c *nameCounts, s *world.Served) { c.add(s, w.Verdicts, chooser) }) {
		sum = nameCounts{sum.whole + c.whole, sum.reduced + c.reduced, sum.none + c.none}
	}
	return []metrics.Count{{Label: "whole", N: sum.whole}, {Label: "reduced", N: sum.reduced}, {Label: "nothing-live", N: sum.none}}
}

// policyCounts holds the number of policies, and the number of failovers by active target.
type policyCounts struct {
	all, first, other, held uint64
	// single lists the role-based failovers with exactly one writer. alarming lists those with none
	// or several.
	single, alarming []metrics.Writers
}

func (c *policyCounts) add(s *world.Served) {
	if s.Steering == nil {
		return
	}
	for _, r := range s.Steering.Rules() {
		c.all++
		side := s.Steering.SideOf(r)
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
		w := metrics.Writers{Zone: wire.NameString(s.Apex()), Name: wire.NameString(slices.Concat(r.Owner, s.Apex())), Type: r.Types().String()}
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

func (c *nameCounts) add(s *world.Served, v *health.Verdicts, chooser *steer.Chooser) {
	if s.Steering == nil {
		return
	}
	for _, r := range s.Steering.Rules() {
		for _, x := range s.Steering.Census(r, v, chooser) {
			name := control.Name{Stage: x.Stage.String(), Writer: x.Writer, Records: recordsOf(x.Count)}
			switch {
			case name.Healthy():
				c.whole++
			case x.Live == 0 && (!x.Writer || x.Stage != steer.AsIfUndrained):
				c.none++
			default:
				c.reduced++
			}
		}
	}
}
