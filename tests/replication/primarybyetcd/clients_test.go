package primarybyetcd

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// Each server gets updates and queries at these intervals, whether or not it has answered the earlier ones.
const (
	updateEvery = time.Second
	queryEvery  = 250 * time.Millisecond
)

func (m *machine) ask(name string, t uint16) (*dns.Msg, error) {
	r, _, err := (&dns.Client{Timeout: harness.Patience}).Exchange(new(dns.Msg).SetQuestion(name, t).SetEdns0(1232, true), m.Addr+":53")
	return r, err
}

// signedAnswer returns an error unless fixedRecord is served with its address and a signature. key, if not nil, must have made that.
func (m *machine) signedAnswer(key *dns.DNSKEY) error {
	r, err := m.ask("fixed."+origin, dns.TypeA)
	if err != nil {
		return err
	}
	if len(r.Answer) != 2 || dns.Field(r.Answer[0], 1) != "192.0.2.1" || r.Answer[1].Header().Rrtype != dns.TypeRRSIG {
		return fmt.Errorf("fixed is %s %v, want 192.0.2.1 with a signature", dns.RcodeToString[r.Rcode], r.Answer)
	}
	if key == nil {
		return nil
	}
	return r.Answer[1].(*dns.RRSIG).Verify(key, r.Answer[:1])
}

// awaitAnswers waits for a server's first answer. From then on, no query to it may fail.
func (m *machine) awaitAnswers() {
	m.c.Helper()
	m.c.await(m.Name+" answers", func() error { return m.signedAnswer(nil) })
	m.liveSince.CompareAndSwap(nil, new(time.Now()))
}

// update adds or deletes a name, and returns nil if that was acknowledged.
func (m *machine) update(network, name string, add bool) error {
	_, zone, _ := strings.Cut(name, ".")
	msg := new(dns.Msg).SetUpdate(zone)
	records := []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: name, Rrtype: dns.TypeA, Ttl: 60}, A: net.IPv4(192, 0, 2, 200)}}
	if add {
		msg.Insert(records)
	} else {
		msg.RemoveName(records)
	}
	return harness.SendUpdate(msg, network, m.Addr+":53", keyName, secret)
}

// ack is an acknowledged update.
type ack struct {
	name     string
	added    bool
	by       *machine
	sent, at time.Time
}

// clients updates and queries all servers, and remembers what was acknowledged.
type clients struct {
	c                 *cluster
	key               *dns.DNSKEY
	stop              func()
	queries, failures atomic.Int64
	paused            atomic.Bool // no updates are sent

	mu      sync.Mutex
	acks    []ack
	checked int            // the number of acks that verify has seen
	latest  map[string]ack // by name; a name is absent while its deletion is unacknowledged
	// spare lists the names to delete. verify has seen them, so a deletion cannot hide a loss.
	spare []string
}

func (c *cluster) startClients() *clients {
	r, err := c.servers[0].ask(origin, dns.TypeDNSKEY)
	if err != nil || len(r.Answer) == 0 {
		c.Fatalf("the query for DNSKEY returned %v, %v; want a key", r, err)
	}
	l := &clients{c: c, key: r.Answer[0].(*dns.DNSKEY), latest: map[string]ack{}}
	l.start()
	return l
}

// start sends updates and queries until stop. The cluster's list of servers must not change meanwhile.
func (l *clients) start() {
	c := l.c
	var inFlight sync.WaitGroup
	inTurn := func(every time.Duration, do func(*machine)) (stop func()) {
		return harness.Repeat(c, every/time.Duration(len(c.servers)), func(i int) {
			inFlight.Go(func() { do(c.servers[i%len(c.servers)]) })
		})
	}
	stopUpdates := inTurn(updateEvery, func(s *machine) {
		if !l.paused.Load() {
			_ = l.update(s) // only an acknowledgement is a promise
		}
	})
	stopQueries := inTurn(queryEvery, func(s *machine) { l.query(s, l.key) })
	l.stop = func() {
		stopUpdates()
		stopQueries()
		inFlight.Wait()
	}
	c.Cleanup(l.stop)
}

