package primarybyetcd

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
)

// ownAck is an update that a server acknowledged as the primary of a term, so without relaying it.
type ownAck struct {
	by       string
	term     uint64
	sent, at time.Time
}

// primaries checks that no two primaries acknowledge updates.
type primaries struct {
	stop func()
	mu   sync.Mutex
	acks []ownAck
}

// watch sends updates to each server that calls itself the primary, until stop.
func (p *primaries) watch(load *clients) {
	var stops []func()
	for _, s := range load.c.servers {
		stops = append(stops, harness.Repeat(load.c, updateEvery, func(int) {
			term, sent := s.ownTerm(), time.Now()
			if term == 0 || load.update(s) != nil {
				return
			}
			acked := ownAck{s.Name, term, sent, time.Now()}
			if s.ownTerm() != term {
				return // the server may have relayed the update
			}
			if err := p.add(acked); err != nil {
				load.c.Error(err)
			}
		}))
	}
	p.stop = func() {
		for _, stop := range stops {
			stop()
		}
	}
}

// ownTerm returns the term in which the server calls itself the primary, or 0.
func (m *machine) ownTerm() uint64 {
	status, err := m.status()
	if err != nil || status.Role == nil || status.Role.Primary != m.Name {
		return 0
	}
	return status.Role.Term
}

// add returns an error if the acknowledgement contradicts an earlier one.
func (p *primaries) add(a ownAck) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	earlier := p.acks
	p.acks = append(p.acks, a)
	for _, b := range earlier {
		sharedTerm := a.term == b.term && a.by != b.by
		if sharedTerm || a.outlives(b) || b.outlives(a) {
			return fmt.Errorf("two primaries acknowledged updates, want one: %v, and %v", b, a)
		}
	}
	return nil
}

// outlives reports whether a's update was sent after the primary of a later term had acknowledged b's.
func (a ownAck) outlives(b ownAck) bool { return a.term < b.term && a.sent.After(b.at) }

func (a ownAck) String() string {
	return fmt.Sprintf("%s in term %d from %s to %s", a.by, a.term, clock(a.sent), clock(a.at))
}

func TestTwoPrimariesAreFound(t *testing.T) {
	during := func(by string, term uint64, sent, at int64) ownAck {
		return ownAck{by, term, time.Unix(sent, 0), time.Unix(at, 0)}
	}
	first := during("ns1", 2, 10, 11)
	for second, wrong := range map[ownAck]bool{
		during("ns1", 2, 12, 13): false,
		during("ns2", 3, 12, 13): false,
		during("ns2", 1, 9, 13):  false, // a late response of the former primary
		during("ns2", 2, 12, 13): true,
		during("ns2", 1, 12, 13): true,
		during("ns2", 3, 8, 9):   true,
	} {
		p := primaries{acks: []ownAck{first}}
		if err := p.add(second); (err != nil) != wrong {
			t.Errorf("%v after %v gives %v, want an error: %t", second, first, err, wrong)
		}
	}
}
