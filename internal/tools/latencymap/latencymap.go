// Package latencymap owns geodns map learn: it turns measured round-trip times into map records.
//
// Invariant: learned records never send a client to a site that only=yes keeps it from. Today's
// steering comes from the code that serves.
package latencymap

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
)

const (
	// A gain is clear if it is at least minGain milliseconds, and standardErrors times its standard error.
	minGain, standardErrors = 4, 2
	// countryShare is how many times a network's samples a country needs. A network supplies one
	// share at most, so no single network decides for a country.
	countryShare = 3
)

// network is a network that at least two sites have measured.
type network struct {
	prefix netip.Prefix // zero for a country's pooled samples
	at     uint32
	stats  []stat
}

// region collects a country's samples.
type region struct {
	networks []network
	pooled   [][]float32    // by site: the median of each network, once for each counted sample
	at       uint32         // a place in the country
	firsts   map[string]int // counts networks by today's first site
}

type learner struct {
	*Today
	Result
	sites []string
	// samples is what a network needs from a site. caution multiplies it and the clear gain, and is 2
	// if learned records exist: what just missed a threshold last time must not pass it by chance.
	samples, caution int
	regions          map[string]*region
	barred           map[string]bool // sites with enough samples from clients that only=yes keeps from them
}

// Learn returns the records for the samples. A network needs minSamples from each of two sites.
func Learn(s *Samples, t *Today, minSamples int) (*Result, error) {
	l := &learner{Today: t, sites: s.sites(), samples: minSamples, caution: 1, regions: map[string]*region{}, barred: map[string]bool{}}
	l.Result = Result{subtree: t.subtree(), Countries: map[string]Order{}, Networks: map[netip.Prefix]Order{}}
	if len(t.countries)+len(t.networks) > 0 {
		l.caution = 2
	}
	for prefix, stats := range s.networks {
		l.collect(prefix, stats)
	}
	// A country can span continents, and so match several of the operator's records.
	parts := map[string][]place.Place{}
	for _, p := range t.Table.Each() {
		parts[p.Country] = lists.AppendNew(parts[p.Country], place.Place{Country: p.Country, Continent: p.Continent})
	}
	for code, places := range parts {
		if _, assigned := country.Lookup(code); assigned && code != "EU" { // EU stands for an unknown country
			l.decideCountry(code, places)
		}
	}
	unmeasured := maps.Clone(t.networks)
	for _, r := range l.regions {
		for _, n := range r.networks {
			l.decideNetwork(n)
			delete(unmeasured, n.prefix)
		}
	}
	for prefix := range unmeasured {
		at, _ := t.Table.Find(prefix.Addr())
		l.decideNetwork(network{prefix, at, make([]stat, len(l.sites))})
	}
	if len(l.Countries)+len(l.Networks) == 0 {
		if len(l.barred) > 0 {
			return nil,
				fmt.Errorf("nothing learned: only=yes keeps measured clients from %s, and no allowed site shows a clear gain in %d "+
					"samples or more; let clients measure the sites that only=yes allows, or change that record",
					strings.Join(slices.Sorted(maps.Keys(l.barred)), ", "), minSamples)
		}
		return nil,
			fmt.Errorf("nothing learned: a network needs %d samples from each of two sites and a clear gain, a country %d samples; "+
				"let clients measure every site, or lower --min-samples", minSamples, countryShare*minSamples)
	}
	l.estimate()
	return &l.Result, nil
}

func (l *learner) region(code string) *region {
	if l.regions[code] == nil {
		l.regions[code] = &region{pooled: make([][]float32, len(l.sites)), firsts: map[string]int{}}
	}
	return l.regions[code]
}

func (l *learner) collect(prefix netip.Prefix, stats []stat) {
	at, _ := l.Table.Find(prefix.Addr())
	code := l.Table.Place(at).Country
	if l.fixed(prefix, code) {
		return
	}
	r, measured := l.region(code), 0
	for i, s := range stats {
		for range min(int(s.n), l.samples) {
			r.pooled[i] = append(r.pooled[i], s.median)
		}
		measured += min(int(s.n), 1)
	}
	if measured > 1 {
		r.networks = append(r.networks, network{prefix, at, slices.Clone(stats)})
	}
	if l.followsCountry(at) {
		site := first(l.order(at))
		if r.firsts[site]++; r.firsts[site] > r.firsts[first(l.order(r.at))] || len(r.firsts) == 1 {
			r.at = at
		}
	}
}

// followsCountry reports whether a country= record would apply at a place.
func (l *learner) followsCountry(at uint32) bool {
	_, tag := l.written(l.Table.Place(at))
	return tag != "asn" && tag != "subdivision" && tag != "country"
}

func first(order []string) string {
	if len(order) == 0 {
		return ""
	}
	return order[0]
}

// stat returns what a site has measured of a network.
func (l *learner) stat(n network, site string) stat {
	if i, ok := slices.BinarySearch(l.sites, site); ok {
		return n.stats[i]
	}
	return stat{}
}

// gain returns how much faster a network reaches one site than another. Its n is the smaller count.
func (l *learner) gain(n network, from, to string) stat {
	a, b := l.stat(n, from), l.stat(n, to)
	return stat{min(a.n, b.n), a.median - b.median, float32(math.Hypot(float64(a.noise), float64(b.noise)))}
}

// countryGain is the median gain of a country's networks. Comparing each network with itself is
// fair even if each site's log consists mostly of its own clients.
func (l *learner) countryGain(r *region, from, to string) stat {
	var gains []float32
	networks := 0
	for _, n := range r.networks {
		if g := l.gain(n, from, to); g.n > 0 && l.followsCountry(n.at) {
			gains, networks = append(gains, slices.Repeat([]float32{g.median}, min(int(g.n), l.samples))...), networks+1
		}
	}
	g := summariseTimes(gains)
	g.noise *= float32(math.Sqrt(float64(len(gains)) / float64(max(networks, 1))))
	return g
}

