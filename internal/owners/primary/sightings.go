package primary

import (
	"net/netip"
	"slices"
	"time"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/notify"
)

// This file gathers the facts for decidePassing, and carries out its verdicts.

// sighting is a serial that a secondary has shown.
type sighting struct {
	peer   netip.AddrPort
	serial uint32
	source sightingSource
	// sameRecords is true if its digest is that of the served version.
	sameRecords bool
}

type sightingSource uint8

const (
	byPoll sightingSource = iota
	byFirstLook
	byBriefing
)

// Numbered implements publish.Secondaries. It notes what the store had before a zone's first version.
func (pr *Primary) Numbered(z *zone.Zone) {
	b := pr.findBeginning(z.Apex())
	pr.ledger.edit(z.Apex(), func(x *zoneLedger) {
		if b.newZone {
			*x = zoneLedger{}
			b.added = time.Now()
		}
		if !x.known {
			x.beginning = b
		}
		if x.inherited && x.takenOver.IsZero() {
			x.takenOver = time.Now()
		}
	})
}

func (pr *Primary) findBeginning(apex []byte) beginning {
	if z := pr.Publisher.Serving(apex); z != nil {
		return beginning{known: true, base: optionalSerial{z.Serial(), true}}
	}
	return pr.storedBeginning(apex)
}

func (pr *Primary) storedBeginning(apex []byte) beginning {
	b := beginning{known: true}
	if pr.store.DB == nil {
		b.base.n, b.base.ok = pr.notedSerials()[string(apex)]
		b.newZone = !b.base.ok
		return b
	}
	info, err := pr.store.DB.Zone(apex)
	b.base = optionalSerial{info.Newest.Serial, err == nil}
	if unstored, ok := pr.store.DB.Unstored(apex); ok && b.isMadeHere(unstored) {
		b.base = optionalSerial{unstored, true}
	}
	b.newZone = !b.base.ok || !info.Removed.IsZero()
	// A backup also lacks the zones that were added after it.
	b.moved = b.newZone && (pr.Serving.Load() || !pr.store.Copied())
	return b
}

// recordVersion updates the ledger and the marks for a version that is served. It reports whether a secondary was
// ahead of the previous version.
func (pr *Primary) recordVersion(z *zone.Zone) (wasBehind bool) {
	apex, serial := z.Apex(), optionalSerial{z.Serial(), true}
	if pr.Settings.Secondary(apex) {
		self := pr.Settings.Config().Fleet.Self
		pr.ledger.edit(apex, func(x *zoneLedger) { x.recordCopy(z, self == "" || lineage.Of(z).Primary != self) })
		if pr.diverged.serial(apex) == serial {
			pr.diverged.Clear(wire.NameString(apex)) // another server had the missing version
		}
		return false
	}
	var ahead []seenCopy
	pr.ledger.edit(apex, func(x *zoneLedger) {
		if !x.known {
			x.beginning = beginning{known: true, base: serial}
		}
		for i := range x.seen {
			if c := &x.seen[i]; c.ahead {
				ahead = append(ahead, *c)
				c.ahead = wire.NewerSerial(c.serial.n, z.Serial())
			}
		}
	})
	pr.reportPassedUnproven(z)
	theirs := pr.diverged.serial(apex)
	if theirs.ok && wire.NewerSerial(z.Serial(), theirs.n) && pr.store.StoresUpdates(apex) {
		pr.Overtook(apex, theirs.n, z.Serial())
	}
	// A strict file or a restart can land on the serial of a copy that was ahead.
	for _, c := range ahead {
		if c.serial == serial && decidePassing(pr.gatherFacts(z, c)) != ignoreCopy && !pr.isCatalog(apex) {
			pr.diverge(apex, c.peer, z.Serial())
		}
	}
	return len(ahead) > 0 || theirs.ok
}

// hasAnswered takes the error of an SOA query. A secondary without a copy refuses that query.
func hasAnswered(err error) bool { return err == nil || fetch.CauseOf(err) == fetch.Denied }

// recordAnswer handles the result of an SOA query to a secondary.
func (pr *Primary) recordAnswer(apex []byte, peer netip.AddrPort, source sightingSource, seen fetch.SOAResult, err error) {
	pr.strangers.noteResult(peer, err)
	switch {
	case pr.Settings.GuardFor(peer) != nil:
	case err == nil:
		pr.judgeSighting(apex, sighting{peer, seen.Serial, source, seen.Match == fetch.Same})
	case fetch.CauseOf(err) == fetch.Denied:
		from := pr.findStranger(apex, peer)
		pr.ledger.edit(apex, func(x *zoneLedger) {
			c := x.copyAt(peer)
			c.wasEmpty = c.wasEmpty || !from.mayHideCopy(x.beginning, err)
			c.unpolled = false
		})
	case !pr.isMember(peer):
		pr.ledger.noteLate(peer)
	}
}

