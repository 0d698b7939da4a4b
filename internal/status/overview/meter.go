package overview

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/control"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// Meter keeps an hour of traffic in bounded memory. Only one goroutine may call Record.
type Meter struct {
	// CacheTracker records what the answers pointed to. It must be set before an overview is built.
	CacheTracker *cacheexpiry.Tracker

	previous Reading
	chooser  *steer.Chooser
	demand   demand
	covered  coverages

	mu sync.Mutex
	// The series have the resolutions below. Only seconds holds flows.
	seconds, fine, coarse []*interval
	bounds                []float64
	// unreported holds the answers that are not yet in totals, which is keyed by site ID.
	unreported map[siteKey]answers
	totals     map[string]float64
}

const (
	recentSeconds = 10
	flowSeconds   = 60
	points        = 120
	fineStep      = 5 * time.Second
	coarseStep    = 30 * time.Second
	// maxKeys limits the sites and the flows of one interval.
	maxKeys = 500
	// cellDegrees is the size of the areas whose clients form one flow.
	cellDegrees = 12
)

// Reading holds the server's counters since startup.
type Reading struct {
	At      time.Time
	Queries uint64
	Dropped uint64 // queries dropped by the kernel; not counted in Queries
	Limited uint64 // responses over the rate limit
	Rcodes  map[string]uint64
	// Durations is a latency histogram. Bounds holds the upper bound of each bucket but the last,
	// in seconds.
	Durations []uint64
	Bounds    []float64
}

// interval holds the traffic between two readings.
type interval struct {
	from, to  time.Time
	queries   float64
	dropped   float64
	limited   float64
	rcodes    map[string]float64
	durations map[int]float64
	sites     map[siteKey]answers
	flows     map[flowKey]answers
}

type flowKey struct {
	row, column int
	site        siteKey
	moved       bool
}

// answers counts answers. lat and lon sum their clients' positions.
type answers struct{ all, moved, lat, lon float64 }

func count[K comparable](m map[K]answers, key K, a answers) {
	if have, ok := m[key]; ok || len(m) < maxKeys {
		m[key] = answers{have.all + a.all, have.moved + a.moved, have.lat + a.lat, have.lon + a.lon}
	}
}

func newInterval() *interval {
	return &interval{rcodes: map[string]float64{}, durations: map[int]float64{}, sites: map[siteKey]answers{}}
}

// Record adds the traffic since the previous reading. Call it every second.
func (m *Meter) Record(r Reading, samples iter.Seq2[steer.Sample, int]) {
	before := m.previous
	m.previous = r
	if before.At.IsZero() {
		return
	}
	x := newInterval()
	x.from, x.to = before.At, r.At
	x.queries = float64(r.Queries - before.Queries)
	x.dropped = float64(r.Dropped - before.Dropped)
	x.limited = float64(r.Limited - before.Limited)
	for code, n := range r.Rcodes {
		if n > before.Rcodes[code] {
			x.rcodes[code] = float64(n - before.Rcodes[code])
		}
	}
	for i, n := range r.Durations {
		if n > before.Durations[i] {
			x.durations[i] = float64(n - before.Durations[i])
		}
	}
	m.addSamples(x, samples)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.seconds, m.bounds = last(append(m.seconds, x), flowSeconds), r.Bounds
	m.fine, m.coarse = extend(m.fine, x, fineStep), extend(m.coarse, x, coarseStep)
	if m.unreported == nil {
		m.unreported = map[siteKey]answers{}
	}
	for key, a := range x.sites {
		count(m.unreported, key, a)
	}
}

// addTotals sets the answers of the given sites. A total follows the ID, so that editing a site's
// declaration does not make it jump.
func (m *Meter) addTotals(sites []SiteCount) {
	m.mu.Lock()
	defer m.mu.Unlock()
	totals, next := map[string]float64{}, map[siteKey]answers{}
	for i, x := range sites {
		totals[x.ID] = m.totals[x.ID] + m.unreported[x.key].all
		sites[i].Answers, next[x.key] = totals[x.ID], answers{} // keeps its place among maxKeys
	}
	m.totals, m.unreported = totals, next
}

