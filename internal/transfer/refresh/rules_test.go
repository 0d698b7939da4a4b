package refresh

import (
	"fmt"
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/failoversync"
	"geodns/internal/transfer/fetch"
)

// The rules that TestOutages checks:
//
//	converge  A newer version at a primary that stays up arrives within the longer SOA interval.
//	refresh   A copy is confirmed again within the refresh interval while its primary stays up.
//	notify    An announced version arrives promptly, or within the retry interval of the sender's
//	          return. A restart does not change that.
//	full      A requested full transfer happens within the retry interval of a primary being up.
//	return    When a dead primary returns, the zones that have failed for lack of it query it promptly.
//	dead      A dead primary gets at most one request per second.
//	loop      A zone's requests are bounded in any state.
//	expiry    A copy is served until exactly its expire interval after the last confirmation.
//	link      Link is Connected only if a primary was usable recently, and always if one has been for a while.
//	status    Status and Counts agree with what is served. A removed zone is left alone.
//
// "Promptly" is within soon if all the zone's primaries are up, whatever the other primaries do.
// Otherwise it is within late of the last act, which allows for requests to hung primaries.
const (
	soon = 10 * time.Second
	late = 90 * time.Second
)

// facts is what the rules need to know about a zone.
type facts struct {
	steady      time.Time // last change to its primaries, their versions, its copy or the process
	repointed   time.Time // last change to its list of primaries
	confirmed   time.Time // last response with the copy's serial, or last transfer
	confirmedBy *simPrimary
	usable      time.Time // when a primary last had a version that the zone could use
	failing     time.Time // since when Status has shown an error, or zero
	full        bool      // a full transfer was requested
	notices     []notice
	returned    *simPrimary // a primary that it must query promptly
	// answered and unanswered limit its requests.
	answered, unanswered allowance
}

// notice is a genuine NOTIFY whose version has not arrived.
type notice struct {
	from   *simPrimary
	serial uint32
	at     time.Time
	// vague is set if the Refresher does not know the serial. It may then give up on the sender.
	vague bool
}

// allowance permits left events, plus one per interval since the given time.
type allowance struct {
	since time.Time
	left  int
}

func (a *allowance) spend(interval time.Duration) (ok bool) {
	a.left--
	return a.left+int(time.Since(a.since)/interval) >= 0
}

func (m *model) fail(z *simZone, rule, format string, args ...any) {
	if m.broken == "" {
		if z != nil {
			rule += " for " + z.name
		}
		m.broken = "rule " + rule + ": " + fmt.Sprintf(format, args...)
		m.note("the rule is broken")
	}
}

func (m *model) disturb() {
	m.acted = time.Now()
	for _, z := range m.zones {
		z.answered, z.unanswered = allowance{m.acted, 80}, allowance{m.acted, 40}
	}
}

func (m *model) restarted() {
	m.disturb()
	m.started = m.acted
	for _, p := range m.primaries {
		p.dead = time.Time{}
	}
	for _, z := range m.zones {
		z.steady, z.failing, z.returned, z.confirmedBy = m.acted, time.Time{}, nil, nil
		if z.copy == nil {
			z.notices = nil // there are no stored timers without a copy
		}
		for i := range z.notices {
			z.notices[i].vague = true
		}
	}
}

func (z *simZone) configure(primaries []*simPrimary) {
	if !slices.Equal(z.primaries, primaries) { // the same list starts no refresh, so the earlier failure stands
		z.failing = time.Time{}
	}
	if z.primaries = primaries; primaries == nil {
		z.copy, z.timers, z.full = nil, nil, false
	}
	z.repointed = time.Now()
	z.steady, z.notices, z.returned, z.confirmedBy = time.Now(), nil, nil, nil
}

// changed notes that a primary's condition has changed.
func (m *model) changed(p *simPrimary) {
	// A zone that failed before the primary was marked dead finds that out at its next retry.
	long := time.Now().Add(-max(m.retry, maxRetry) - late)
	for _, z := range m.zones {
		if z.returned == p {
			z.returned = nil
		}
		if p.last == z && z.repointed.After(p.dead) {
			continue
		}
		if p.is == up && !p.dead.IsZero() && slices.Contains(z.primaries, p) && !z.failing.IsZero() &&
			(p.dead.Before(long) || p.last == z || z.failing.After(p.dead.Add(late))) {
			z.returned = p
		}
	}
}

func (m *model) requested(z *simZone, p *simPrimary, is condition) {
	if z.returned == p {
		z.returned = nil
	}
	limit, interval := &z.answered, 30*time.Second
	if is.silent() {
		limit, interval = &z.unanswered, time.Second
	}
	if z.monitored {
		interval = pulseRetry / 15 // each attempt of a poll queries every primary
	}
	if !limit.spend(interval) {
		m.fail(z, "loop", "too many requests to %v", p.addr)
	}
	if z.monitored || !is.silent() || p.dead.IsZero() {
		return
	}
	if time.Since(p.dead) >= firstBackOff {
		p.last = z
	}
	if !p.tries.spend(firstBackOff) {
		m.fail(z, "dead", "too many requests to %v", p.addr)
	}
}

func (z *simZone) responded(p *simPrimary, serial uint32) {
	if z.copy != nil && z.copy.Serial() == serial {
		z.confirmed, z.confirmedBy = time.Now(), p
	}
}

