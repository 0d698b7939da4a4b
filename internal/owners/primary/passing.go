package primary

import "geodns/internal/change/publish"

// This file has the rules for passing a secondary's serial, which makes the secondary replace its copy.

// origin is where a secondary's copy came from.
type origin uint8

const (
	explained origin = iota // this server has sent it, or had it before the start
	doubtful                // it may have come from here, through another server or address
	foreign                 // it cannot have come from here
)

// contents is what a transfer from the secondary has shown.
type contents uint8

const (
	uncompared contents = iota
	compatible
	conflicting // it has other records or, in a catalog, zones that ours lacks
)

// verdict is what the primary does about a secondary's copy.
type verdict uint8

const (
	// ignoreCopy means that the copy has no effect on the serial.
	ignoreCopy verdict = iota
	// passNow raises the serial above the copy's.
	passNow
	// passByEdit lets files, updates and rollbacks pass the copy, with a warning. Generated versions stay below it.
	passByEdit
	// askOperator reports the zone as diverged. If the store may lack updates, only a file's own serial passes it.
	askOperator
	// neverPass keeps the jump with which a successor has fenced this server.
	neverPass
	// warnPassed reports that the serial has already passed a copy that may have had updates.
	warnPassed
	// warnUnproven reports that the copy may have updates, which the next version would replace. It refuses no
	// change, because the copy may as well be ours.
	warnUnproven
	// warnUnchecked reports that another member may have replaced a copy with updates before this server saw it.
	warnUnchecked
)

// copyFacts is what is known about one zone on one secondary.
type copyFacts struct {
	lead     int32 // its serial minus ours (RFC 1982)
	origin   origin
	contents contents // see needsContents
	// followed is true if it has had our serial or an older one since the start, or was passed once.
	followed bool
	member   bool // it is in fleet.servers
	fromNS   bool // only the zone's data name it
	late     bool // see ledger.late
	// missedRebuild is true if it was away while this member began on a new or restored store. See strangers.
	missedRebuild bool
	// challenged is true if another member may have been promoted without this server's knowledge.
	challenged bool

	dynamic     bool
	fixedSerial bool // the zone is strict, or was signed elsewhere
	catalog     bool // the zone is the produced catalog
	changed     bool // this server has made a version since the start
	newZone     bool // the store did not have the zone
	inherited   bool // the zone came from another primary, whose losses package member reports
	// moved is true if the zone or the secondary has been added, which explains a foreign copy.
	moved bool

	newStore    bool
	copiedStore bool // false proves nothing, because a restored snapshot looks like a crash
	// alone is true if this server has no other member, from which a secondary could have got its copy.
	alone bool
}

// decidePassing returns what to do about a secondary's copy.
func decidePassing(f copyFacts) verdict {
	v := f.decideBySerial()
	if v == ignoreCopy && f.missedRebuild && f.dynamic && f.origin != explained {
		return warnUnchecked // even equal records prove nothing, because it may just have fetched them
	}
	return v
}

func (f copyFacts) decideBySerial() verdict {
	switch {
	case f.fromNS, f.member && (f.lead <= 0 || f.catalog):
		return ignoreCopy // members compare their histories; see package role
	case f.lead > 0:
		return f.decideAhead()
	case f.lead == 0:
		return f.decideEqual()
	case f.contents == compatible:
		return ignoreCopy // it is one of our older versions
	case f.dynamic && (f.isSuspect() || f.contents == conflicting):
		return warnPassed
	}
	return ignoreCopy
}

func (f copyFacts) decideAhead() verdict {
	// A follower that jumps has another primary. Passing it unasked would discard that server's changes.
	fromBefore := !f.followed && !f.member
	// A store without a history cannot be that of a replaced primary.
	rebuilt := fromBefore && f.newStore && !f.inherited
	switch {
	case f.challenged && isTakeoverLead(f.lead) && !rebuilt:
		return neverPass
	case !fromBefore:
		return passByEdit
	case f.mayHaveLostUpdates():
		return askOperator
	case f.contents == conflicting:
		return passByEdit // the catalog's consumers would delete zones
	case f.newStore && !f.fixedSerial:
		return passNow
	case f.catalog && (f.changed || (f.copiedStore && f.contents == compatible)):
		return passNow // any other catalog may be a former primary's
	}
	return passByEdit
}

func (f copyFacts) decideEqual() verdict {
	mayRaise := !f.fixedSerial && !f.mayHaveLostUpdates()
	switch {
	case f.origin == explained:
		return ignoreCopy
	case f.contents == conflicting:
		return askOperator
	case f.newZone && mayRaise:
		return passNow
	case f.origin == doubtful && f.dynamic && f.isSuspect() && f.contents == uncompared:
		return warnUnproven
	case f.origin == doubtful:
		return ignoreCopy
	case f.catalog:
		return passNow
	}
	return askOperator
}

// needsContents reports whether the records could change the verdict. After a restart or a takeover, a
// secondary that answers at once never needs them.
func (f copyFacts) needsContents() bool {
	v := f.decideBySerial()
	if f.catalog {
		restoredBehind := v == passByEdit && f.copiedStore && !f.followed
		return v == passNow || restoredBehind
	}
	mayBeOurs := f.origin == doubtful || f.late // a crash hides what has reached a late secondary through others
	if v == warnUnproven || (v == warnPassed && mayBeOurs) {
		return true
	}
	acceptedInDoubt := v == ignoreCopy && f.origin == doubtful
	rebuilt := f.newStore && !f.inherited
	mayShareSerial := f.lead == 0 && (f.isSuspect() || rebuilt)
	// Restored snapshots of all members leave no other trace.
	mayHideUpdates := f.dynamic && f.late
	return acceptedInDoubt && (mayShareSerial || mayHideUpdates)
}

// isSuspect reports whether the copy may be from a part of this server's history that its store has lost.
func (f copyFacts) isSuspect() bool {
	if f.inherited {
		return f.copiedStore && f.origin == foreign // the former primary may have been restored too
	}
	if f.origin == doubtful {
		awayWhileStoreWasLost := f.late && f.newStore
		return f.copiedStore || (f.alone && (!f.moved || awayWhileStoreWasLost))
	}
	return f.origin == foreign
}

// mayHaveLostUpdates reports whether a foreign copy may be the only one of updates that this server has acknowledged.
func (f copyFacts) mayHaveLostUpdates() bool {
	return f.dynamic && (f.newStore || (!f.moved && !f.inherited))
}

// isTakeoverLead reports whether a takeover explains a lead better than edits do.
func isTakeoverLead(lead int32) bool { return lead > publish.TakeoverLead/2 }
