package dnssec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	day = 24 * time.Hour
	// backdating lets validators whose clocks are slow accept new signatures.
	backdating = day
	// A signature is renewed after minAge and a part of spread that depends on its name. Its reserve
	// is then left, which is at least minReserve.
	minAge     = 7 * day
	spread     = 3 * day
	minReserve = 7 * day
	maxReserve = 365 * day
	// maxSilence is three times the longest time between two versions on a running server.
	maxSilence = 3 * (minAge + spread)
)

// times holds what follows from a zone's SOA.
type times struct {
	expire   time.Duration
	negative uint32 // the TTL of NSEC records (RFC 9077 3.3)
}

func timesOf(z *zone.Zone) times {
	soa := z.SOA()
	timers := soa.Data[len(soa.Data)-8:]
	return times{time.Duration(binary.BigEndian.Uint32(timers)) * time.Second, min(soa.TTL, binary.BigEndian.Uint32(timers[4:]))}
}

// reserve returns how long a signature must remain valid. If the primary is lost, copies of the zone
// and what resolvers cached from them expire first.
func (t times) reserve(ttl uint32) time.Duration {
	return min(max(minReserve, t.expire+time.Duration(ttl)*time.Second+day), maxReserve)
}

func (t times) expiration(name []byte, ttl uint32, now time.Time) time.Time {
	return now.Add(t.reserve(ttl) + minAge + time.Duration(crc32.ChecksumIEEE(name))*time.Second%spread)
}

// renewal returns when a signature is due.
func (t times) renewal(h Head) time.Time {
	at, latest := h.Expiration().Add(-t.reserve(h.TTL())), h.Inception().Add(backdating+minAge+spread)
	if latest.Before(at) {
		return latest // the SOA's expire has been lowered
	}
	return at
}

// eachSignature calls f for every RRSIG and table. count is the number of signatures.
func eachSignature(z *zone.Zone, f func(name []byte, h Head, count int)) {
	z.Each(func(owner []byte, s *zone.RRset) bool {
		// wire.Records is not inlined here, and would allocate for each RRset.
		for data, rest, ok := wire.NextRecord(s.Records); ok; data, rest, ok = wire.NextRecord(rest) {
			switch s.Type {
			case wire.TypeRRSIG:
				if len(data) > fixedHead {
					f(owner, data, 1)
				}
			case TypeTable:
				if t, ok := ParseTable(data); ok && isTable(z.Relative(owner)) {
					f(owner, t.Head, 1<<len(t.Hashes)-1)
				}
			default:
				return true
			}
		}
		return true
	})
}

// Survey summarises the signatures of a zone, including those in tables.
type Survey struct {
	// Expires is the earliest expiration, and Renewal is when the next signature is due. Both are zero
	// if there are no signatures.
	Expires, Renewal time.Time
	// Signatures counts them by key tag, without those of DNSKEY, CDS and CDNSKEY.
	Signatures map[uint16]int
	// MaxTTL is the greatest original TTL.
	MaxTTL uint32
}

// Inspect returns the Survey of z. It visits the whole zone.
func Inspect(z *zone.Zone) Survey {
	v, t := Survey{Signatures: map[uint16]int{}}, timesOf(z)
	eachSignature(z, func(_ []byte, h Head, count int) {
		if at := h.Expiration(); v.Expires.IsZero() || at.Before(v.Expires) {
			v.Expires = at
		}
		if at := t.renewal(h); v.Renewal.IsZero() || at.Before(v.Renewal) {
			v.Renewal = at
		}
		v.MaxTTL = max(v.MaxTTL, h.TTL())
		if !isKeySet(h.Covered()) {
			v.Signatures[h.Tag()] += count
		}
	})
	return v
}

const (
	// One version renews about maxBatch signatures at most, because other changes wait for it. Up to
	// minBatch are not worth spreading.
	minBatch, maxBatch = 500, 20_000
	// A new key takes over in about rollSteps versions, one every rollInterval.
	rollSteps, rollInterval = 100, 10 * time.Minute
)

// batch collects names until it has a number of signatures.
type batch struct {
	names [][]byte
	room  int
	full  bool // a name was left out
}

func (b *batch) add(name []byte, count int) {
	switch {
	case len(b.names) > 0 && bytes.Equal(b.names[len(b.names)-1], name):
	case b.room <= 0:
		b.full = true
		return
	default:
		b.names = append(b.names, bytes.Clone(name))
	}
	b.room -= count
}

// Due returns the names to renew in the next version of z, and when to call it again. It visits the
// whole zone.
func Due(z *zone.Zone, k *Keys, now time.Time) (names [][]byte, again time.Duration) {
	due, soon := batch{room: maxBatch}, batch{room: minBatch}
	rolled := batch{room: min(max(minBatch, z.Records()/2/rollSteps), maxBatch)}
	t := timesOf(z)
	eachSignature(z, func(name []byte, h Head, count int) {
		switch left := t.renewal(h).Sub(now); {
		case left <= 0 || h.Inception().After(now):
			due.add(name, count)
		case !k.SignsData(h.Tag()) && !(isKeySet(h.Covered()) && len(name) == len(z.Apex())):
			rolled.add(name, count)
		case left <= spread:
			soon.add(name, count)
		}
	})
	if names = append(due.names, rolled.names...); len(due.names) > 0 && !soon.full {
		names = append(names, soon.names...) // a small zone needs only one version a week
	}
	switch {
	case due.full:
		return names, 0
	case rolled.full:
		return names, rollInterval
	}
	return names, time.Hour
}

// SignedAt returns when a Managed version was made, and the zero time for any other.
func SignedAt(z *zone.Zone) time.Time {
	if !Managed(z) {
		return time.Time{}
	}
	sigs, _ := z.ApexNode().Signatures(wire.TypeSOA)
	data, _, _ := wire.NextRecord(sigs.Records)
	if len(data) < fixedHead {
		return time.Time{}
	}
	return Head(data).Inception().Add(backdating)
}

// CheckClock returns an error if now is implausible for the successor of a version. signed is from SignedAt. Signatures
// made with a wrong clock would replace valid ones.
func CheckClock(signed, now time.Time) error {
	if signed.IsZero() {
		return nil
	}
	if since := now.Sub(signed); since >= -backdating && since <= maxSilence {
		return nil
	}
	return fmt.Errorf("the clock may be wrong: it shows %s, but the zone was last signed on %s",
		now.UTC().Format(time.DateOnly), signed.UTC().Format(time.DateOnly))
}