func (m *model) installed(z *simZone, got *fetch.Result) {
	m.note("installed %s, serial %d", z.name, got.Serial)
	if z.primaries == nil {
		m.fail(z, "status", "installed after its removal")
	}
	z.copy, z.steady, z.confirmed, z.confirmedBy, z.usable = got.Zone, time.Now(), time.Now(), nil, time.Now()
	z.full, z.returned = z.full && got.Kind != fetch.KindAXFR, nil
	z.notices = slices.DeleteFunc(z.notices, func(n notice) bool { return !z.lacks(n.serial) })
}

func (m *model) expired(z *simZone) {
	m.note("expired %s", z.name)
	z.copy, z.steady, z.notices, z.confirmedBy, z.full = nil, time.Now(), nil, nil, false
	z.answered.left += 40
}

func (z *simZone) lacks(serial uint32) bool {
	return z.copy == nil || wire.NewerSerial(serial, z.copy.Serial())
}

// overdue reports whether something that was due at the given time should have happened by now.
func (m *model) overdue(z *simZone, at time.Time) bool {
	if slices.ContainsFunc(z.primaries, func(p *simPrimary) bool { return p.is != up || at.Sub(p.since) < late }) || at.Sub(z.repointed) < late {
		return time.Since(due.Later(at, m.acted)) > late
	}
	return time.Since(at) > soon
}

// check applies the rules and reports whether one is broken.
func (m *model) check() bool {
	states, counts := m.r.Status(anyState), m.r.Counts()
	links := make([]failoversync.Link, len(states))
	for i := range states {
		if m.zone(states[i].Apex).monitored {
			links[i] = m.r.Link(states[i].Apex)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var configured, served uint64
	for _, z := range m.zones {
		if z.primaries != nil {
			configured++
		}
		if z.copy != nil {
			served++
		}
	}
	if uint64(len(states)) != configured || counts.Serving+counts.Failing != served {
		m.fail(nil, "status", "%d states and %+v for %d zones and %d copies", len(states), counts, configured, served)
	}
	for _, p := range m.primaries {
		if !slices.ContainsFunc(m.zones, func(z *simZone) bool { return slices.Contains(z.primaries, p) }) {
			p.dead = time.Time{} // the Refresher forgets an unused primary
		}
	}
	for i := range states {
		s, z := &states[i], m.zone(states[i].Apex)
		if s.LastError == "" {
			z.failing, z.returned = time.Time{}, nil
		} else if z.failing.IsZero() {
			z.failing = time.Now()
		}
		m.checkCopy(z, s)
		m.checkProgress(z, s)
		if z.monitored && z.copy != nil {
			m.checkLink(z, links[i])
		}
	}
	return m.broken != ""
}

func (m *model) checkCopy(z *simZone, s *State) {
	switch {
	case s.Held != (z.copy != nil), s.Held && s.Serial != z.copy.Serial():
		m.fail(z, "status", "%+v", *s)
	case !s.Held && !s.Expired:
	// A poll's response from another primary shows the link, but does not confirm the copy.
	case s.Held && (s.LastOK.After(z.confirmed) || !z.monitored && s.LastOK.Before(z.confirmed)),
		!s.Expires.Equal(s.LastOK.Add(simExpire)), s.Held != time.Now().Before(s.Expires):
		m.fail(z, "expiry", "confirmed %v ago: %+v", time.Since(z.confirmed), *s)
	}
}

func (m *model) checkProgress(z *simZone, s *State) {
	retry := m.retry
	if z.copy == nil {
		retry = maxRetry
	}
	for _, p := range z.primaries {
		since := due.Later(p.since, z.steady)
		switch {
		case p.is != up:
		case z.lacks(z.serials[p]) && m.overdue(z, since.Add(max(m.refresh, retry))):
			m.fail(z, "converge", "%v has serial %d: %+v", p.addr, z.serials[p], *s)
		case z.full && m.overdue(z, due.Later(since, m.acted).Add(retry)):
			m.fail(z, "full", "%+v", *s)
		case z.confirmedBy == p && !z.full && p.since.Before(z.confirmed.Add(-late)) && m.overdue(z, z.confirmed.Add(m.refresh)):
			m.fail(z, "refresh", "%+v", *s)
		case z.returned == p && m.overdue(z, p.since):
			m.fail(z, "return", "%v is back: %+v", p.addr, *s)
		}
	}
	z.notices = slices.DeleteFunc(z.notices, func(n notice) bool { return n.vague && n.from.is != up && time.Since(n.at) > soon })
	for _, n := range z.notices {
		at := due.Later(n.at, m.started)
		if n.from.since.After(n.at) {
			at = due.Later(at, n.from.since.Add(retry))
		}
		if n.from.is == up && m.overdue(z, at) {
			m.fail(z, "notify", "%v announced serial %d: %+v", n.from.addr, n.serial, *s)
		}
	}
}

func (m *model) checkLink(z *simZone, link failoversync.Link) {
	for _, p := range z.primaries {
		same := z.serials[p] == z.copy.Serial()
		if p.is == up && z.lacks(z.serials[p]) || same && (p.is == up || p.is == noTransfer) {
			z.usable = time.Now()
			if p.is == up && link != failoversync.Connected && m.overdue(z, due.Later(p.since, z.steady)) {
				m.fail(z, "link", "%v, but %v is usable", link, p.addr)
			}
		}
	}
	// A request that was under way may still be answered, and the first poll of a change may take a pulse.
	if since := time.Since(due.Later(z.usable, z.repointed)); link == failoversync.Connected && since > LostAfter+pulse+time.Duration(len(z.primaries))*pulseWait {
		m.fail(z, "link", "connected, but no primary has been usable for %v", since)
	}
}
