package transfer

import (
	"net/netip"
	"sync"
	"time"

	"geodns/internal/limit"
)

// slotWait is how long a transfer waits for a slot. A refused secondary may not retry for hours.
const slotWait = 5 * time.Second

// slots limits concurrent outgoing transfers. The last quarter is reserved for clients that have no
// transfer running, so that a few slow readers cannot starve the others.
type slots struct {
	size    int
	reached *limit.Counts

	mu    sync.Mutex
	used  int
	held  map[netip.Prefix]int // by client
	freed chan struct{}        // closed and replaced by each release
}

func newSlots(size int, reached *limit.Counts) *slots {
	return &slots{size: size, reached: reached, held: map[netip.Prefix]int{}, freed: make(chan struct{})}
}

// clientOf returns the IPv4 address or IPv6 /64.
func clientOf(a netip.Addr) netip.Prefix {
	a = a.Unmap()
	return netip.PrefixFrom(a, min(64, a.BitLen())).Masked()
}

// take waits until a transfer may start. It returns false after slotWait.
func (s *slots) take(from netip.Addr) bool {
	retry := s.try(from)
	if retry != nil {
		s.reached.Add(limit.TransfersOut)
	}
	for timeout := time.After(slotWait); retry != nil; retry = s.try(from) {
		select {
		case <-retry:
		case <-timeout:
			return false
		}
	}
	return true
}

// try takes a slot and returns nil, or returns a channel that signals when to try again.
func (s *slots) try(from netip.Addr) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	client := clientOf(from)
	if s.used >= s.size || s.used >= s.size*3/4 && s.held[client] > 0 {
		return s.freed
	}
	s.used++
	s.held[client]++
	return nil
}

func (s *slots) release(from netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	client := clientOf(from)
	s.used--
	if s.held[client]--; s.held[client] == 0 {
		delete(s.held, client)
	}
	close(s.freed)
	s.freed = make(chan struct{})
}
