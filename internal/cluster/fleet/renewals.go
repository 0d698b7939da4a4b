package fleet

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

// This file keeps unchanged values off the network. A report lists the digests of the packets that would only repeat
// their topic's previous one, and the receiver applies its own copies again. So a value arrives and expires at the same
// times as if it had been sent. A server does this only while all of its peers report that they accept it.

const (
	// fullSends is how often a packet is sent before it is renewed, so that a lost one is replaced without a request.
	fullSends = 4
	// maxRenewals leaves most of a report's first packet to the verdicts.
	maxRenewals = 32
	digestSize  = 8
)

// renewals is this server's state as a sender and as a receiver. Fleet.mu guards it.
type renewals struct {
	sent map[string]sentPacket // by topic
	// lackedAt is when this process started, or last had no copy of a renewed packet.
	lackedAt time.Time
}

type sentPacket struct {
	digest uint64
	times  int
}

// keptPacket is the last packet of a topic from one peer.
type keptPacket struct {
	digest uint64
	values [][]byte
}

// digestValues identifies the topic and the values of a packet. Different releases compare the result.
func (m *message) digestValues() uint64 {
	return xxhash.Sum64((&message{topic: m.topic, values: m.values}).encode())
}

// areAccepted reports whether the peers may send renewals. A refusal lasts for several reports, because some may be lost.
func (r *renewals) areAccepted() bool { return time.Since(r.lackedAt) > heardFor }

// replaceRepeats returns the packets that must be sent, and the digests of the others.
func (r *renewals) replaceRepeats(packets []message, peers []*peer) (full []message, digests []byte) {
	needsValues := func(p *peer) bool { return !p.Heard || !p.acceptsRenewals }
	if slices.ContainsFunc(peers, needsValues) {
		clear(r.sent)
		return packets, nil
	}
	for _, m := range packets {
		digest := m.digestValues()
		last := r.sent[m.topic]
		if last.digest != digest {
			last = sentPacket{digest: digest}
		}
		if last.times >= fullSends && len(digests) < maxRenewals*digestSize {
			digests = binary.BigEndian.AppendUint64(digests, digest)
			continue
		}
		last.times++
		r.sent[m.topic] = last
		full = append(full, m)
	}
	return full, digests
}

// keepPacket remembers shared values, so that the peer can renew them.
func (p *peer) keepPacket(m *message) {
	if p.replays(m) {
		return
	}
	if len(p.kept) >= maxSharedKeys {
		clear(p.kept)
	}
	p.kept[m.topic] = keptPacket{m.digestValues(), m.values}
}

func (p *peer) findPacket(digest uint64) (m message, found bool) {
	for topic, kept := range p.kept {
		if kept.digest == digest {
			return message{topic: topic, values: kept.values}, true
		}
	}
	return message{}, false
}

// receiveRenewals applies the packets that a report renews. f.mu is held.
func (f *Fleet) receiveRenewals(p *peer, report *message) {
	if p.replays(report) || len(report.renews)%digestSize != 0 {
		return
	}
	for digest := range slices.Chunk(report.renews, digestSize) {
		m, found := p.findPacket(binary.BigEndian.Uint64(digest))
		if !found {
			f.renewals.lackedAt = time.Now()
			f.reportNow.Wake()
			continue
		}
		m.sequence = report.sequence
		f.applyShared(p, &m)
	}
}
