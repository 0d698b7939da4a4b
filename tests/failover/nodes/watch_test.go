package nodes

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// sighting is one recorded answer, with timestamps.
type sighting struct {
	asked time.Time // just before the query was sent
	got   time.Time // just after the response arrived
	rcode int
	ttl   uint32
	addrs []netip.Addr // in the order of the answer
	names []string     // MX and SRV targets
	// serial is set for SOA answers.
	serial uint32
}

func (s *sighting) has(a netip.Addr) bool { return slices.Contains(s.addrs, a) }

// outage is a period during which a node was down.
type outage struct {
	node     netip.Addr
	from, to time.Time // to is zero if the node is still down
}

// broken returns the first few answers that missed the failover deadline. Such an answer includes a
// node that had been down too long when the query was sent, and was still down when the response
// arrived.
func broken(log []sighting, outages []outage, within time.Duration) (wrong []string) {
	const most = 5
	for i := range log {
		s := &log[i]
		for _, o := range outages {
			late := s.asked.Sub(o.from)
			if s.has(o.node) && late > within && (o.to.IsZero() || s.got.Before(o.to)) {
				if wrong = append(wrong, fmt.Sprintf("%s was still down, and was answered %v after it had to be out", o.node, (late-within).Round(time.Millisecond))); len(wrong) == most {
					return wrong
				}
			}
		}
	}
	return wrong
}

// watcher repeats one query continuously.
type watcher struct {
	t     *testing.T
	name  string
	pause time.Duration // between an answer and the next query
	stop  func()
	ended chan struct{}

	mu   sync.Mutex
	log  []sighting
	lost atomic.Int64 // unanswered queries
	// timeout is how long a query is waited for, as a time.Duration.
	timeout atomic.Int64
}

// gap is the pause between the queries of a watcher that measures times or counts answers.
const gap = 2 * time.Millisecond

// The pauses of other watchers. Only the measuring run needs to know the exact time of a change.
var (
	usualGap = either(gap, 25*time.Millisecond)
	// siteGap and trioGap are longer, because many watchers run at once.
	siteGap = either(5*gap, 80*time.Millisecond)
	trioGap = either(20*gap, 80*time.Millisecond)
)

var stalledAtStart = regexp.MustCompile(`"address":"([^"]+)".*"from":"unknown","to":"down","reason":"timeout after 800ms`)

// watch starts querying a name in the zone. from is an optional source address.
func (c *cluster) watch(name string, qtype uint16, from string) *watcher {
	c.t.Helper()
	return c.watchEvery(usualGap, name, qtype, from)
}

// watchEvery is like watch, with another pause between queries.
func (c *cluster) watchEvery(pause time.Duration, name string, qtype uint16, from string) *watcher {
	c.t.Helper()
	// The first probe alone decides a verdict, so even stallProof can't keep a stalled node up.
	stalled := stalledAtStart.FindAllStringSubmatch(c.server.Log(), -1)
	for _, m := range stalled {
		c.finds("up", netip.MustParseAddr(m[1]))
	}
	full := dns.Fqdn(name + "." + origin)
	if name == "" {
		full = origin
	}
	d := net.Dialer{}
	if from != "" {
		d.LocalAddr = &net.UDPAddr{IP: net.ParseIP(from)}
	}
	conn, err := d.Dial("udp", c.server.Addr())
	if err != nil {
		c.t.Fatal(err)
	}
	w := observe(c.t, conn, full, qtype, pause)
	if stalled != nil {
		w.watchFor(every) // answers follow the log
		w.mu.Lock()
		w.log = nil
		w.mu.Unlock()
	}
	w.until("is answered", time.Now(), func(*sighting) bool { return true })
	return w
}

// observe starts querying over conn, pausing after each response.
func observe(t *testing.T, conn net.Conn, name string, qtype uint16, pause time.Duration) *watcher {
	w := &watcher{t: t, name: name, pause: pause, ended: make(chan struct{})}
	w.timeout.Store(int64(4 * time.Second))
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-w.ended:
				return
			case <-time.After(pause):
				w.ask(conn, qtype)
			}
		}
	})
	w.stop = sync.OnceFunc(func() {
		close(w.ended)
		wg.Wait()
		_ = conn.Close()
	})
	t.Cleanup(w.stop)
	return w
}

// ask sends one query and records the answer.
func (w *watcher) ask(conn net.Conn, qtype uint16) {
	m := new(dns.Msg)
	m.SetQuestion(w.name, qtype)
	m.SetEdns0(1232, false)
	packed, err := m.Pack()
	if err != nil {
		w.t.Error(err)
		return
	}
	s := sighting{asked: time.Now()}
	_ = conn.SetDeadline(s.asked.Add(time.Duration(w.timeout.Load())))
	if _, err := conn.Write(packed); err != nil {
		w.lost.Add(1)
		return
	}
	buf := make([]byte, 4096)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			w.lost.Add(1)
			return
		}
		r := new(dns.Msg)
		if err := r.Unpack(buf[:n]); err != nil {
			w.t.Errorf("an answer can't be read: %v", err)
			return
		}
		if r.Id == m.Id {
			s.got = time.Now()
			s.read(r)
			break
		}
	}
	w.mu.Lock()
	w.log = append(w.log, s)
	w.mu.Unlock()
}

