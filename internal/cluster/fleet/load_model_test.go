package fleet

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/health/probe"
)

// This file models web servers with a capacity, and their visitors behind caches. It knows nothing of steering.

const (
	pageTime        = 250 * time.Millisecond // on average, for one worker
	visitorPatience = 10 * time.Second
	missingPage     = "/typo"
	cachesPerSite   = 30
	cacheTime       = 30 * time.Second
)

// defect is what is wrong with a web server, apart from its load.
type defect string

const (
	stopped defect = "refuses connections"
	hung    defect = "hangs"
	failing defect = "replies 502"

	limiting  defect = "replies 429"
	slow      defect = "replies three seconds late"
	sluggish  defect = "works slowly"
	unplugged defect = "drops all packets"
	unrouted  defect = "is in a family that the name server lacks" // only probes meet this
)

// ailment is a defect, and how bad it is.
type ailment struct {
	defect
	spared   float64 // the share of the requests that do not meet the defect
	slowdown float64 // for sluggish: the factor on a page's time
}

// webServer renders pages in the order of their arrival.
type webServer struct {
	ailment
	freeAt []time.Time // of each worker
	probes int
}

// farm is the web servers of a name, and its visitors.
type farm struct {
	mu      sync.Mutex
	random  *rand.Rand
	servers map[netip.Addr]*webServer // by IPv4 address
	// queue is the longest wait for a worker. Beyond it, a server replies 503.
	queue time.Duration
	// broken, if set, returns the defect of one name at one address.
	broken func(name string, a netip.Addr) defect
	// caches holds the answer in each cache, by site.
	caches [][cachesPerSite][]netip.Addr
	// demand is the visitors a second near each site, and nextVisit when each site's next one comes, if it has any.
	demand    []float64
	nextVisit []time.Time
	arrivals  *rand.Rand // farms with one seed get the same visitors
	visits
}

// visits counts requests. A distant one went to another site than the visitor's.
type visits struct{ sent, served, distant int }

func (v visits) percentSince(before visits) float64 {
	return 100 * float64(v.served-before.served) / float64(v.sent-before.sent)
}

// newFarm returns a farm whose caches hold all addresses, as with plain DNS.
func newFarm(s *loadSetting, seed uint64) *farm {
	f := &farm{
		random: rand.New(rand.NewPCG(seed, 1)), arrivals: rand.New(rand.NewPCG(seed, 3)),
		servers: map[netip.Addr]*webServer{}, queue: s.queue,
		demand: make([]float64, len(s.sites)), nextVisit: make([]time.Time, len(s.sites)),
	}
	for _, a := range s.addresses() {
		f.servers[a] = &webServer{freeAt: make([]time.Time, s.workersAt(siteOf(a)))}
	}
	f.caches = make([][cachesPerSite][]netip.Addr, len(s.sites))
	for site := range f.caches {
		for i := range cachesPerSite {
			f.caches[site][i] = s.addresses()
		}
	}
	return f
}

// change plays the visitors up to now, and then calls apply. A timer for each visitor would cost far more.
func (f *farm) change(apply func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for now := time.Now(); ; {
		first, at := -1, now
		for site, next := range f.nextVisit {
			if f.demand[site] > 0 && next.Before(at) {
				first, at = site, next
			}
		}
		if first < 0 {
			break
		}
		f.visit(first, at)
		f.planVisit(first, at)
	}
	apply()
}

func (f *farm) planVisit(site int, after time.Time) {
	f.nextVisit[site] = after.Add(time.Duration(f.arrivals.ExpFloat64() / f.demand[site] * float64(time.Second)))
}

func (f *farm) setDemand(site int, perSecond float64) {
	f.change(func() {
		if f.demand[site] = perSecond; perSecond > 0 {
			f.planVisit(site, time.Now())
		}
	})
}

func (f *farm) countVisits() (v visits) {
	f.change(func() { v = f.visits })
	return v
}

// request returns a page's status, which is 0 for a refused connection, and how long it takes. f.mu is held.
func (f *farm) request(w *webServer, d defect, now time.Time) (status int, takes time.Duration) {
	if f.random.Float64() < w.spared {
		d = ""
	}
	worker := slices.Index(w.freeAt, slices.MinFunc(w.freeAt, time.Time.Compare))
	begins := due.Later(w.freeAt[worker], now)
	work := pageTime/2 + time.Duration(f.random.Int64N(int64(pageTime)))
	switch {
	case d == stopped:
		return 0, 0
	case d == hung, d == unplugged:
		return http.StatusGatewayTimeout, time.Hour
	case d == failing:
		return http.StatusBadGateway, 0
	case d == limiting:
		return http.StatusTooManyRequests, 0
	case begins.Sub(now) > f.queue:
		return http.StatusServiceUnavailable, 0
	case d == slow:
		takes = 3 * time.Second
	case d == sluggish:
		work = time.Duration(float64(work) * w.slowdown)
	}
	w.freeAt[worker] = begins.Add(work)
	return http.StatusOK, takes + w.freeAt[worker].Sub(now)
}

// visit plays one visitor near a site. A browser tries another address only if one refuses the connection. f.mu is held.
func (f *farm) visit(site int, at time.Time) {
	f.sent++
	open := make([]netip.Addr, 0, 8)
	for _, a := range f.caches[site][f.random.IntN(cachesPerSite)] {
		if f.servers[a].defect != stopped {
			open = append(open, a)
		}
	}
	if len(open) == 0 {
		return
	}
	a := open[f.random.IntN(len(open))]
	if siteOf(a) != site {
		f.distant++
	}
	w := f.servers[a]
	if status, takes := f.request(w, w.defect, at); status == http.StatusOK && takes <= visitorPatience {
		f.served++
	}
}

// probe waits in the same queue as the visitors.
func (f *farm) probe(ctx context.Context, a netip.Addr, check *steertxt.Check) probe.Result {
	if check.Path == missingPage {
		return probe.Result{Reason: "status 404", Status: http.StatusNotFound, Connected: true}
	}
	var d defect
	var status int
	var takes time.Duration
	f.change(func() {
		w := f.servers[v4At(siteOf(a), int(a.As16()[15]))]
		w.probes++
		d = w.defect
		if f.broken != nil {
			d = cmp.Or(f.broken(check.Host, a), d)
		}
		status, takes = f.request(w, d, time.Now())
	})
	if d == unrouted {
		return probe.Result{Reason: "no route", Local: true, NoRoute: true}
	}

	replyAt := time.Now().Add(takes + time.Millisecond)
	if !due.Sleep(ctx, time.Until(replyAt)) {
		timeout := probe.Result{Reason: "timeout", Silent: true, Connected: d != unplugged}
		if longer, ok := probe.Overtime(ctx, &timeout); !ok || !due.Sleep(longer, time.Until(replyAt)) {
			return timeout
		}
	}
	return probe.Result{Reason: http.StatusText(status), OK: status == http.StatusOK, Status: status, Connected: status != 0, Closed: status == 0}
}
