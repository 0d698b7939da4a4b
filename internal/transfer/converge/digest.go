package converge

import (
	"net/netip"
	"time"

	"geodns/internal/control"
	"geodns/internal/transfer/fetch"
)

// compareRecords sets p.differs and p.uncompared after either side's serial has changed.
func (p *pair) compareRecords(now time.Time) {
	current := p.known && p.serial == p.zone.serial()
	p.uncompared = current && p.match == fetch.OtherSerial
	switch {
	case !current || p.match != fetch.Differs:
		p.differs = time.Time{}
	case p.differs.IsZero():
		p.differs = now
	}
}

// logDifference returns the log call for a copy that has just been found to differ, unless the peer
// was warned about recently.
func (w *Watcher) logDifference(p *pair) []func() {
	if p.differs.Sub(p.peer.differed) < warnInterval {
		return nil
	}
	p.peer.differed = p.differs
	z := control.PeerZone{Zone: p.zone.apex.String(), Ours: p.serial}
	return []func(){func() {
		w.o.Log.Warn("secondary has different records under the same serial", "event", "secondary-differs",
			"peer", p.peer.addr, "zone", z.Zone, "serial", z.Ours, "remedy", z.Repair())
	}}
}

// Agrees records that a peer has just reported the same digest of all zones as this server. If that is new,
// its pending polls are due at once, because those for many missing zones are far apart.
func (w *Watcher) Agrees(peer netip.AddrPort) {
	w.mu.Lock()
	defer w.mu.Unlock()
	state, now := w.peers[peer], time.Now()
	if state == nil {
		return
	}
	if state.needsPoll > 0 && now.Sub(state.agreed) >= agreesFor {
		for _, p := range w.ring {
			if p.peer == state && p.Scheduled() {
				w.agenda.Set(&p.Item, now)
			}
		}
		w.loop.Wake()
	}
	state.agreed = now
}

// vouched reports whether the peer's digest makes a routine poll unnecessary.
func (p *pair) vouched(now time.Time) bool {
	return now.Sub(p.peer.agreed) < agreesFor && now.Sub(p.peer.answered) < spotCheck && p.state(now) == control.PeerInSync
}
