package checkouts

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"geodns/tests/harness"
)

// asker sends queries at a steady rate and checks every answer.
type asker struct {
	t         *testing.T
	history   *history
	questions [zones][]question
	stop      chan struct{}
	wg        sync.WaitGroup
	asked     atomic.Int64
	answered  atomic.Int64
	errors    atomic.Int64
}

// maxErrors limits the number of errors reported.
const maxErrors = 20

func newAsker(t *testing.T, h *history) *asker {
	a := &asker{t: t, history: h, stop: make(chan struct{})}
	for k := range zones {
		a.questions[k] = questionsOf(k)
	}
	return a
}

// end stops sending and waits for queries in flight.
func (a *asker) end() {
	close(a.stop)
	a.wg.Wait()
}

func (a *asker) stopped() bool {
	select {
	case <-a.stop:
		return true
	default:
		return false
	}
}

// fail reports a wrong answer.
func (a *asker) fail(format string, args ...any) {
	if a.errors.Add(1) <= maxErrors {
		a.t.Errorf(format, args...)
	}
}

// judge checks the answer to an observer's query.
func (a *asker) judge(o *observer, k, i int, reply []byte) {
	a.answered.Add(1)
	q := &a.questions[k][i]
	version, err := q.check(reply)
	if err == nil {
		err = o.see(k, version)
	}
	if err != nil {
		a.fail("%s%s: %v", q.name, zoneName(k), err)
	}
}

// pick chooses a query. Half the time, it picks the one most likely to expose mixed versions.
func (a *asker) pick(rng *rand.Rand) (k, i int) {
	k = rng.IntN(zones)
	if rng.IntN(2) == 0 {
		return k, 1 + rng.IntN(3)
	}
	return k, rng.IntN(len(a.questions[k]))
}

// conn is one client socket. Its queries are answered in order, because SO_REUSEPORT sends all
// traffic from one address and port to the same server socket.
type conn struct {
	*asker
	udp  *net.UDPConn
	sent [1 << 16]atomic.Uint32 // by message ID: zone and question, plus one
}

// over sends a total of rate queries per second from several sockets.
func (a *asker) over(port, sockets, rate int) {
	for range sockets {
		udp, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			a.t.Fatal(err)
		}
		_ = udp.SetReadBuffer(4 << 20)
		c := &conn{asker: a, udp: udp}
		a.wg.Go(func() {
			var receiving sync.WaitGroup
			receiving.Go(c.receive)
			c.send(rate / sockets)
			_ = udp.SetReadDeadline(time.Now().Add(time.Second))
			receiving.Wait()
			_ = udp.Close()
		})
	}
}

// maxBurst limits the queries sent at once after a stall.
const maxBurst = 200

func (c *conn) send(rate int) {
	rng := rand.New(rand.NewPCG(rand.Uint64(), 1))
	start, skipped := time.Now(), 0
	buf := make([]byte, 0, 512)
	for n := 0; !c.stopped(); time.Sleep(5 * time.Millisecond) { // paces the queries
		due := int(time.Since(start).Seconds()*float64(rate)) - skipped
		if late := due - n - maxBurst; late > 0 {
			skipped += late // The machine is busy, so skip some queries.
			due -= late
		}
		for ; n < due; n++ {
			k, i := c.pick(rng)
			buf = append(buf[:0], c.questions[k][i].packed...)
			id := uint16(n)
			binary.BigEndian.PutUint16(buf, id)
			c.sent[id].Store(uint32(k<<16|i) + 1)
			if _, err := c.udp.Write(buf); err == nil {
				c.asked.Add(1)
			}
		}
	}
}

func (c *conn) receive() {
	o := &observer{h: c.history}
	buf := make([]byte, 4096)
	for {
		n, err := c.udp.Read(buf)
		if err != nil {
			return
		}
		if n < headerLen {
			c.fail("a reply of %d octets", n)
			continue
		}
		what := c.sent[binary.BigEndian.Uint16(buf)].Swap(0)
		if what == 0 {
			continue // The response is so late that its ID has been reused.
		}
		c.judge(o, int(what-1)>>16, int(what-1)&0xffff, buf[:n])
	}
}

// exchange sends one message and returns the reply to it.
type exchange func(query []byte) (reply []byte, err error)

// dial returns an exchange with a server.
func dial(t *testing.T, port int) exchange {
	udp, err := net.DialUDP("udp", nil, &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = udp.Close() })
	buf, id := make([]byte, 4096), uint16(0)
	return func(query []byte) ([]byte, error) {
		id++
		out := append([]byte(nil), query...)
		binary.BigEndian.PutUint16(out, id)
		if _, err := udp.Write(out); err != nil {
			return nil, err
		}
		for start := time.Now(); ; {
			_ = udp.SetReadDeadline(time.Now().Add(time.Second))
			n, err := udp.Read(buf)
			if os.IsTimeout(err) && time.Since(start) < bound {
				_, err = udp.Write(out) // a busy machine drops datagrams
			}
			if err != nil {
				return nil, err
			}
			if n >= headerLen && binary.BigEndian.Uint16(buf) == id {
				return buf[:n], nil
			}
		}
	}
}

// version sends the query, and returns the version that answers it.
func (q *question) version(ask exchange) (int, error) {
	reply, err := ask(q.packed)
	if err != nil {
		return -1, err
	}
	return q.check(reply)
}

// await polls until every zone is served at the wanted version, and returns how long that took.
func (a *asker) await(ask exchange, want *versions, bound time.Duration) (time.Duration, error) {
	start := time.Now()
	for k := range zones {
		var got int
		var err error
		if !harness.Within(bound-time.Since(start), time.Millisecond, func() bool {
			got, err = a.questions[k][0].version(ask)
			return err == nil && got == want[k]
		}) {
			return 0, fmt.Errorf("%s is not served in version %d within %v: version %d, %v", zoneName(k), want[k], bound, got, err)
		}
	}
	return time.Since(start), nil
}

// whole sends every query and expects the wanted versions. A lagging server may still pass through
// other versions, because await may have seen an earlier occurrence of the same one.
func (a *asker) whole(ask exchange, want *versions) {
	start := time.Now()
	for k := range zones {
		for i := range a.questions[k] {
			q := &a.questions[k][i]
			var got int
			var err error
			harness.Within(bound-time.Since(start), time.Millisecond, func() bool {
				got, err = q.version(ask)
				return err != nil || got == want[k]
			})
			if err != nil || got != want[k] {
				a.fail("at the end %s%s is of version %d, want %d: %v", q.name, zoneName(k), got, want[k], err)
			}
		}
	}
}
