package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"geodns/internal/base/due"
	"geodns/internal/health"
)

// reportLoop sends a report when a verdict changes or a value is shared, and at least every second.
func (f *Fleet) reportLoop(ctx context.Context) {
	var sent []health.State
	var rostered time.Time // when the roster last changed
	var reported time.Time
	summarized := time.Now()
	owed := true // a report is due even if no verdict has changed
	for {
		if time.Since(summarized) > reportEvery-reportGap {
			summarized = time.Now()
			f.summarize()
		}
		r := f.updateRoster(&rostered)
		var states []health.State
		if r != nil {
			states = f.o.Voter.Ballots(r.ids)
		}
		if owed || !slices.Equal(states, sent) {
			reported = time.Now()
			f.report(r, states, 0)
			sent = states
		}
		owed = true
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Until(reported.Add(reportEvery))):
			continue
		case <-f.o.Voter.BallotsChanged():
			owed = false
		case <-f.reportNow:
		}
		due.Sleep(ctx, max(burstFor, time.Until(reported.Add(reportGap))))
		select {
		case <-f.reportNow: // this report carries what was shared meanwhile
			owed = true
		default:
		}
	}
}

// updateRoster returns this server's roster, which it brings up to date unless it changed recently.
func (f *Fleet) updateRoster(changed *time.Time) (r *roster) {
	voting := false
	f.locked(func() { r, voting = f.roster, f.voting })
	if !voting || time.Since(*changed) < rosterGap {
		return r
	}
	ids := f.o.Voter.Roster()
	if len(ids) > maxTargets {
		ids = ids[:maxTargets]
		f.problems.report(tooManyTargets, f.o.Name)
	}
	if r != nil && slices.Equal(ids, r.ids) {
		return r
	}
	if r != nil { // a secondary's first zones may arrive right after its first roster
		*changed = time.Now()
	}
	f.locked(func() {
		r = f.intern(encodeRoster(ids))
		f.roster = r
	})
	return r
}

func (f *Fleet) summarize() {
	var source Summarizer
	f.locked(func() { source = f.summarizer })
	if source == nil {
		return
	}
	s := source.FleetSummary()
	s.Geography = clip(s.Geography, 64)
	f.locked(func() { f.summary = s })
}

// report sends verdicts and the waiting shared values to every peer, heard or not. Without a roster, it
// renews the verdicts that were sent last.
func (f *Fleet) report(r *roster, states []health.State, lasts time.Duration) {
	f.mu.Lock()
	f.sequence++
	m := message{name: f.o.Name, site: f.o.Site, boot: f.boot, sequence: f.sequence, summary: f.summary, lasts: uint64(lasts.Seconds())}
	to := map[bool][]*memberlist.Node{} // by whether they are heard directly
	for _, p := range f.peers {
		to[p.direct()] = append(to[p.direct()], nodeAt(p.Name, p.Address))
	}
	shared, digests := f.renewals.replaceRepeats(f.outbox, f.peers)
	m.renews = digests
	m.acceptsRenewals = f.renewals.areAccepted() && lasts == 0 // the process after an upgrade has no copies
	f.outbox = nil
	for _, s := range f.currentStops() {
		shared = append(shared, s.message())
	}
	f.mu.Unlock()

	send := func(m *message, nodes []*memberlist.Node) {
		packet := m.encode()
		for _, n := range nodes {
			_ = f.engine.SendBestEffort(n, packet) // the peer's status shows it if reports are lost
		}
	}
	if r != nil {
		m.roster = r.hash
	}
	for more := true; more; more = len(states) > 0 { // one packet is sent even without verdicts
		states = m.fill(states)
		for heard, nodes := range to {
			m.hearsYou = heard
			send(&m, nodes)
		}
		m.first += m.count
		// Only the first packet has these.
		m.summary = Summary{}
		m.renews = nil
	}
	for _, s := range shared {
		s.name = m.name
		s.boot = m.boot
		s.sequence = m.sequence
		send(&s, slices.Concat(to[true], to[false]))
	}
}

// receiveReport applies one packet of a report. f.mu is held.
func (f *Fleet) receiveReport(p *peer, m *message) {
	now := time.Now()
	if !m.relayed {
		f.receiveDirect(p, m, now)
	}
	if m.sequence < p.sequence {
		return
	}
	// The packets of one report have the same number. Only a new one counts, so that a replay cannot keep a peer alive.
	if m.sequence > p.sequence {
		f.noteHeard(p, m, now)
	}
	if m.roster == 0 { // it renews the verdicts that were sent before
		p.votesUntil = p.heardUntil
		return
	}
	if m.first == 0 {
		p.Summary = m.summary
	}
	f.receiveVerdicts(p, m)
}

