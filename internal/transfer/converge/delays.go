package converge

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/wire"
)

// recentDelays is how many versions a Delay covers.
const recentDelays = 20

// Delay is what is known of the time that a peer needs to get a new version.
type Delay struct {
	Peer netip.AddrPort
	// Last and Longest are zero until a version has been seen to arrive. They cover all zones of the peer, but no
	// version that waited for the peer's return.
	Last, Longest time.Duration
	// Lag is how long the peer has lacked a version of the zone, or zero.
	Lag    time.Duration
	Silent bool
}

// Delays returns the Delay of each peer that needs a zone.
func (w *Watcher) Delays(apex wire.Domain) (list []Delay) {
	w.mu.Lock()
	defer w.mu.Unlock()
	z := w.zones[apex]
	if z == nil {
		return nil
	}
	for _, p := range z.pairs {
		if p.isUnneeded() {
			continue
		}
		d := Delay{Peer: p.peer.addr, Silent: !p.peer.silent.IsZero()}
		if recent := p.peer.recent; len(recent) > 0 {
			d.Last, d.Longest = recent[len(recent)-1], slices.Max(recent)
		}
		if !p.behind().IsZero() {
			d.Lag = p.lag(time.Now())
		}
		list = append(list, d)
	}
	return list
}

// recordRecent adds a delay that has just ended, unless the peer was away for some of it.
func (p *peerState) recordRecent(took time.Duration, now time.Time) {
	if p.back.Before(now.Add(-took)) {
		p.recent = append(p.recent[max(0, len(p.recent)+1-recentDelays):], took)
	}
}