// judgeSighting records a secondary's serial, and acts on it. Concurrent calls may repeat an act, which has no effect.
func (pr *Primary) judgeSighting(apex []byte, s sighting) {
	z := pr.Publisher.Serving(apex)
	if z == nil || pr.Settings.Secondary(apex) || pr.Paused.Load() {
		return // during an upgrade, a transfer can outlast the store
	}
	from := pr.findStranger(apex, s.peer)
	var c seenCopy
	pr.ledger.edit(apex, func(x *zoneLedger) { c = x.recordSerial(s, z.Serial(), from) })
	if c.origin == explained {
		return
	}
	f := pr.gatherFacts(z, c)
	if s.sameRecords && f.lead <= 0 {
		f.contents = compatible
	} else if c.pending && f.needsContents() {
		f.contents = pr.compareCopy(z, s.peer, s.serial)
	}
	v := decidePassing(f)
	mayHaveLostDrains := v == passNow || (f.lead > 0 && !f.followed && !f.member)
	if mayHaveLostDrains && !f.catalog && (s.source != byBriefing || f.newStore) {
		defer pr.briefer.late(apex, s.peer)()
	}
	if !c.pending || !pr.applyVerdict(z, s, f, v) {
		return
	}
	pr.ledger.edit(apex, func(x *zoneLedger) {
		if now := x.copyAt(s.peer); now.serial == c.serial {
			settledMeanwhile := !now.pending && !now.unproven
			now.unproven = v == warnUnproven && !settledMeanwhile
			now.pending = false
			if f.contents == conflicting {
				now.origin = foreign
			}
			now.followed = now.followed || v == passNow // two primaries must not outbid each other for ever
		}
	})
	if latest := pr.Publisher.Serving(apex); v == warnUnproven && latest != nil {
		pr.reportPassedUnproven(latest) // a version may have been made during the comparison
	}
}

// applyVerdict returns false if the copy must be judged again at its next sighting.
func (pr *Primary) applyVerdict(z *zone.Zone, s sighting, f copyFacts, v verdict) (done bool) {
	apex := z.Apex()
	switch v {
	case passNow:
		if f.catalog {
			pr.Catalog.mu.Lock()
			defer pr.Catalog.mu.Unlock()
		}
		if !pr.raiseSerial(apex, s.peer, s.serial) {
			return false
		}
		if f.dynamic && f.origin == foreign {
			pr.Overtook(apex, s.serial, s.serial+1)
		}
	case askOperator:
		pr.diverge(apex, s.peer, s.serial)
	case warnPassed:
		pr.Overtook(apex, s.serial, z.Serial())
	case warnUnchecked:
		pr.reportUnchecked(apex, s.peer, s.serial)
	case passByEdit, neverPass:
		if f.member {
			break
		}
		pr.logAhead(apex, s.peer, s.serial)
		if f.dynamic && (f.moved || f.inherited) && !pr.diverged.serial(apex).ok {
			pr.movedIn.raiseTo(apex, s.serial) // or the next start would take the store for a restored one
		}
	case ignoreCopy, warnUnproven:
	}
	return v != neverPass && !(f.catalog && v == passByEdit) // the missing zones may return
}

func (pr *Primary) gatherFacts(z *zone.Zone, c seenCopy) copyFacts {
	apex := z.Apex()
	var b beginning
	pr.ledger.edit(apex, func(x *zoneLedger) { b = x.beginning })
	marked := pr.movedIn.serial(apex)
	copied := pr.store.Copied() || (c.missed != nil && c.missed.Restored)
	newPeer := c.awaited || !pr.atStart.Any.Notifies(c.peer)
	addedPeer := newPeer && !copied // a backup can predate the peer's entry, or its first answer
	f := copyFacts{
		lead: int32(c.serial.n - z.Serial()), origin: c.origin, followed: c.followed,
		member: pr.isMember(c.peer), fromNS: pr.Settings.GuardFor(c.peer) != nil, late: pr.ledger.isLateSince(c.peer, b.takenOver),
		missedRebuild: pr.strangers.find(c.peer).hasMissedRebuild(b),

		dynamic: pr.store.StoresUpdates(apex), fixedSerial: pr.hasFixedSerial(z), catalog: pr.isCatalog(apex),
		changed: b.isMadeHere(z.Serial()), newZone: b.newZone || c.awaited, inherited: b.inherited,
		moved: b.moved || addedPeer || (marked.ok && !wire.NewerSerial(c.serial.n, marked.n)),

		newStore: pr.store.New, copiedStore: copied, alone: pr.isAlone(),
	}
	if f.dynamic && c.predatesStore {
		f.newStore = true // a restart must not end the protection of its updates
	}
	f.challenged = isTakeoverLead(f.lead) && pr.isChallenged(z)
	if pr.store.DB == nil && f.fixedSerial {
		f.origin = min(f.origin, doubtful) // without a store, every restart would report the zone
	}
	return f
}

func (pr *Primary) isAlone() bool { return len(pr.Settings.Config().Fleet.Servers) <= 1 }

func (pr *Primary) hasFixedSerial(z *zone.Zone) bool {
	return !pr.isCatalog(z.Apex()) && (pr.Settings.Zones().Zone(z.Apex()).Strict || dnssec.Presigned(z))
}

func (pr *Primary) isCatalog(apex []byte) bool {
	return wire.NameString(apex) == pr.Settings.Config().Catalog.Produce
}

// isMember reports whether a listed secondary is in fleet.servers.
func (pr *Primary) isMember(peer netip.AddrPort) bool {
	return slices.ContainsFunc(pr.Settings.Zones().All.Notify, func(p notify.Peer) bool {
		return p.Addr == peer && pr.Settings.IsMemberKey(p.Key)
	})
}
