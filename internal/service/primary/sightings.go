package primary

import (
	"net/netip"
	"slices"

	"geodns/internal/change/zonedir"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer/divergence"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/notify"
)

// This file gathers the facts for package divergence, and carries out its decisions.

// NoteFiles takes each scan of the zone files, and notes the zones of the first. Such a zone can get its first version long after
// the start: a member waits until it is the primary, and a signed zone waits for its keys.
func (pr *Primary) NoteFiles(results []zonedir.Result) {
	pr.firstScan.Do(func() {
		for i := range results {
			pr.noteFile(results[i].Apex)
		}
	})
}

// noteFile takes "" for a file without a zone. It also runs after a failed start, which may have no Publisher.
func (pr *Primary) noteFile(apex wire.Domain) {
	served := pr.Snapshot.Load().Zones.Named(apex)
	if apex != "" && (served == nil || served.Zone == nil) {
		pr.zones.Edit(apex, func(z *zoneState) { z.foundAtStart = true })
	}
}

// Numbered implements publish.Secondaries. It notes what the store had before a zone's first version.
func (pr *Primary) Numbered(z *zone.Zone) {
	b := pr.findBeginning(z.Domain())
	pr.transferLogs.edit(z.Domain(), func(x *divergence.TransferLog) {
		if b.Start == divergence.NewZone {
			*x = divergence.TransferLog{}
		}
		if x.Start == divergence.NotStarted {
			x.Beginning = b
		}
	})
}

func (pr *Primary) findBeginning(apex wire.Domain) divergence.Beginning {
	b := divergence.Beginning{Start: divergence.Stored}
	removed := false
	if z := pr.Publisher.Serving(apex); z != nil {
		b.Base, b.HasBase = z.Serial(), true
	} else {
		info, err := pr.store.DB.Zone(apex)
		b.Base, b.HasBase = info.Newest.Serial, err == nil
		if !b.HasBase {
			b.Base, b.HasBase = pr.notedSerials()[apex]
		}
		if unstored, ok := pr.store.DB.Unstored(apex); ok && b.IsMadeHere(unstored) {
			b.Base, b.HasBase = unstored, true
		}
		removed = !info.Removed.IsZero()
	}
	if !b.HasBase || removed {
		b.Start = divergence.NewZone
		isAddedAtRunTime := pr.Serving.Load() && !pr.zones.Get(apex).foundAtStart
		b.Moved = isAddedAtRunTime || pr.transferLogs.vouchesFor(apex) // a backup may be older than the zone
	}
	return b
}

// recordVersion updates the transfer log and the marks for a version that is served. It reports whether a secondary was
// ahead of the previous version.
func (pr *Primary) recordVersion(z *zone.Zone) (wasBehind bool) {
	apex := z.Domain()
	defer pr.clearCopyMarks(apex)
	pr.zones.Edit(apex, func(z *zoneState) { z.foundAtStart = false })
	if !pr.Settings.Secondary(apex) {
		return pr.passCopies(z) || pr.diverged.serial(apex).ok
	}
	start := divergence.Inherited
	if self := pr.Settings.Config().Fleet.Self; self != "" && lineage.Of(z).Primary == self {
		start = divergence.Stored
	}
	for _, c := range pr.transferLogs.selectCopies(apex, isAtRisk) {
		pr.saved.settleIfServed(z, c) // it was the successor's version
	}
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { x.Follow(z, start) })
	if pr.diverged.serial(apex) == (optionalSerial{z.Serial(), true}) {
		pr.diverged.Clear(apex) // another server had the missing version
	}
	return false
}

func isAtRisk(c divergence.Copy) bool { return c.AtRisk }

// hasAnswered takes the error of an SOA query. A secondary without a copy refuses that query.
func hasAnswered(err error) bool { return err == nil || fetch.CauseOf(err) == fetch.Denied }

// recordAnswer handles the result of an SOA query to a secondary.
func (pr *Primary) recordAnswer(apex wire.Domain, s divergence.Sighting, seen fetch.SOAResult, err error) {
	switch {
	case pr.Settings.GuardFor(s.Peer) != nil: // only the zone's data name it
	case err == nil:
		s.Serial = seen.Serial
		s.SameDigest = seen.Match == fetch.Same
		pr.judgeSighting(apex, s)
	case hasAnswered(err):
		pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { x.SeeEmpty(s.Peer) })
	}
}

// judgeSighting records a secondary's serial, and acts on it.
func (pr *Primary) judgeSighting(apex wire.Domain, s divergence.Sighting) {
	if pr.isMember(s.Peer) {
		pr.recordSighting(apex, s) // members compare their histories; see package role
		return
	}
	recoverDrains := func() {}
	judging := &pr.transferLogs.find(apex).judging
	judging.Lock()
	if z, c := pr.recordSighting(apex, s); c.Pending {
		f := pr.gatherFacts(z, c)
		if f.MayHoldLostDrains() { // they are fetched first, because a decision can replace the copy
			recoverDrains = pr.catchUp.late(apex, s.Peer)
		}
		pr.judgeCopy(z, c, f)
	}
	pr.reviewDivergence(apex)
	judging.Unlock()
	recoverDrains()
}

