package publish

import (
	"runtime"
	"sync"
)

// swapGroups lets transferred zones that were stored in one transaction enter one Snapshot. Each Snapshot
// costs a copy of the top of the zone table, which is many times the size of a small zone.
type swapGroups struct {
	mu   sync.Mutex
	open *swapGroup // nil if no draft is waiting
}

type swapGroup struct {
	list []*draft
	done chan struct{}
}

// join adds a draft to the open group. If first is true, the caller must close that group and swap it.
func (s *swapGroups) join(d *draft) (g *swapGroup, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if first = s.open == nil; first {
		s.open = &swapGroup{done: make(chan struct{})}
	}
	s.open.list = append(s.open.list, d)
	return s.open, first
}

func (s *swapGroups) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open = nil
}

// swapInGroup is like swap for one draft, but shares the work with concurrent calls.
func (ps *Programs) swapInGroup(d *draft) {
	g, first := ps.groups.join(d)
	if !first {
		<-g.done
		return
	}
	defer close(g.done)
	runtime.Gosched() // the others were woken by the same transaction, and wait for a CPU
	ps.mu.Lock()
	defer ps.mu.Unlock()
	ps.groups.close()
	ps.swapLocked(g.list)
}
