package lab

import (
	"math/rand/v2"
	"net/http"
	"testing"
	"time"

	"geodns/tests/harness/needs"

	"github.com/miekg/dns"
)

// This file compares README's policy with plain DNS, in real time, on nodes that have a capacity.

const (
	poolWorkers = 8
	pageTime    = 200 * time.Millisecond
	// backlog is how much work can wait. Further requests get the status 503.
	backlog = 5 * time.Second
	// nodeCapacity is in requests a second.
	nodeCapacity = poolWorkers * int(time.Second/pageTime)
)

// workerPool is an application with few workers. Like php-fpm, it also renders the pages of clients that have left.
type workerPool struct {
	// admitted has an entry for each request that waits or is being served.
	admitted chan struct{}
	// workers has the time at which each idle worker finished its last page.
	workers chan time.Time
}

func newWorkerPool() *workerPool {
	p := &workerPool{
		admitted: make(chan struct{}, poolWorkers*(1+backlog/pageTime)),
		workers:  make(chan time.Time, poolWorkers),
	}
	for range poolWorkers {
		p.workers <- time.Time{}
	}
	return p
}

// renderPage waits for a worker, and then for its work. It returns the status of the reply.
func (p *workerPool) renderPage() int {
	select {
	case p.admitted <- struct{}{}:
		defer func() { <-p.admitted }()
	default:
		return http.StatusServiceUnavailable
	}
	// The work counts from when it could have begun, so that late wake-ups on a busy machine cost no capacity.
	begin := time.Now()
	if free := <-p.workers; free.After(begin) {
		begin = free
	}
	end := begin.Add(pageTime/2 + rand.N(pageTime))
	time.Sleep(time.Until(end)) // the work
	p.workers <- end
	return http.StatusOK
}

const (
	// The loads are percentages of the capacity. The backlog absorbs nearly all of the peak, if no node is removed.
	usualLoad  = 70
	peakLoad   = 105
	peakLength = 2 * time.Minute
	// peakOver allows for a TTL, and for the backlog.
	peakOver      = peakLength + defaultTTL + 10*time.Second
	peakRunLength = peakOver + 2*time.Minute
	// With fewer caches, the move of a single cache would overload a node.
	cachesPerPlace = 15
)

// peakPause returns the time between two requests of one cache's users.
func peakPause(at time.Duration) time.Duration {
	load := usualLoad
	if 0 <= at && at < peakLength {
		load = peakLoad
	}
	mean := time.Second * cachesPerPlace * 100 / time.Duration(load*nodeCapacity)
	return mean/2 + rand.N(mean)
}

// peakScenario has three sites with one node each.
func peakScenario() scenario {
	users := &crowd{patience: 10 * time.Second, ttl: defaultTTL, length: peakRunLength, pause: peakPause}
	zone := readmeZone().with("www A 203.0.113.10", `tyo._site TXT "v=site1; net=203.0.113.0/24; at=35.68,139.69"`)
	return scenario{
		name: "busy nodes", zones: []source{zone},
		places: []place{london, newYork, tokyo}, resolvers: caches(cachesPerPlace), variants: []variant{{}},
		realTimes: true, underLoad: true, waits: defaultTTL + peakRunLength,
		setUp: func(r *run) {
			users.r = r
			for _, addr := range addressesOf(r.records("www", dns.TypeA)) {
				n := r.startProxyNode(addr)
				n.pool.Store(newWorkerPool())
				users.trusted += n.certificate
			}
		},
		play: func(*run) {
			users.start()
			users.finish()
			users.count("peak and afterwards", 0, peakRunLength)
			users.count("afterwards", peakOver, peakRunLength)
		},
		exceptions: []exception{
			// atLeast fails a run on a starved machine, where plain DNS does badly too.
			{phase: "peak", atLeast: 0.85, behind: 0.04, why: "a busy node looks broken until the others are busy too"},
			{phase: "afterwards", atLeast: 0.98, why: "the cause is over"},
		},
	}
}

// Removing a busy node overloads the others. That must cost few requests, and must end with its cause.
func TestBusyNodes(t *testing.T) {
	t.Parallel()
	needs.Programs(t, "nginx")
	compare(t, peakScenario())
}