func (l *learner) decideCountry(code string, places []place.Place) {
	r, before := l.region(code), l.countries[code]
	only, ok := l.only(places)
	if _, tag := l.written(places[0]); !ok || tag == "country" {
		return
	}
	pool, mixed := network{at: r.at}, len(r.firsts) > 1
	for _, times := range r.pooled {
		pool.stats = append(pool.stats, summariseTimes(times))
	}
	start := before
	if start == nil && len(r.firsts) > 0 {
		start = l.order(r.at)
	}
	order, compared := l.arrange(start, only, pool, countryShare*l.samples, func(from, to string) stat {
		g := l.countryGain(r, from, to)
		if int(g.n) < countryShare*l.samples && !mixed {
			return l.gain(pool, from, to) // the sites have seen different clients
		}
		return g
	})
	switch {
	case before != nil:
	case !compared:
		return
	case mixed:
		// The estimate splits the country among sites, which may be better than any one site.
		var all Gain
		for _, n := range r.networks {
			if l.followsCountry(n.at) {
				all.add(l.stat(n, first(l.order(n.at))), l.stat(n, order[0]))
			}
		}
		if all.Samples < countryShare*l.samples || all.Mean() < float64(minGain*l.caution) {
			return
		}
	case l.caution > 1 && order[0] == first(start):
		return
	}
	l.Countries[code] = Order{order, only != nil}
	if len(r.networks) == 0 {
		r.networks = []network{pool} // for the estimate
	}
}

// fallback returns a network's order without a record of its own.
func (l *learner) fallback(n network) []string {
	if o, ok := l.Countries[l.Table.Place(n.at).Country]; ok && l.followsCountry(n.at) {
		return o.Sites
	}
	return l.order(n.at)
}

func (l *learner) decideNetwork(n network) {
	start, known := l.networks[n.prefix]
	enough := slices.ContainsFunc(n.stats, func(s stat) bool { return int(s.n) >= l.samples })
	if !n.prefix.IsValid() || (!known && !enough) || l.fixed(n.prefix, l.Table.Place(n.at).Country) {
		return
	}
	fallback := l.fallback(n)
	if !known {
		start = fallback
	}
	only, ok := l.only(l.placesIn(n.prefix))
	order, compared := l.arrange(start, only, n, l.samples, func(from, to string) stat { return l.gain(n, from, to) })
	if ok && (known || compared) && first(order) != first(fallback) {
		l.Networks[n.prefix] = Order{order, only != nil}
	}
}

// arrange improves an order: a site moves ahead of another only for a clear gain. Sites with too few
// samples keep their positions. compared reports whether at least two have enough.
func (l *learner) arrange(start, only []string, n network, need int, gain func(from, to string) stat) (order []string, compared bool) {
	need *= l.caution
	measured := func(site string) bool { return int(l.stat(n, site).n) >= need }
	candidates := slices.Concat(start, only, slices.DeleteFunc(slices.Clone(l.sites), func(site string) bool { return !measured(site) }))
	var movable []string
	for _, site := range candidates {
		if only != nil && !slices.Contains(only, site) {
			if measured(site) {
				l.barred[site] = true
			}
		} else if !slices.Contains(order, site) {
			order = append(order, site)
			if measured(site) {
				movable = append(movable, site)
			}
		}
	}
	compared = len(movable) > 1
	for i := range order {
		if !measured(order[i]) {
			continue
		}
		best, most := 0, float32(0)
		for j, site := range movable[1:] {
			g := gain(movable[0], site)
			if start == nil {
				g.noise = 0 // there is no order to defend
			}
			if int(g.n) >= need && g.median > most && g.median >= float32(l.caution)*max(minGain, standardErrors*g.noise) {
				best, most = j+1, g.median
			}
		}
		order[i] = movable[best]
		movable = slices.Delete(movable, best, best+1)
	}
	return order, compared
}

// estimate compares today's first site with the learned one, for each network that both measured.
func (l *learner) estimate() {
	if l.rule == nil {
		l.Single = l.bestSingle()
	}
	for _, code := range slices.Sorted(maps.Keys(l.regions)) {
		for _, n := range l.regions[code].networks {
			today, learned := cmp.Or(l.Single, first(l.order(n.at))), cmp.Or(first(l.fallback(n)), l.Single)
			l.WithoutSubnet.add(l.stat(n, today), l.stat(n, learned))
			l.WithSubnet.add(l.stat(n, cmp.Or(first(l.networks[n.prefix]), today)),
				l.stat(n, cmp.Or(first(l.Networks[n.prefix].Sites), learned)))
		}
	}
	l.Changed = changes(l.countries, l.Countries) + changes(l.networks, l.Networks)
}

// bestSingle returns the site that is fastest for all clients together.
func (l *learner) bestSingle() string {
	best := l.sites[0]
	for _, site := range l.sites[1:] {
		var all Gain
		for _, r := range l.regions {
			for _, n := range r.networks {
				all.add(l.stat(n, best), l.stat(n, site))
			}
		}
		if all.Mean() > 0 {
			best = site
		}
	}
	return best
}

// changes counts the records that are added, removed or reordered.
func changes[K comparable](before map[K][]string, after map[K]Order) int {
	n := len(before)
	for key, o := range after {
		if old, ok := before[key]; !ok {
			n++
		} else if slices.Equal(old, o.Sites) {
			n--
		}
	}
	return n
}
