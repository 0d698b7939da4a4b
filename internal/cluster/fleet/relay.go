package fleet

import (
	"context"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"geodns/internal/base/due"
)

// This file carries reports around a broken link. A server that misses a peer's report asks a few others
// to relay that peer's packets. A packet is relayed only once, and a healthy fleet relays nothing.

const (
	// lateAfter leaves time for the next report to be relayed before the last one stops counting.
	lateAfter  = reportEvery * 5 / 4
	relayCheck = reportEvery / 4
	maxRelays  = 3

	// Releases that do not relay take messages with these topics for shared values, which nothing reads.
	topicRelay  = "relay"  // asks for the packets of the server named in values, and for its roster if that is set
	topicRoster = "roster" // has the roster of the server named in values
)

// route is how a peer's reports travel. Fleet.mu guards it.
type route struct {
	directSequence uint64    // of the last report that was not relayed
	directAt       time.Time // when that arrived
	directUntil    time.Time

	relays []*peer // the servers that are asked to relay its packets to this one
	asked  time.Time

	takers map[*peer]taker // the servers to which this one relays its packets
}

type taker struct {
	until       time.Time
	needsRoster bool
}

// direct reports whether the peer's reports arrive without a relay.
func (p *peer) direct() bool { return p.Heard && !p.Relayed }

func nodeAt(name string, a netip.AddrPort) *memberlist.Node {
	return &memberlist.Node{Name: name, Addr: a.Addr().AsSlice(), Port: a.Port()}
}

// receiveDirect notes a packet of a report that was not relayed. f.mu is held.
func (f *Fleet) receiveDirect(p *peer, m *message, now time.Time) {
	if m.sequence < p.directSequence {
		return
	}
	if m.sequence > p.directSequence {
		p.Relayed = false
		p.directSequence = m.sequence
		p.directAt = now
		p.directUntil = now.Add(m.countsFor())
	}
	f.setHearsUs(p, m.hearsYou && !p.Relayed)
}

// relayLoop asks for the reports that are late, and sends the rosters that others have asked for.
func (f *Fleet) relayLoop(ctx context.Context) {
	for due.Rest(ctx, relayCheck) {
		var requests, rosters []parcel
		f.locked(func() { requests, rosters = f.relayRequests(), f.relayedRosters() })
		for _, x := range requests {
			_ = f.engine.SendBestEffort(x.to, x.data) // it is repeated every second
		}
		for _, x := range rosters {
			f.loops.Go(func() { _ = f.engine.SendReliable(x.to, x.data) }) // the taker asks again
		}
	}
}

// parcel is a message that is sent once f.mu is released.
type parcel struct {
	to   *memberlist.Node
	data []byte
}

// about returns a message from this server about a peer. f.mu is held, as in the rest of this file.
func (f *Fleet) about(p *peer, topic string) message {
	return message{name: f.o.Name, boot: f.boot, sequence: f.sequence, topic: topic, values: [][]byte{[]byte(p.Name)}}
}

func (f *Fleet) relayRequests() (list []parcel) {
	for _, p := range f.peers {
		justAsked := time.Since(p.asked) < reportEvery-relayCheck/2 // a check can come slightly early
		if p.Unreadable || time.Since(p.directAt) < lateAfter || justAsked {
			continue
		}
		if len(p.relays) == 0 || time.Since(p.LastHeard) >= lateAfter {
			p.relays = f.chooseRelays(p)
		}
		p.asked = time.Now()
		m := f.about(p, topicRelay)
		m.roster = p.wanted
		for _, via := range p.relays {
			list = append(list, parcel{nodeAt(via.Name, via.Address), m.encode()})
		}
	}
	return list
}

// chooseRelays picks servers at different sites, because those at one site share their links.
func (f *Fleet) chooseRelays(missed *peer) (list []*peer) {
	for _, i := range rand.Perm(len(f.peers)) {
		p := f.peers[i]
		usable := p != missed && p.direct() && p.HearsUs
		siteTaken := slices.ContainsFunc(list, func(q *peer) bool { return q.Site == p.Site })
		if usable && !siteTaken && len(list) < maxRelays {
			list = append(list, p)
		}
	}
	return list
}

func (f *Fleet) relayedRosters() (list []parcel) {
	for _, p := range f.peers {
		for to, t := range p.takers {
			if time.Now().After(t.until) {
				delete(p.takers, to)
			} else if t.needsRoster && p.roster != nil {
				m := f.about(p, topicRoster)
				m.targets = p.roster.encoded
				p.takers[to] = taker{until: t.until}
				list = append(list, parcel{nodeAt(to.Name, to.Address), m.encode()})
			}
		}
	}
	return list
}

// receiveAbout handles a message from one peer about another.
func (f *Fleet) receiveAbout(from *peer, m *message) {
	if len(m.values) != 1 || from.replays(m) {
		return
	}
	switch p := f.named[string(m.values[0])]; {
	case p == nil || p == from:
	case m.topic == topicRelay:
		p.takers[from] = taker{until: time.Now().Add(heardFor), needsRoster: p.roster != nil && p.roster.hash == m.roster}
	case len(m.targets) <= 8*maxTargets:
		p.offered = f.intern(m.targets)
	}
}

// relay returns a peer's packet for each server that has asked for it. The bytes are kept, so that fields
// of later releases survive. Protobuf allows appending a field, and maxMessage leaves room for this one.
func (p *peer) relay(packet []byte) (list []parcel) {
	for to := range p.takers {
		list = append(list, parcel{nodeAt(to.Name, to.Address), slices.Concat(packet, (&message{relayed: true}).encode()[1:])})
	}
	return list
}