// read extracts the relevant fields from a response.
func (s *sighting) read(r *dns.Msg) {
	s.rcode = r.Rcode
	for _, rr := range r.Answer {
		s.ttl = rr.Header().Ttl
		switch rr := rr.(type) {
		case *dns.A:
			a, _ := netip.AddrFromSlice(rr.A.To4())
			s.addrs = append(s.addrs, a)
		case *dns.AAAA:
			a, _ := netip.AddrFromSlice(rr.AAAA)
			s.addrs = append(s.addrs, a)
		case *dns.MX:
			s.names = append(s.names, rr.Mx)
		case *dns.SOA:
			s.serial = rr.Serial
		}
	}
}

// sightings returns the answers so far. The caller must not change them.
func (w *watcher) sightings() []sighting {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clip(w.log)
}

// until waits for and returns a matching answer to a query sent after the given time.
func (w *watcher) until(what string, after time.Time, is func(*sighting) bool) sighting {
	w.t.Helper()
	var last sighting
	seen := 0
	if !harness.Within(patience, w.pause, func() bool {
		for log := w.sightings(); seen < len(log); seen++ {
			if last = log[seen]; last.asked.After(after) && is(&last) {
				return true
			}
		}
		return false
	}) {
		w.t.Fatalf("%s: not within %v that it %s; the last answer is %s", w.name, patience, what, last.String())
	}
	return last
}

// String summarises the answer.
func (s *sighting) String() string {
	var words []string
	for _, a := range s.addrs {
		words = append(words, a.String())
	}
	words = append(words, s.names...)
	if s.serial != 0 {
		words = append(words, fmt.Sprint("serial ", s.serial))
	}
	return fmt.Sprintf("%s [%s]", dns.RcodeToString[s.rcode], strings.Join(words, " "))
}

// leaves waits until a failed node is removed from the answers, and returns how long after the
// failure it last appeared.
func (w *watcher) leaves(n *node, died time.Time) time.Duration {
	w.t.Helper()
	first := w.until("no longer names "+n.addr.String(), died, func(s *sighting) bool { return !s.has(n.addr) })
	took := time.Duration(0)
	for _, s := range w.sightings() {
		if s.got.After(died) && s.asked.Before(first.asked) && s.has(n.addr) {
			took = max(took, s.asked.Sub(died))
		}
	}
	return took
}

// rests waits until 100 answers in a row lack the nodes, and returns a time when they had
// left. Unlike leaves, it works if each answer has only some of the live nodes.
func (w *watcher) rests(nodes ...netip.Addr) (since time.Time) {
	w.t.Helper()
	n := 0
	w.until(fmt.Sprint("no longer names ", nodes), time.Now(), func(s *sighting) bool {
		if n++; slices.ContainsFunc(nodes, s.has) {
			n = 0
		} else if n == 30 { // the first few may lack them by chance
			since = s.got
		}
		return n == 100
	})
	return since
}

// returns waits until a recovered node appears in an answer, and returns how long that took.
func (w *watcher) returns(n *node, since time.Time) time.Duration {
	w.t.Helper()
	return w.until("names "+n.addr.String()+" again", since, func(s *sighting) bool { return s.has(n.addr) }).asked.Sub(since)
}

// always checks every answer to a query sent after the given time, and reports each kind of problem
// once.
func (w *watcher) always(after time.Time, wrong func(*sighting) string) {
	w.t.Helper()
	select {
	case <-w.ended:
	default:
		w.until("is answered", after, func(*sighting) bool { return true })
	}
	told := map[string]bool{}
	n := 0
	for _, s := range w.sightings() {
		if s.asked.Before(after) {
			continue
		}
		n++
		if text := wrong(&s); text != "" && !told[text] {
			told[text] = true
			w.t.Errorf("wrong answer for %s: %s: %s", w.name, text, s.String())
		}
	}
	if n == 0 {
		w.t.Errorf("%s: there were no answers to judge", w.name)
	}
}

// path returns the addresses in the answers so far, without repeats.
func (w *watcher) path() (list [][]netip.Addr) {
	for _, s := range w.sightings() {
		list = append(list, s.addrs)
	}
	return slices.CompactFunc(list, sameAddrs)
}

// named fails the test unless the answers were these single addresses, one after the other.
func (w *watcher) named(want ...netip.Addr) {
	w.t.Helper()
	if path := w.path(); len(path) != len(want) || !slices.Equal(slices.Concat(path...), want) {
		w.t.Errorf("%s: the answers were %v, want %v", w.name, path, want)
	}
}

