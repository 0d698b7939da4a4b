package converge

import (
	"container/list"
	"net/netip"
	"sort"
	"time"

	"geodns/internal/base/due"
)

// peerState is the state of a peer across all its zones.
type peerState struct {
	due.Item  // timer for the end of the backoff
	addr      netip.AddrPort
	pairs     int
	needsPoll int // number of pairs that need polling
	// ready holds the peer's zones (*pair) that are due to be polled.
	ready   list.List
	listed  bool // whether the peer is queued in Watcher.turn
	running int

	// fails counts consecutive unanswered attempts. until is the end of the backoff, and silent is
	// when the peer stopped responding.
	fails         int
	until, silent time.Time
	silence       string // error message for the current outage
	answered      time.Time
	agreed        time.Time // see Watcher.Agrees
	// back is when the peer last recovered, or zero if it never failed.
	back time.Time

	errors    uint64
	lastError string
	lastAt    time.Time
	warned    time.Time // when a missing zone was last logged
	differed  time.Time // when a zone with different records was last logged

	convergence
	recent []time.Duration // see Delay
}

// free reports whether another query may start. An unresponsive peer gets only one at a time.
func (p *peerState) free(now time.Time, share int) bool {
	if p.fails > 0 {
		return p.running == 0 && !now.Before(p.until)
	}
	return p.running < share
}

func (p *peerState) inBackoff() bool { return p.fails > 0 }

// take dequeues the next zone to poll, skipping removed zones. It returns nil if the queue is
// empty.
func (p *peerState) take() *pair {
	for e := p.ready.Front(); e != nil; e = p.ready.Front() {
		pair := p.ready.Remove(e).(*pair)
		pair.queued = false
		if !pair.gone {
			return pair
		}
	}
	return nil
}

// markDown records an unanswered query and reports whether it starts a new outage.
func (p *peerState) markDown(why string, now time.Time) (news bool) {
	news = p.fails == 0
	if !news && now.Before(p.until) {
		return false // the query predates the backoff
	}
	if news {
		p.silent = now
	}
	p.silence = why
	p.until = now.Add(min(firstBackoff<<min(p.fails, 16), maxBackoff))
	p.fails++
	return news
}

// markUp records a response and reports whether the peer has just recovered.
func (p *peerState) markUp(now time.Time) (news bool) {
	if news = p.fails > 0; news {
		p.back = now
	}
	p.fails = 0
	p.until = time.Time{}
	p.silent = time.Time{}
	p.silence = ""
	p.answered = now
	return news
}

// convergence records how long versions took to reach a peer.
type convergence struct {
	took    time.Duration
	seen    time.Time // when a new version was last seen on the peer, or zero
	samples []time.Duration
	next    int // index of the sample to overwrite once samples is full
	counts  []uint64
	sum     time.Duration
}

// Buckets returns the upper bounds of the convergence histogram's buckets, in seconds.
func Buckets() []float64 {
	return []float64{0.125, 0.25, 0.5, 1, 2, 4, 8, 16, 32, 64, 300, 900, 3600}
}

// recordDelay adds a propagation delay to the histogram and the recent samples.
func (c *convergence) recordDelay(took time.Duration, now time.Time) {
	c.took, c.seen = took, now
	c.sum += took
	bounds := Buckets()
	if c.counts == nil {
		c.counts = make([]uint64, len(bounds)+1)
	}
	c.counts[sort.SearchFloat64s(bounds, took.Seconds())]++
	if len(c.samples) < maxSamples {
		c.samples = append(c.samples, took)
		return
	}
	c.samples[c.next] = took
	c.next = (c.next + 1) % maxSamples
}
