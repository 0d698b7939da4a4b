package divergence

import (
	"cmp"
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// TransferLog records which versions of a zone this server has sent, and which serials its secondaries have shown. It is
// not safe for concurrent use.
type TransferLog struct {
	Beginning
	// relayed holds the serials that have left this server, and so may have reached any secondary.
	relayed serialRange
	seen    []Copy
	sent    []Delivery // the most recent last
	past    *Kept      // nil unless the store is as a clean stop has left it
}

// Start is how this process has got a zone.
type Start uint8

// Values of Start.
const (
	NotStarted Start = iota
	Stored
	NewZone
	Inherited // from another primary
)

// Beginning is the state of a zone before this process made versions of it.
type Beginning struct {
	Start Start
	// Base is the last serial from before, if HasBase is set.
	Base    uint32
	HasBase bool
	// Moved is true if the zone is new, and no lost or restored store can explain that.
	Moved bool
}

// IsMadeHere reports whether a serial, if it is ours, was given out by this process.
func (b Beginning) IsMadeHere(serial uint32) bool {
	return b.Start != NotStarted && (!b.HasBase || wire.NewerSerial(serial, b.Base))
}

// Sighting is a serial that a secondary has shown.
type Sighting struct {
	Peer   netip.AddrPort
	Serial uint32
	// SameDigest is true if the secondary has shown the digest of the served version.
	SameDigest bool
	// Diverged is true if an earlier run has found the serial to be foreign.
	Diverged bool
	// Polled is true if the caller's watcher knows the serial too.
	Polled bool
}

// Copy is what is known of a secondary's version.
type Copy struct {
	Sighting
	Origin Origin
	Ahead  bool
	// Stale is true if the copy may differ from our version of the same serial.
	Stale bool
	// Pending is true while the copy must be judged at its next sighting.
	Pending bool
	// AtRisk is Facts.IsAtRisk, until the copy is replaced or given up. Summary is zero unless the copy is Different.
	AtRisk  bool
	Summary Summary

	standing        Standing
	shown, wasEmpty bool
	// excused is true if the copy differs, but a plausible serial lets changes pass it. That also holds at later looks.
	excused bool
	// withheld is true if the copy gets no newer version until it is given up.
	withheld bool
}

// IsJudged reports whether the secondary has shown a serial, and that has been dealt with.
func (c Copy) IsJudged() bool { return c.shown && !c.Pending }

// IsSafe reports whether the copy is known to need no protection.
func (c Copy) IsSafe() bool { return c.IsJudged() && !c.AtRisk }

// Select returns the wanted copies, of the secondaries that have shown a serial.
func (x *TransferLog) Select(wanted func(Copy) bool) (list []Copy) {
	for _, c := range x.seen {
		if c.shown && wanted(c) {
			list = append(list, c)
		}
	}
	return list
}

// CopyAt returns a secondary's entry, and adds it if necessary. The pointer is valid until the next call.
func (x *TransferLog) CopyAt(peer netip.AddrPort) *Copy {
	i := slices.IndexFunc(x.seen, func(c Copy) bool { return c.Peer == peer })
	if i < 0 {
		i = len(x.seen)
		x.seen = append(x.seen, Copy{Sighting: Sighting{Peer: peer}, standing: x.recallStanding(peer)})
	}
	return &x.seen[i]
}

// SeeEmpty notes that a secondary has answered that it has no copy.
func (x *TransferLog) SeeEmpty(peer netip.AddrPort) {
	c := x.CopyAt(peer)
	c.wasEmpty = true
	c.Polled = true
}

// See notes a secondary's serial while this server has the serial ours. alone is true if there is no other member.
func (x *TransferLog) See(s Sighting, ours uint32, alone bool) Copy {
	c := x.CopyAt(s.Peer)
	if c.shown && c.Serial == s.Serial && !s.SameDigest {
		return *c
	}
	next := Copy{Sighting: s, standing: c.standing, shown: true, Ahead: wire.NewerSerial(s.Serial, ours)}
	switch {
	case next.Ahead, s.Diverged && !s.SameDigest:
		next.Origin = Foreign
	case s.SameDigest, c.shown:
		next.Origin = Ours // a secondary that has moved to one of our serials has followed
	default:
		next.Origin = x.findOrigin(c, s.Serial, alone)
	}
	filledFromHere := c.wasEmpty && x.deliveryTo(s.Peer.Addr()).Serials.Count > 0
	if next.Origin == Ours || filledFromHere {
		next.standing = max(c.standing, Following)
	}
	next.Pending = next.Origin != Ours
	*c = next
	return next
}

// findOrigin judges the first serial that a secondary shows.
func (x *TransferLog) findOrigin(c *Copy, serial uint32, alone bool) Origin {
	madeHere, relayed := x.IsMadeHere(serial), x.relayed.contains(serial)
	switch {
	case x.deliveryTo(c.Peer.Addr()).Serials.contains(serial), relayed && c.wasEmpty, !madeHere && c.standing == Trusted:
		return Ours
	case madeHere && !relayed:
		return Foreign
	case madeHere && alone:
		return Doubtful
	}
	return Plausible
}

// Facts returns what is known of a copy before it is read.
func (x *TransferLog) Facts(c Copy, ours uint32, s Setting) Facts {
	f := Facts{Setting: s, Lead: int32(c.Serial - ours), Origin: c.Origin, Standing: c.standing, Start: x.Start, Changed: x.IsMadeHere(ours)}
	if c.excused {
		f.Origin = Plausible
	}
	if c.Diverged && c.standing == Trusted {
		f.Standing = Unverified // a request that was refused does not make a follower
	}
	isTrusted := f.Standing == Trusted && x.past != nil // Follow may have run since See
	if isTrusted && !s.Catalog {
		if checked, ok := x.past.Followers[c.Peer]; ok && checked == c.Serial {
			f.Contents = Equivalent
		}
	}
	return f
}

// References returns the serials of our earlier versions that a copy may equal without any loss. A secondary that numbers
// its own versions has the records that it was sent last, or those before while it is still signing.
func (x *TransferLog) References(c Copy) []uint32 {
	list := []uint32{c.Serial}
	if x.HasBase {
		list = append(list, x.Base)
	}
	if d := x.deliveryTo(c.Peer.Addr()); d.Serials.Count > 0 {
		list = append(list, d.Last(), cmp.Or(d.previous, d.Last()))
	}
	return slices.Compact(list)
}

// Settle notes the outcome for a secondary's copy, once the action has been carried out.
func (x *TransferLog) Settle(peer netip.AddrPort, f Facts, summary Summary) {
	c, v := x.CopyAt(peer), Decide(f)
	c.AtRisk = f.IsAtRisk()
	c.Stale = f.Lead == 0 && (c.AtRisk || (f.Contents == Equivalent && f.isNews()))
	c.Summary = summary
	c.withheld = v == Diverge && f.Dynamic
	// A catalog's missing zones may return, and the operator may allow the transfer that ends a refusal.
	catalogWaits := f.Catalog && (v == Diverge || (v == PassByEdit && f.Lead > 0))
	refusesUnread := v == Diverge && f.Dynamic && f.Contents == Unreadable
	c.Pending = v == NeverPass || catalogWaits || refusesUnread
	if f.Contents == Different {
		c.Origin = Foreign
		c.excused = f.Origin == Plausible && v == PassByEdit
	} else if f.Contents == Identical {
		c.Origin = Ours
	}
	if v == PassNow {
		c.standing = Passed
	} else if c.IsSafe() {
		c.standing = max(c.standing, Following)
	}
}

// Pass notes a local version, and returns the copies at risk that it replaces. wasBehind is true if a secondary was
// ahead of the previous version.
func (x *TransferLog) Pass(serial uint32) (replaced []Copy, wasBehind bool) {
	if x.Start == NotStarted {
		x.Beginning = Beginning{Start: Stored, Base: serial, HasBase: true}
	}
	for i := range x.seen {
		c := &x.seen[i]
		wasBehind = wasBehind || c.Ahead
		if c.Ahead && c.Serial == serial { // a strict file can land on the copy's serial
			c.Pending = true
		}
		c.Ahead = c.Ahead && wire.NewerSerial(c.Serial, serial)
		if c.AtRisk && !c.withheld && wire.NewerSerial(serial, c.Serial) {
			replaced = append(replaced, *c)
			c.AtRisk = false
			c.Pending = false
		}
	}
	return replaced, wasBehind
}

// GiveUp ends the protection of the copies at risk, and returns them.
func (x *TransferLog) GiveUp() (list []Copy) {
	for i := range x.seen {
		if c := &x.seen[i]; c.AtRisk {
			list = append(list, *c)
			c.AtRisk = false
			c.Pending = false
		}
	}
	return list
}

// Follow notes that z has become a copy here, so that its primary now looks after the secondaries.
func (x *TransferLog) Follow(z *zone.Zone, start Start) {
	x.sent = slices.DeleteFunc(x.sent, func(d Delivery) bool { return d.Abandoned && !d.ConflictsWith(z) })
	for i := range x.sent {
		x.sent[i].Abandoned = x.sent[i].ConflictsWith(z)
	}
	x.Beginning = Beginning{Start: start, Base: z.Serial(), HasBase: true}
	x.relayed = serialRange{}
	x.seen = nil
	if start == Inherited {
		x.past = nil
	}
}