// judge stops the watcher, and fails the test for lost queries, or if a node was answered again
// during its outage. The measuring run also enforces the deadline for leaving.
func (w *watcher) judge(outages []outage, within time.Duration) {
	w.t.Helper()
	w.stop()
	log := w.sightings()
	if !measuring {
		outages, within = slices.Clone(outages), 0
		for i, o := range outages {
			if left := slices.IndexFunc(log, func(s sighting) bool { return s.asked.After(o.from) && !s.has(o.node) }); left >= 0 {
				outages[i].from = log[left].got
			}
		}
	}
	for _, text := range broken(log, outages, within) {
		w.t.Errorf("the answers for %s break a failover rule: %s", w.name, text)
	}
	w.pauses()
	if lost, all := w.lost.Load(), int64(len(log)); lost > all/100 {
		w.t.Errorf("%s: %d questions without an answer, %d with one", w.name, lost, all)
	}
}

// pauses logs gaps in the traffic if the test failed, since a stalled machine is a likely cause.
func (w *watcher) pauses() {
	var most time.Duration
	log := w.sightings()
	for i := 1; i < len(log); i++ {
		most = max(most, log[i].got.Sub(log[i-1].got))
	}
	if w.t.Failed() {
		w.t.Logf("%s: the longest time without an answer was %v", w.name, most.Round(time.Millisecond))
	}
}

// watchFor waits until the server has answered for d. Unlike a sleep, it does not count a stall, during which
// nothing could have gone wrong.
func (w *watcher) watchFor(d time.Duration) {
	w.t.Helper()
	last, longestGap := time.Now(), max(250*time.Millisecond, 2*w.pause)
	time.Sleep(d) // the least that it takes
	w.until("is answered for a while", last, func(s *sighting) bool {
		d, last = d-min(s.got.Sub(last), longestGap), s.got
		return d <= 0
	})
}

// stays checks that the answers remain correct for d.
func (w *watcher) stays(d time.Duration, wrong func(*sighting) string) {
	w.t.Helper()
	from := time.Now()
	w.watchFor(d)
	w.always(from, wrong)
}

// keeps checks that the answers have exactly the given addresses for a moment.
func (w *watcher) keeps(why string, list ...netip.Addr) {
	w.t.Helper()
	w.stays(moment, func(s *sighting) string {
		if !sameAddrs(s.addrs, list) {
			return why
		}
		return ""
	})
}

// distribution prints the measured times. In the measuring run, none may exceed bound.
func distribution(t *testing.T, what string, took []time.Duration, bound time.Duration) {
	t.Helper()
	slices.Sort(took)
	at := func(share float64) time.Duration {
		return took[min(int(math.Ceil(share*float64(len(took))))-1, len(took)-1)].Round(time.Millisecond)
	}
	figure(t, fmt.Sprintf("%s, %d times: median %v, 99%% %v, most", what, len(took), at(.5), at(.99)), at(1), bound)
}

// Missed deadlines are detected in a tampered log, and not in a correct one.
func TestBroken(t *testing.T) {
	t.Parallel()
	a, b := netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")
	t0 := time.Now()
	at := func(ms int) time.Time { return t0.Add(time.Duration(ms) * time.Millisecond) }
	seen := func(ms int, addrs ...netip.Addr) sighting {
		return sighting{asked: at(ms), got: at(ms + 1), addrs: addrs}
	}
	honest := []sighting{seen(0, a, b), seen(990, a, b), seen(1640, a, b), seen(1660, b), seen(2999, b), seen(3001, a, b), seen(9000, a, b)}
	outages := []outage{{a, at(1000), at(3000)}}
	tests := []struct {
		name    string
		doctor  func(log []sighting) []sighting
		outages []outage
		wrong   int
	}{
		{"honest", nil, outages, 0},
		{"named a little too late", func(l []sighting) []sighting { return append(l, seen(1660, a)) }, outages, 1},
		{"named right before it returns", func(l []sighting) []sighting { return append(l, seen(2990, b, a)) }, outages, 1},
		{"the answer came after it had returned", func(l []sighting) []sighting { return append(l, seen(2999, a)) }, outages, 0},
		{"never returned", nil, []outage{{a, at(1000), time.Time{}}}, 2},
		{"the other one died", nil, []outage{{b, at(1000), at(3000)}}, 1},
		{"many", func(l []sighting) []sighting { return append(l, slices.Repeat([]sighting{seen(2000, a)}, 100)...) }, outages, 5},
	}
	for _, tt := range tests {
		log := slices.Clone(honest)
		if tt.doctor != nil {
			log = tt.doctor(log)
		}
		if wrong := broken(log, tt.outages, 650*time.Millisecond); len(wrong) != tt.wrong {
			t.Errorf("%s: %d findings, want %d: %q", tt.name, len(wrong), tt.wrong, wrong)
		}
	}
}
