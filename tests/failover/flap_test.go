package failover

import (
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// turns counts how often a node was removed from the answers and restored.
func (w *watcher) turns(a netip.Addr) (left, came int) {
	in, first := false, true
	for _, s := range w.sightings() {
		switch has := s.has(a); {
		case first:
			in, first = has, false
		case in && !has:
			left++
			in = false
		case !in && has:
			came++
			in = true
		}
	}
	return left, came
}

// A node that fails repeatedly takes longer to be restored each time: with rise=1, it needs 1, 4
// and at most 16 successful probes. Other nodes are unaffected, and answers have a short TTL in the
// meantime.
func TestDamping(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11)
	bad, good := nodes[0], nodes[1]
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=2; rise=1"
www._steer TXT "v=steer1; check=web; ttl=5-60"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	w.until("names both", begin, func(s *sighting) bool { return len(s.addrs) == 2 })

	var outages []outage
	for _, probes := range []int{1, 4, 16, 16} {
		o := outage{node: bad.addr, from: bad.kill()}
		w.leaves(bad, o.from)
		o.to = time.Now()
		bad.boot()
		lives := time.Now()
		took := w.returns(bad, lives)
		outages = append(outages, o)
		// The first successful probe comes within one interval, possibly before the test sees the
		// node start. Later probes are one interval apart, less up to 10% jitter.
		least, most := time.Duration(probes-1)*every*9/10-lives.Sub(o.to), addNoise(t, time.Duration(probes)*every+timeout)
		t.Logf("return %d took %v; %d good probes in a row take %v to %v", len(outages), took.Round(time.Millisecond), probes, least.Round(time.Millisecond), most)
		if took < least || took > most {
			t.Errorf("return %d took %v; %d good probes in a row take %v to %v", len(outages), took, probes, least, most)
		}
	}
	w.judge(outages, addNoise(t, killed))
	if left, came := w.turns(bad.addr); left != 4 || came != 4 {
		t.Errorf("it left the answers %d times and came back %d times, want 4 and 4", left, came)
	}
	w.always(begin, func(s *sighting) string {
		if !s.has(good.addr) {
			return "the other node is missing"
		}
		return ""
	})
	w.always(outages[0].from.Add(addNoise(t, killed)), func(s *sighting) string {
		if s.ttl != 5 {
			return "answers may be kept for long although a node is flapping"
		}
		return ""
	})
}

// Without damping, a flapping node would change the answers every time. With damping, it stays out
// after its third failure until it passes 16 consecutive probes.
func TestFlapping(t *testing.T) {
	t.Parallel()
	const (
		beats = 4
		beat  = 1200 * time.Millisecond
	)
	c := newCluster(t)
	nodes := c.webs(10, 11)
	bad, good := nodes[0], nodes[1]
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=2; rise=1"
www._steer TXT "v=steer1; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	w.until("names both", begin, func(s *sighting) bool { return len(s.addrs) == 2 })

	var outages []outage
	var lives time.Time
	for range beats {
		o := outage{node: bad.addr, from: bad.kill()}
		time.Sleep(beat)
		o.to = time.Now()
		bad.boot()
		lives = time.Now()
		outages = append(outages, o)
		time.Sleep(time.Until(lives.Add(beat)))
	}
	quiet := w.returns(bad, lives)
	w.judge(outages, addNoise(t, killed))
	left, came := w.turns(bad.addr)
	t.Logf("%d deaths: it left the answers %d times, and was back for good %v after the last return", beats, left, quiet.Round(time.Millisecond))
	// The recoveries need 1, 4 and 16 successful probes. Each up period is long enough for 4
	// (unless the machine is very busy), but not for 16.
	if left < 2 || left > 3 || came != left {
		t.Errorf("of %d deaths it left the answers %d times and came back %d times, want three", beats, left, came)
	}
	if least := 15 * every * 9 / 10; left == 3 && quiet < least {
		t.Errorf("it was back %v after its last return, before 16 good probes", quiet)
	}
	w.always(begin, func(s *sighting) string {
		if !s.has(good.addr) {
			return "the other node is missing"
		}
		return ""
	})
}

// Cluster 4: heartbeat moves a failed node's address to another node at the site. If that happens
// before fall= probes have failed, the address stays in the answers.
func TestTakenOver(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	nodes := c.webs(10, 11)
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=400ms; timeout=150ms; fall=4; rise=1"
www._steer TXT "v=steer1; check=web"
`)
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	begin := time.Now()
	for range 3 {
		nodes[0].kill()
		time.Sleep(420 * time.Millisecond) // let one or two probes fail
		nodes[0] = c.web(nodes[0].addr, nil)
		time.Sleep(500 * time.Millisecond)
	}
	w.judge(nil, 0)
	w.always(begin, func(s *sighting) string {
		if len(s.addrs) != 2 {
			return "a node is missing whose address was taken over at once"
		}
		return ""
	})
}

// All nodes fail at once but are marked down one by one. The server must keep returning the whole
// pool, not just the last one or two nodes.
func TestHoldOfAPool(t *testing.T) {
	t.Parallel()
	const nodes = 6
	c := newCluster(t)
	var ill atomic.Bool
	zone := ""
	for i := range nodes {
		a := c.addr(10 + i)
		c.healthz(a, func(w http.ResponseWriter) {
			if ill.Load() {
				w.WriteHeader(http.StatusInternalServerError)
			}
		})
		zone += "www 30 A " + a.String() + "\n"
	}
	c.zone(zone + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer1; check=web; empty=hold"
`)
	c.probes = nodes
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	w.until("names all", time.Now(), func(s *sighting) bool { return len(s.addrs) == nodes })
	for range 3 {
		time.Sleep(time.Second)
		ill.Store(true)
		time.Sleep(addNoise(t, promise))
		w.stays(time.Second, func(s *sighting) string {
			if len(s.addrs) != nodes {
				return "what is held is not the pool of before the failure"
			}
			return ""
		})
		ill.Store(false)
		w.until("names all again", time.Now(), func(s *sighting) bool { return len(s.addrs) == nodes })
	}
}