// noteHeard applies the first packet that arrives of a report. f.mu is held.
func (f *Fleet) noteHeard(p *peer, m *message, now time.Time) {
	if !p.Heard {
		f.o.Log.Info("fleet server is heard", "event", "fleet-peer-heard", "peer", p.Name, "site", p.Site, "address", p.Address)
		p.Relayed = m.relayed
	}
	p.sequence = m.sequence
	p.Heard = true
	p.LastHeard = now
	p.heardUntil = now.Add(m.countsFor())
	if f.o.Config.Self == "" { // unlike fleet.servers, fleet.join need not list every server
		p.retired = false
	}
	p.acceptsRenewals = m.acceptsRenewals
	if m.site != "" && m.site != p.Site { // the engine's gossip about a move can miss a server
		p.Site = m.site
		f.touch(p.roster)
		f.sortPeers()
	}
}

// receiveVerdicts stores the verdicts in a packet, and schedules a recount of those that have changed. f.mu is held.
func (f *Fleet) receiveVerdicts(p *peer, m *message) {
	r := f.find(m.roster, p)
	if r == nil {
		f.fetch(p, m.roster) // its previous verdicts count until they expire
		return
	}
	var err error
	f.page, err = m.verdicts(f.page[:0], len(r.ids))
	expired := !p.Heard // the packet repeats a report that no longer counts
	if err != nil || expired {
		f.problems.rejected.Add(1)
		return
	}
	f.setRoster(p, r)
	p.wanted = 0
	p.votesUntil = p.heardUntil
	old := p.verdicts[m.first:][:m.count]
	if slices.Equal(old, f.page) {
		return
	}
	dirty := f.dirtyOf(r)[m.first:]
	for i, s := range f.page {
		dirty[i] = dirty[i] || old[i] != s
	}
	copy(old, f.page)
}

func (f *Fleet) setHearsUs(p *peer, hears bool) {
	if p.HearsUs != hears {
		f.touch(p.roster) // see health.Tally.OneWay
	}
	p.HearsUs = hears
}

// fetch requests an unknown roster from a peer, unless it has just been requested from any. If the peer
// is relayed, the next request to its relays asks for the roster.
func (f *Fleet) fetch(p *peer, hash uint64) {
	asked := slices.ContainsFunc(f.peers, func(q *peer) bool { return q.wanted == hash && time.Since(q.fetched) < reportEvery/2 })
	p.wanted = hash
	if !asked && !p.Relayed && time.Since(p.fetched) >= 3*reportEvery/2 {
		p.fetched = time.Now()
		f.fetches = append(f.fetches, p.Address)
		f.joinNow.Wake()
	}
}

// expireLoop ends the votes of the peers that have fallen silent.
func (f *Fleet) expireLoop(ctx context.Context) {
	const stall = 250 * time.Millisecond
	for next := time.Now(); due.Sleep(ctx, time.Until(next)); {
		// If this process was stalled, the reports are waiting in its socket.
		if time.Since(next) > stall {
			next = time.Now().Add(stall)
			continue
		}
		f.locked(func() { next = f.expire(time.Now()) })
	}
}

// expire returns when to call it again.
func (f *Fleet) expire(now time.Time) (next time.Time) {
	next = now.Add(due.OnBeat(now, reportEvery))
	// over reports whether a deadline has passed. It also brings next forward to one that has not.
	over := func(until time.Time) bool {
		if until.After(now) && until.Before(next) {
			next = until
		}
		return !until.After(now)
	}
	f.problems.logEnded(now)
	for _, p := range f.peers {
		if p.Heard && over(p.heardUntil) {
			p.Heard = false
			p.Relayed = false
			p.HearsUs = false
			f.o.Log.Warn("fleet server is silent: its votes no longer count", "event", "fleet-peer-silent",
				"peer", p.Name, "site", p.Site, "address", p.Address,
				"remedy", "check that it is running, and that UDP from it reaches the port in fleet.listen")
		}
		if p.direct() && over(p.directUntil) {
			p.Relayed = true
			f.setHearsUs(p, false)
			f.o.Log.Warn("fleet server is heard only through other servers", "event", "fleet-peer-relayed", "peer", p.Name, "site", p.Site,
				"address", p.Address, "remedy", "check the link, and that UDP from it reaches the port in fleet.listen")
		}
		if p.roster != nil && over(p.votesUntil) {
			f.setRoster(p, nil)
		}
	}
	return next
}
