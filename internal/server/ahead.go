package server

import (
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver"
	"geodns/internal/steer/snapshot"
)

const (
	// groupSize is the number of datagrams that are parsed before the first of them is answered.
	groupSize = resolver.MaxPrefetch
	// minGroup is the number of datagrams below which looking ahead costs more than it saves.
	minGroup = 3
	// cachedRecords is the number of records up to which the data mostly stays in the CPU cache.
	cachedRecords = 100_000
)

// lookahead holds the parsed queries of a group, until they are answered in the same order. Between
// two batches the kernel evicts much of our data from the CPU cache, and fetching it for a whole
// group at once takes little longer than for one query.
type lookahead struct {
	prefetcher  resolver.Prefetcher
	snapshot    *snapshot.Snapshot // the whole group is answered from it
	minRecords  int                // cachedRecords, except in tests
	next, count int
	queries     [groupSize]prepared
}

// reset forgets the group, so that it keeps no old version in memory.
func (l *lookahead) reset() {
	for i := range l.count {
		l.queries[i].zone = nil
	}
	l.snapshot = nil
	l.next = 0
	l.count = 0
}

// prepared is a parsed query, with what was looked up for it in advance.
type prepared struct {
	req  []byte
	zone *snapshot.Served // see resolver.Request.Zone
	// account is the rate limiting key if the name itself has the records, or 0.
	account uint64
	wire.Query
}

// newDatagramWorker returns a worker that can look ahead.
func newDatagramWorker(s *Server) *worker {
	w := newWorker(s)
	w.answers.ahead = &lookahead{minRecords: cachedRecords}
	return w
}

// decideLookAhead reports whether the next group reads so much data that looking ahead saves more than it costs.
// Even with small zones, that is so if most of the last answers depended on the client's place, because the
// geolocation data is large. It starts a new count of those answers.
func (a *answerer) decideLookAhead() bool {
	mostlyLocated := 2*a.located > a.resolved
	a.located = 0
	a.resolved = 0
	return mostlyLocated || a.live.Load().Zones.Records() >= a.ahead.minRecords
}

// lookAhead announces a datagram that respond will get. A transport calls it for at most groupSize
// datagrams, and then calls prefetch. Both are optional.
func (w *worker) lookAhead(req []byte, from *addr) {
	l := w.answers.ahead
	if l.next > 0 || l.count == groupSize {
		l.reset()
	}
	if l.count == 0 {
		l.snapshot = w.answers.live.Load()
	}
	p := &l.queries[l.count]
	if w.balancers.has(from) || p.Parse(req, false) != wire.Accept {
		return
	}
	l.count++
	p.req = req
	p.zone = l.prefetcher.Add(l.snapshot, &p.Query, from.steered())
	p.account = 0
	if w.policy.mode != config.RRLOff {
		p.account = w.loadAccount(from, answerKind|uint64(p.Type), p.Name.Bytes())
	}
}

func (w *worker) prefetch() { w.answers.ahead.prefetcher.Run() }

// parse sets a.query to the parsed request, and returns the Snapshot to answer it from.
func (a *answerer) parse(req []byte, udp bool) (*snapshot.Snapshot, wire.Action) {
	if l := a.ahead; l != nil && l.next < l.count {
		if p := &l.queries[l.next]; len(req) == len(p.req) && &req[0] == &p.req[0] {
			l.next++
			a.query = p
			return l.snapshot, wire.Accept
		}
	}
	a.query = &a.alone
	return a.live.Load(), a.query.Parse(req, !udp)
}