// recordSighting returns the served version and the secondary's copy, or nothing if this server does not judge the zone.
func (pr *Primary) recordSighting(apex wire.Domain, s divergence.Sighting) (z *zone.Zone, c divergence.Copy) {
	z = pr.Publisher.Serving(apex)
	if z == nil || pr.Settings.Secondary(apex) || pr.Paused.Load() {
		return nil, c // during an upgrade, a transfer can outlast the store
	}
	s.Diverged = pr.diverged.serial(apex) == optionalSerial{s.Serial, true}
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { c = x.See(s, z.Serial(), pr.isAlone()) })
	return z, c
}

func (pr *Primary) gatherFacts(z *zone.Zone, c divergence.Copy) (f divergence.Facts) {
	apex := z.Domain()
	pr.Publisher.Storage.WaitStored(apex) // the baseline must be that of z
	s := divergence.Setting{
		Dynamic: pr.store.StoresUpdates(apex), FixedSerial: pr.hasFixedSerial(z), Catalog: pr.isCatalog(apex),
		NewStore: pr.store.New, Fenced: pr.isFenced(z, c.Serial),
		Granted: pr.store.Durable() && pr.Settings.Zones().Zone(apex).Updates != nil,
	}
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { f = x.Facts(c, z.Serial(), s) })
	if marked := pr.passable.serial(apex); marked.ok && !wire.NewerSerial(c.Serial, marked.n) {
		f.Standing = max(f.Standing, divergence.Following)
	} else if !pr.atStart.Any.Notifies(c.Peer) {
		f.Standing = max(f.Standing, divergence.MovedIn)
	}
	if f.Dynamic && f.Standing == divergence.Unverified && f.Origin == divergence.Plausible && pr.predatesStore(apex, c.Serial) {
		f.Origin = divergence.Foreign
	}
	if !pr.store.Durable() && f.FixedSerial {
		f.Origin = min(f.Origin, divergence.Doubtful) // otherwise every restart would report the zone
	}
	return f
}

// judgeCopy reads a copy if necessary, and carries out the decision.
func (pr *Primary) judgeCopy(z *zone.Zone, c divergence.Copy, f divergence.Facts) {
	apex := z.Domain()
	// Until this server writes, it may yet get the copy's version from a member. Only a refusal cannot wait for that.
	final := pr.Settings.Role().Phase.Writes()
	if !final {
		pr.lookAgain(apex)
	}
	if !final && (!f.Dynamic || f.Origin != divergence.Foreign) {
		return
	}
	var theirs *zone.Zone
	if f.NeedsContents() {
		c.Origin = max(c.Origin, f.Origin)
		theirs, f.Contents = pr.readCopy(z, c)
		if z = pr.Publisher.Serving(apex); z == nil || f.Contents == divergence.Unread || pr.Settings.Secondary(apex) {
			return
		}
		wasEqual := f.Lead == 0
		f.Lead = int32(c.Serial - z.Serial()) // an edit does not wait for the transfer
		if wasEqual && f.Lead < 0 && !f.Dynamic && f.Contents == divergence.Unreadable {
			f.Contents = divergence.Unread // as if the edit had come first; the files have all records
		}
	}
	var summary divergence.Summary
	if f.Contents == divergence.Different && !f.Catalog {
		summary = divergence.Summarise(theirs, z)
		if marked := pr.passable.serial(apex); marked.ok && pr.saved.hasEqual(apex, summary, marked.n) {
			f.Standing = max(f.Standing, divergence.Following) // only its serial is new
		}
		if givenUp := final && pr.saved.save(theirs, c, summary); givenUp {
			f.Contents = divergence.Equivalent
		}
	}
	switch v := divergence.Decide(f); {
	case v == divergence.Diverge:
		pr.diverge(apex, c.Peer, c.Serial)
	case !final:
	case v == divergence.PassNow:
		final = pr.passNow(apex, c)
	case f.Lead > 0:
		pr.logAhead(apex, c.Peer, c.Serial)
		isExcused := f.Standing < divergence.Following || f.Contents == divergence.Different
		if f.Dynamic && f.IsAtRisk() && isExcused && !pr.diverged.serial(apex).ok {
			pr.passable.raiseTo(apex, c.Serial) // or the next start could take the store for a restored one
		}
	}
	if z = pr.Publisher.Serving(apex); final && z != nil {
		pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { x.Settle(c.Peer, f, summary) })
		if !wire.NewerSerial(c.Serial, z.Serial()) && pr.passCopies(z) {
			pr.Publisher.State.Refresh()
		}
	}
}

func (pr *Primary) passNow(apex wire.Domain, c divergence.Copy) (done bool) {
	if pr.isCatalog(apex) {
		pr.Catalog.mu.Lock()
		defer pr.Catalog.mu.Unlock()
	}
	return pr.raiseSerial(apex, c.Peer, c.Serial)
}

func (pr *Primary) isAlone() bool { return len(pr.Settings.Config().Fleet.Servers) <= 1 }

func (pr *Primary) hasFixedSerial(z *zone.Zone) bool {
	return !pr.isCatalog(z.Domain()) && (pr.Settings.Zones().Zone(z.Domain()).Strict || dnssec.Presigned(z))
}

func (pr *Primary) isCatalog(apex wire.Domain) bool {
	return apex.String() == pr.Settings.Config().Catalog.Produce
}

// isMember reports whether a listed secondary is in fleet.servers.
func (pr *Primary) isMember(peer netip.AddrPort) bool {
	return slices.ContainsFunc(pr.Settings.Zones().All.Notify, func(p notify.Peer) bool {
		return p.Addr == peer && pr.Settings.IsMemberKey(p.Key)
	})
}