func (m *Meter) addSamples(x *interval, samples iter.Seq2[steer.Sample, int]) {
	x.flows = map[flowKey]answers{}
	keys := map[*steer.Site]siteKey{}
	for sample, weight := range samples {
		if m.chooser == nil {
			m.chooser = steer.NewChooser()
		}
		m.demand.count(x.to, &sample, weight)
		site, moved := report.SiteOf(m.chooser, &sample)
		if _, ok := keys[site]; !ok {
			keys[site] = keyOf(site)
		}
		a := answers{all: float64(weight)}
		if moved {
			a.moved = a.all
		}
		count(x.sites, keys[site], a)
		if site == nil || !site.Placed {
			continue
		}
		table := sample.Program.Rankings().Table()
		id, _ := table.Find(sample.Client.Addr())
		if p := table.Place(id); p.Located {
			a.lat, a.lon = p.Lat*a.all, p.Lon*a.all
			count(x.flows, flowKey{int(p.Lat+90) / cellDegrees, int(p.Lon+180) / cellDegrees, keys[site], moved}, a)
		}
	}
}

// extend adds x to the last interval of a series, or starts a new one if that has reached step.
func extend(series []*interval, x *interval, step time.Duration) []*interval {
	if n := len(series); n == 0 || x.from.Sub(series[n-1].from).Round(time.Second) >= step {
		series = append(series, newInterval())
	}
	series[len(series)-1].add(x)
	return last(series, points)
}

// add extends x by the interval that follows it.
func (x *interval) add(next *interval) {
	x.from = cmp.Or(x.from, next.from)
	x.to = next.to
	x.queries += next.queries
	x.dropped += next.dropped
	x.limited += next.limited
	for code, n := range next.rcodes {
		x.rcodes[code] += n
	}
	for i, n := range next.durations {
		x.durations[i] += n
	}
	for key, a := range next.sites {
		count(x.sites, key, a)
	}
}

func (x *interval) rate(n float64) float64 {
	if !x.to.After(x.from) {
		return 0
	}
	return math.Round(100*n/x.to.Sub(x.from).Seconds()) / 100
}

func (m *Meter) recent() *interval {
	m.mu.Lock()
	defer m.mu.Unlock()
	sum := newInterval()
	for _, x := range last(m.seconds, recentSeconds) {
		sum.add(x)
	}
	return sum
}

// Rate returns the recent queries per second, and the seconds over which they were counted.
func (m *Meter) Rate() (perSecond, seconds float64) {
	x := m.recent()
	return x.rate(x.queries), x.to.Sub(x.from).Seconds()
}

// report returns the traffic and flows of the sites in ids.
func (m *Meter) report(ids map[siteKey]string) (control.Traffic, []control.Flow) {
	recent := m.recent()
	m.mu.Lock()
	defer m.mu.Unlock()
	t, series := control.Traffic{Now: m.point(recent, ids), History: []control.TrafficPoint{}}, m.fine
	if len(series) == points {
		series = m.coarse
	}
	for _, x := range series {
		t.History = append(t.History, m.point(x, ids))
	}
	return t, m.flows(ids)
}

func (m *Meter) flows(ids map[siteKey]string) []control.Flow {
	sum := interval{flows: map[flowKey]answers{}}
	for _, x := range slices.Backward(m.seconds) {
		sum.from, sum.to = x.from, due.Later(sum.to, x.to)
		for key, a := range x.flows {
			count(sum.flows, key, a)
		}
	}
	list := []control.Flow{}
	for key, a := range sum.flows {
		if id, ok := ids[key.site]; ok {
			from := [2]float64{math.Round(a.lat / a.all), math.Round(a.lon / a.all)}
			list = append(list, control.Flow{From: from, Site: id, Rate: sum.rate(a.all), Moved: key.moved})
		}
	}
	slices.SortFunc(list, func(a, b control.Flow) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), slices.Compare(a.From[:], b.From[:]), cmp.Compare(a.Site, b.Site))
	})
	return first(list, maxFlows)
}

func (m *Meter) point(x *interval, ids map[siteKey]string) control.TrafficPoint {
	p := control.TrafficPoint{
		At: x.to, Queries: x.rate(x.queries), Rcodes: map[string]float64{}, Sites: map[string]float64{},
		P50: x.quantile(0.5, m.bounds), P99: x.quantile(0.99, m.bounds),
	}
	for code, n := range x.rcodes {
		p.Rcodes[code] = x.rate(n)
	}
	for key, a := range x.sites {
		if id, ok := ids[key]; ok {
			p.Sites[id] = x.rate(a.all)
		}
	}
	return p
}

// quantile interpolates within a bucket, as Prometheus's histogram_quantile does.
func (x *interval) quantile(q float64, bounds []float64) float64 {
	var rank, low float64
	for _, n := range x.durations {
		rank += q * n
	}
	if rank == 0 {
		return 0
	}
	for i, high := range bounds {
		if n := x.durations[i]; rank <= n {
			return low + (high-low)*rank/n
		}
		rank, low = rank-x.durations[i], high
	}
	return low
}
