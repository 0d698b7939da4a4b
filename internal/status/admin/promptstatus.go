package admin

import (
	"sync"
	"time"

	"geodns/internal/control"
)

const (
	// statusPatience is how long the notifications wait for one read of the status, however many surveys need it.
	statusPatience = 2 * time.Second
	// statusStallsAfter is far longer than a busy server takes to read its status.
	statusStallsAfter = time.Minute
)

// promptStatus reads the status for the notifications and the log, which must not wait for a disk. Many services read files
// for their part of the status, or hold a lock while they write one.
type promptStatus struct {
	readAll func() control.Status
	// refresh updates the facts that are always in memory.
	refresh func(*control.Status)

	mu      sync.Mutex
	last    control.Status
	hasLast bool
	reading chan struct{} // closed when the running read ends; nil if there is none
	began   time.Time     // of the running read
}

// readStatus returns the current status. If that takes too long, it returns the last one, with the current nodes and fleet.
func (p *promptStatus) readStatus() control.Status {
	done, overdue := p.startReading()
	select {
	case <-done:
	case <-overdue:
	}
	p.mu.Lock()
	s := p.last
	p.mu.Unlock()
	p.refresh(&s) // also gives each survey its own nodes, to which it adds marks
	return s
}

// startReading starts a read unless one is running, so that a hung disk holds only one thread.
// The first read is never overdue, because nothing could replace it.
func (p *promptStatus) startReading() (done <-chan struct{}, overdue <-chan time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.reading == nil {
		p.reading = make(chan struct{})
		p.began = time.Now()
		go p.replaceLast()
	}
	if p.hasLast {
		overdue = time.After(statusPatience - time.Since(p.began))
	}
	return p.reading, overdue
}

func (p *promptStatus) replaceLast() {
	s := p.readAll()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = s
	p.hasLast = true
	close(p.reading)
	p.reading = nil
}

// isStalled implements notification.Uses.Stalled.
func (p *promptStatus) isStalled() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.reading != nil && time.Since(p.began) > statusStallsAfter
}
