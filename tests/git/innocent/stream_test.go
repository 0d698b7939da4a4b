package innocent

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// updateStream adds ACME challenges to a zone, through all members in turn. Its methods do nothing if it is nil.
type updateStream struct {
	c    *company
	zone string
	stop func()

	mu           sync.Mutex
	acknowledged []dns.RR
}

func (c *company) startUpdates(zone string) *updateStream {
	s := &updateStream{c: c, zone: zone}
	stopping := make(chan struct{})
	var sending sync.WaitGroup
	s.stop = sync.OnceFunc(func() {
		close(stopping)
		sending.Wait()
	})
	c.t.Cleanup(s.stop)
	sending.Go(func() {
		for n := 0; ; n++ {
			select {
			case <-stopping:
				return
			case <-time.After(200 * time.Millisecond): // paces the updates
				s.add(c.Members[n%c.members], n)
			}
		}
	})
	return s
}

func (s *updateStream) makeChallenge(n int) dns.RR {
	header := dns.RR_Header{Name: fmt.Sprintf("_acme-challenge.host%d.%s.", n, s.zone), Rrtype: dns.TypeTXT, Class: dns.ClassINET, Ttl: 60}
	return &dns.TXT{Hdr: header, Txt: []string{"token"}}
}

// add ignores a failure, as a client does that tries again later.
func (s *updateStream) add(m *harness.Machine, n int) {
	update := new(dns.Msg).SetUpdate(s.zone + ".")
	update.Insert([]dns.RR{s.makeChallenge(n)})
	if sendUpdate(m, update) == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.acknowledged = append(s.acknowledged, s.makeChallenge(n))
	}
}

func (s *updateStream) listAcknowledged() []dns.RR {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.acknowledged)
}

// checkAcknowledged requires every acknowledged update on each running name server.
func (s *updateStream) checkAcknowledged() error {
	if s == nil {
		return nil
	}
	for _, rr := range s.listAcknowledged() {
		for _, m := range s.c.listNameServers() {
			if m.Group == 0 {
				continue
			}
			if err := expectAnswer(m, s.c.outsider, question{s.zone, rr.Header().Name, dns.TypeTXT}, []string{describe(rr)}); err != nil {
				return fmt.Errorf("an acknowledged update is missing: %w", err)
			}
		}
	}
	return nil
}

// end waits until updates are accepted again. It then checks them all, and deletes them.
func (s *updateStream) end() {
	if s == nil {
		return
	}
	sofar := len(s.listAcknowledged())
	harness.Await(s.c.t, "another update is acknowledged", func() bool { return len(s.listAcknowledged()) > sofar })
	s.stop()
	s.c.await(s.checkAcknowledged)
	for some := range slices.Chunk(s.listAcknowledged(), 100) {
		update := new(dns.Msg).SetUpdate(s.zone + ".")
		update.Remove(some)
		s.c.must(sendUpdate(s.c.findPrimary(), update))
	}
}
