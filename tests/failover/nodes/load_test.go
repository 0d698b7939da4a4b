package nodes

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness/suite"

	"github.com/miekg/dns"
)

// flooder repeats a query at a fixed rate and records every answer. It matches responses by message
// ID.
type flooder struct {
	t    *testing.T
	conn *net.UDPConn
	wg   sync.WaitGroup
	end  chan struct{}

	asked int // owned by the sending goroutine
	mu    sync.Mutex
	sent  [1 << 16]time.Time
	log   []sighting
}

func (c *cluster) flood(name string, rate int) *flooder {
	c.t.Helper()
	conn, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: c.server.Port})
	if err != nil {
		c.t.Fatal(err)
	}
	_ = conn.SetReadBuffer(4 << 20)
	f := &flooder{t: c.t, conn: conn, end: make(chan struct{})}
	m := new(dns.Msg)
	m.SetQuestion(name+"."+origin, dns.TypeA)
	packed, err := m.Pack()
	if err != nil {
		c.t.Fatal(err)
	}
	f.wg.Go(func() { f.send(packed, rate) })
	f.wg.Go(f.receive)
	return f
}

// send sends rate queries per second. It does not catch up after a stall.
func (f *flooder) send(packed []byte, rate int) {
	const most = 100 // maximum burst size
	last, owed := time.Now(), 0.
	for id := uint16(0); ; time.Sleep(time.Millisecond) { // paces the queries
		select {
		case <-f.end:
			return
		default:
		}
		now := time.Now()
		owed = min(owed+now.Sub(last).Seconds()*float64(rate), most)
		last = now
		for ; owed >= 1; owed-- {
			binary.BigEndian.PutUint16(packed, id)
			f.mu.Lock()
			f.sent[id] = time.Now()
			f.mu.Unlock()
			id++
			if _, err := f.conn.Write(packed); err == nil {
				f.asked++
			}
		}
	}
}

func (f *flooder) receive() {
	buf := make([]byte, 4096)
	r := new(dns.Msg)
	for {
		n, err := f.conn.Read(buf)
		if err != nil {
			return
		}
		if err := r.Unpack(buf[:n]); err != nil {
			f.t.Errorf("an answer can't be read: %v", err)
			return
		}
		s := sighting{got: time.Now()}
		s.read(r)
		f.mu.Lock()
		s.asked = f.sent[r.Id]
		f.log = append(f.log, s)
		f.mu.Unlock()
	}
}

// stop stops sending, waits briefly for queries in flight, and returns the answers.
func (f *flooder) stop() []sighting {
	close(f.end)
	_ = f.conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond))
	f.wg.Wait()
	_ = f.conn.Close()
	return f.log
}

// Nodes are killed, frozen and restored under heavy load. No answer may include a failed node after
// the failover deadline.
func TestUnderLoad(t *testing.T) {
	c := newCluster(t)
	nodes := c.webs(10, 11, 12, 13, 14, 15)
	c.zone(records(nodes) + `
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web; answers=3"
`)
	c.serve()
	rate := suite.Size(t, either(20_000, 4_000)) // queries a second
	f := c.flood("www", rate)
	begin := time.Now()
	w := c.watchEvery(gap, "www", dns.TypeA, "")
	// On a busy machine the flood overflows the server's socket, and a long wait for each lost query would starve the watcher.
	w.timeout.Store(int64(500 * time.Millisecond))
	c.finds("up", addrs(nodes)...)
	outages := []outage{{node: nodes[0].addr, from: nodes[0].kill()}, {node: nodes[1].addr, from: nodes[1].freeze()}, {node: nodes[2].addr, from: nodes[2].kill()}}
	left := w.rests(addrs(nodes[:3])...)
	w.watchFor(moment)
	outages[0].to, outages[1].to = time.Now(), nodes[1].thaw() // the third stays dead
	nodes[0].boot()
	w.returns(nodes[0], outages[0].to)
	w.returns(nodes[1], outages[1].to)
	c.eventually("the flood is answered", func() bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return len(f.log) > 0 && f.log[len(f.log)-1].asked.After(outages[1].to)
	})
	log := f.stop()
	took := time.Since(begin)
	t.Logf("%d questions, %.0f a second, %d answers", f.asked, float64(f.asked)/took.Seconds(), len(log))
	if measuring && (f.asked < rate*int(took.Seconds())/4 || len(log) < f.asked*9/10) {
		t.Errorf("the load reached %d queries and %d answers, want a quarter of the rate and 90%% answered", f.asked, len(log))
	}
	var worst time.Duration
	for i := range log {
		s := &log[i]
		if len(s.addrs) != 3 {
			t.Errorf("an answer of %d addresses, want 3: %s", len(s.addrs), s.String())
			break
		}
		for _, o := range outages {
			if s.has(o.node) && s.asked.After(o.from) && (o.to.IsZero() || s.got.Before(o.to)) {
				worst = max(worst, s.asked.Sub(o.from))
			}
		}
	}
	figure(t, "the longest that a dead node was in answers", worst, promise)
	for i := range outages {
		outages[i].from = left
	}
	for _, text := range broken(log, outages, 0) {
		t.Errorf("the answers under load break a failover rule: %s", text)
	}
	judgeDoctored(t, log, outages)
}

// judgeDoctored changes one address in the log and checks that the wrong answer is detected.
func judgeDoctored(t *testing.T, log []sighting, outages []outage) {
	t.Helper()
	dead, end := outages[len(outages)-1], len(log)-1
	s := log[end]
	s.addrs = append([]netip.Addr{dead.node}, s.addrs[1:]...)
	if len(broken(append(slices.Clone(log[:end]), s), outages, 0)) == 0 {
		t.Error("an answer that was doctored to name a dead node was not found")
	}
}
