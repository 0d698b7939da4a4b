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
	"geodns/internal/health/probe"
)

// This file models web servers with a capacity, and their visitors behind caches. It knows nothing of steering.

const (
	pageTime        = 250 * time.Millisecond // on average, for one worker
	visitorPatience = 10 * time.Second
	cachesPerSite   = 30
	cacheTime       = 30 * time.Second
)

// defect is what is wrong with a web server, apart from its load.
type defect string

const (
	stopped defect = "refuses connections"
	hung    defect = "hangs"
	failing defect = "replies 502"
	// Only probes meet these.
	slow      defect = "replies after three seconds"
	unplugged defect = "drops all packets"
	unrouted  defect = "is in a family that the name server lacks"
)

// webServer renders pages in the order of their arrival.
type webServer struct {
	freeAt []time.Time // of each worker
	defect defect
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
	visits
}

type visits struct{ sent, served int }

func (v visits) percentSince(before visits) float64 {
	return 100 * float64(v.served-before.served) / float64(v.sent-before.sent)
}

// newFarm returns a farm whose caches hold all addresses, as with plain DNS.
func newFarm(s *loadSetting, seed uint64) *farm {
	f := &farm{random: rand.New(rand.NewPCG(seed, 1)), servers: map[netip.Addr]*webServer{}, queue: s.queue}
	for _, a := range s.addresses() {
		f.servers[a] = &webServer{freeAt: make([]time.Time, s.workers)}
	}
	f.caches = make([][cachesPerSite][]netip.Addr, len(s.sites))
	for site := range f.caches {
		for i := range cachesPerSite {
			f.caches[site][i] = s.addresses()
		}
	}
	return f
}

func (f *farm) change(apply func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	apply()
}

// request returns a page's status, which is 0 for a refused connection, and how long it takes. f.mu is held.
func (f *farm) request(w *webServer, d defect) (status int, takes time.Duration) {
	now := time.Now()
	worker := slices.Index(w.freeAt, slices.MinFunc(w.freeAt, time.Time.Compare))
	begins := due.Later(w.freeAt[worker], now)
	switch {
	case d == stopped:
		return 0, 0
	case d == hung, d == unplugged:
		return http.StatusGatewayTimeout, time.Hour
	case d == slow:
		return http.StatusOK, 3 * time.Second
	case d == failing:
		return http.StatusBadGateway, 0
	case begins.Sub(now) > f.queue:
		return http.StatusServiceUnavailable, 0
	}
	w.freeAt[worker] = begins.Add(pageTime/2 + time.Duration(f.random.Int64N(int64(pageTime))))
	return http.StatusOK, w.freeAt[worker].Sub(now)
}

// visit plays one visitor near a site. A browser tries another address only if one refuses the connection.
func (f *farm) visit(site int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.sent++
	answer := f.caches[site][f.random.IntN(cachesPerSite)]
	open := slices.DeleteFunc(slices.Clone(answer), func(a netip.Addr) bool { return f.servers[a].defect == stopped })
	if len(open) == 0 {
		return
	}
	w := f.servers[open[f.random.IntN(len(open))]]
	if status, takes := f.request(w, w.defect); status == http.StatusOK && takes <= visitorPatience {
		f.served++
	}
}

// probe waits in the same queue as the visitors.
func (f *farm) probe(ctx context.Context, a netip.Addr, name string) probe.Result {
	f.mu.Lock()
	w := f.servers[v4At(siteOf(a), int(a.As16()[15]))]
	w.probes++
	d := w.defect
	if f.broken != nil {
		d = cmp.Or(f.broken(name, a), d)
	}
	status, takes := f.request(w, d)
	f.mu.Unlock()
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
