// Package divergence decides what a primary does about a secondary's copy that it may not have sent, as after a move or
// a restore. It has no I/O and no clock.
//
// There is one rule: a copy is read before a change is refused for it, or a loss is reported. If its records are those
// of a version that the primary knows, nothing is lost. Otherwise the caller saves the copy. Only if the copy cannot be
// read does its serial decide.
//
// For each serial that a secondary shows, the caller runs TransferLog.See, TransferLog.Facts, Compare if Facts.NeedsContents
// says so, Decide and TransferLog.Settle. TransferLog.Pass then tells which copies a new version replaces.
package divergence

import "geodns/internal/dns/wire"

// Origin is what a copy's serial says about where the copy came from.
type Origin uint8

// Values of Origin.
const (
	Ours      Origin = iota // this server has sent it, or has checked it
	Plausible               // an earlier run or another member may have sent it
	Doubtful                // this lone server has sent that serial only to other addresses
	Foreign                 // that serial has not left this server
)

// Standing is what is known of a secondary's past. At a start after a crash or a restore, a zone or secondary that the store
// lacks is not MovedIn, because a backup also lacks what was added later.
type Standing uint8

// Values of Standing.
const (
	Unverified Standing = iota // it may have got versions that the store has lost
	MovedIn                    // it, or the zone, was added to an untouched store or a running server
	Trusted                    // it followed before a clean stop, and the store is untouched since
	Following                  // it has followed since the start, so a higher serial is its own or another primary's
	Passed                     // like Following, after PassNow
)

// Action is what the primary does about a copy.
type Action uint8

// Values of Action.
const (
	// PassByEdit leaves the copy to the next file, update or rollback. Generated versions stay below a higher serial.
	PassByEdit Action = iota
	// PassNow raises the serial above the copy's.
	PassNow
	// Diverge asks the operator. Meanwhile, a dynamic zone refuses changes, and the transfers that would replace the copy.
	Diverge
	// NeverPass keeps the jump with which a successor has fenced this server.
	NeverPass
)

// Setting has the facts that a TransferLog cannot know.
type Setting struct {
	Dynamic     bool // the zone may have other updates than ACME challenges
	Granted     bool // it accepts updates, if only challenges
	FixedSerial bool // the zone is strict, or was signed elsewhere
	Catalog     bool // the zone is the produced catalog
	NewStore    bool
	// Fenced is true if the copy's lead may be the jump of a member that was promoted without this server's knowledge.
	Fenced bool
}

// Facts is what is known about one zone on one secondary outside fleet.servers.
type Facts struct {
	Setting
	Lead     int32 // its serial minus ours (RFC 1982)
	Origin   Origin
	Standing Standing
	Contents Contents
	Start    Start
	Changed  bool // this server has made a version since the start
}

// Decide returns what to do about a copy.
func Decide(f Facts) Action {
	switch {
	case f.Lead > 0:
		return f.decideAhead()
	case f.Origin == Ours, f.Contents == Identical:
		return PassByEdit
	case f.Lead == 0:
		return f.decideEqual()
	}
	return f.decideBehind()
}

// decideBehind protects a copy that the file's own serial has passed, as a date does.
func (f Facts) decideBehind() Action {
	isUnknown := f.Origin == Foreign || (f.Origin == Doubtful && f.Contents == Different)
	// A takeover also passes serials, and the former primary reports its own last versions.
	if isUnknown && f.Start != Inherited && f.mayHoldLostUpdates() {
		return Diverge
	}
	return PassByEdit
}

// Withholds reports whether a transfer of the serial ours must wait, while a dynamic zone has diverged at the serial theirs.
// has is the client's serial, or nil. Any client may pass the zone on, so only one that is already past theirs gets it.
func Withholds(ours, theirs uint32, has *uint32) bool {
	isPast := has != nil && wire.NewerSerial(*has, theirs)
	return wire.NewerSerial(ours, theirs) && !isPast
}

func (f Facts) decideAhead() Action {
	// A follower that jumps may have another primary. Passing it unasked would discard that server's changes.
	fromBefore := f.Standing < Following
	// A store without a history cannot be that of a replaced primary.
	rebuilt := fromBefore && f.NewStore && f.Start != Inherited
	switch {
	case f.Fenced && !rebuilt:
		return NeverPass
	case f.Standing == Passed:
		return PassByEdit // two primaries must not outbid each other for ever
	case f.Catalog && f.Contents.losesNothing():
		return PassNow
	case f.mayHoldLostUpdates():
		return Diverge
	case !fromBefore, f.FixedSerial, f.Catalog && f.Contents == Different:
		return PassByEdit
	case f.NewStore, f.Catalog && f.Changed:
		return PassNow
	}
	return PassByEdit
}

func (f Facts) decideEqual() Action {
	differs := f.Contents == Different
	switch {
	case f.Contents == Equivalent && f.FixedSerial:
		return PassByEdit
	case f.Contents == Equivalent:
		return PassNow // it would keep other signatures, drains or challenges, or miss an edit
	case f.Catalog && differs:
		return Diverge
	case f.Start == NewZone && !f.FixedSerial && !f.mayHoldLostUpdates():
		return PassNow
	case !differs && f.Origin != Foreign:
		return PassByEdit
	case f.Catalog:
		return PassNow
	case f.Dynamic && (f.Origin == Plausible || !f.mayHoldLostUpdates()):
		return PassByEdit // some providers alter the zones that they get
	}
	return Diverge
}

// NeedsContents reports whether the copy must be read. In a zone that is not dynamic, a secondary that has merely
// followed is never read, so a crash or a takeover costs no transfers.
func (f Facts) NeedsContents() bool {
	v := Decide(f)
	switch {
	case f.Origin == Ours, f.Contents != Unread, v == NeverPass:
		return false
	case f.Dynamic:
		return true
	case f.Lead < 0, v == PassNow && !f.Catalog && !f.Granted:
		return false // the files have all records, so nothing is refused or reported
	}
	return f.isNews()
}

// isNews reports whether an ordinary restart or takeover does not explain the copy's serial.
func (f Facts) isNews() bool { return f.Origin != Plausible || f.Start == NewZone }

// IsAtRisk reports whether replacing the copy may lose changes.
func (f Facts) IsAtRisk() bool {
	switch {
	case f.Catalog:
		return false
	case f.Contents != Unreadable:
		return f.Contents == Different
	case !f.Dynamic && Decide(f) == PassNow:
		return false // a move or a lost store explains the serial
	case f.Origin == Foreign:
		// A former primary reports its own last versions, and a trusted secondary may number its own.
		return f.Lead >= 0 || (f.Start != Inherited && f.Standing != Trusted)
	}
	return f.Origin == Doubtful && f.Dynamic && f.Standing == Unverified
}

// mayHoldLostUpdates reports whether the copy may be the only one of updates that this server has acknowledged.
// A first run looks like a lost store, but a zone or secondary that is added to an existing store has no such updates.
// After a clean restart, a higher serial alone proves nothing, because a secondary that signs may raise its own.
func (f Facts) mayHoldLostUpdates() bool {
	switch {
	case !f.Dynamic, f.Contents.losesNothing(), f.Standing >= Following:
		return false
	case f.NewStore:
		return true
	case f.Start == Inherited, f.Standing == MovedIn:
		return false
	}
	return f.Standing == Unverified || f.Contents == Different
}

// MayHoldLostDrains reports whether the copy may be from a part of this server's history that the store lacks.
func (f Facts) MayHoldLostDrains() bool {
	return !f.Catalog && f.Lead >= 0 && f.Standing < Following && f.isNews()
}