func (l *clients) query(s *machine, key *dns.DNSKEY) {
	live := s.liveSince.Load()
	if live == nil {
		return
	}
	l.queries.Add(1)
	if err := s.signedAnswer(key); err != nil && s.liveSince.Load() == live && l.failures.Add(1) <= 5 {
		l.c.Errorf("%s a query to %s failed: %v", clock(time.Now()), s.Name, err)
	}
}

// update adds a new name. Two of five calls delete an earlier one instead.
func (l *clients) update(s *machine) error {
	n := l.c.names.Add(1)
	a := ack{name: fmt.Sprintf("u%d.%s", n, origin), added: true, by: s, sent: time.Now()}
	l.mu.Lock()
	if n%5 < 2 && len(l.spare) > 0 {
		a.name, a.added, l.spare = l.spare[0], false, l.spare[1:]
		delete(l.latest, a.name)
	}
	l.mu.Unlock()
	if err := s.update("tcp", a.name, a.added); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	a.at = time.Now()
	l.acks, l.latest[a.name] = append(l.acks, a), a
	return nil
}

func (l *clients) acknowledged() []ack {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.acks
}

// awaitChanges waits until each server has acknowledged an update that was sent after since. It returns how long that took.
func (l *clients) awaitChanges(since time.Time, servers []*machine) (took time.Duration) {
	l.c.Helper()
	for _, s := range servers {
		took = max(took, l.awaitAny(since, s))
	}
	return took
}

// awaitAny is like awaitChanges, but one of the servers is enough.
func (l *clients) awaitAny(since time.Time, servers ...*machine) (took time.Duration) {
	l.c.Helper()
	l.c.await("an update is acknowledged", func() error {
		for _, a := range l.acknowledged() {
			if a.sent.After(since) && slices.Contains(servers, a.by) {
				took = a.at.Sub(since)
				return nil
			}
		}
		return fmt.Errorf("none by %v since %s", servers, clock(since))
	})
	return took
}

// longestPause returns the longest time after since in which no server acknowledged an update.
func (l *clients) longestPause(since time.Time) (longest time.Duration) {
	for _, a := range l.acknowledged() {
		if a.at.After(since) {
			longest, since = max(longest, a.at.Sub(since)), a.at
		}
	}
	return longest
}

// verify waits until all servers have the updates that were acknowledged since its last call.
func (l *clients) verify() {
	l.c.Helper()
	fresh := l.acknowledged()[l.checked:]
	l.awaitServed(fresh)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.checked += len(fresh)
	for _, a := range fresh {
		if a.added {
			l.spare = append(l.spare, a.name)
		}
	}
}

// finish stops the clients, and verifies all names again.
func (l *clients) finish() {
	l.c.Helper()
	l.awaitChanges(time.Now(), l.c.servers)
	l.stop()
	l.awaitServed(slices.Collect(maps.Values(l.latest)))
	l.c.Logf("%d acknowledged updates were kept; %d of %d queries failed", len(l.acks), l.failures.Load(), l.queries.Load())
}

func (l *clients) awaitServed(acks []ack) {
	l.c.Helper()
	for _, s := range l.c.servers {
		for _, a := range acks {
			l.c.await(s.Name+" serves an acknowledged update", func() error {
				r, err := s.ask(a.name, dns.TypeA)
				if err == nil && (!r.Authoritative || len(r.Answer) > 0 != a.added) {
					return fmt.Errorf("%s is %s %v, but %s acknowledged added=%t at %s",
						a.name, dns.RcodeToString[r.Rcode], r.Answer, a.by.Name, a.added, clock(a.at))
				}
				return err
			})
		}
	}
}

// clock formats a time for comparison with the servers' logs.
func clock(t time.Time) string { return t.Format("15:04:05.000") }
