package changeguard

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// A change is judged by what clients would lose: the served zones are compared with those that would be served.
// Deleting a name's own records is no loss, and what another server answers is unknown.
//
// Invariant: findLosses is pure, so an edit, a pull, a rollback, a start and geodns diff all get the same verdict.
// Only a pull is judged for the links of a new domain.

// comparison has all that decides whether a change loses something.
type comparison struct {
	*publish.Outcome
	before, after *world
	// inbound has the pointers from one zone to another.
	inbound *links[pointer]

	changed, held, removed map[wire.Domain]bool
	undone                 map[wire.Domain]*world  // see undo
	edited                 map[wire.Domain]nameSet // see listEdited
	taken                  map[wire.Domain]nameSet // see noteTaken
	pools                  map[wire.Domain]poolUsers
	additions              *additions
	losses                 []loss
	// redirects has those of seenRedirects that compareRedirectedLinks has yet to judge.
	redirects     []redirect
	seenRedirects map[redirect]bool
}

// lossKind says how clients lose a name. A kind comes before those that it can cause.
type lossKind uint8

const (
	hiddenName      lossKind = iota // a child would lack a record that its parent's file has
	lameDelegation                  // a parent delegates its records to this server, which has no such zone
	foreignDS                       // a parent keeps the DS of a new zone's former signer
	handedOver                      // a parent gives names to a zone that is held, and is new or still private
	undelegated                     // a signed parent does not delegate a served zone
	lostTarget                      // a record stays, but its target has nothing for it
	lostToOutsiders                 // a record stays, but only a private zone has its target
	lostIPv4                        // a CNAME or an ALIAS stays, but its target keeps only IPv6 addresses
)

// loss is one name that clients would lose.
type loss struct {
	kind   lossKind
	victim string // in wire form
	// other is the target, or else the other one of the two zones.
	other wire.Domain
	// record is the one to correct, if there is one. Its data is found on demand.
	record link
	// isNewRecord is true if the change adds that record. The losses of the records that stay may follow from it.
	isNewRecord bool
	// involved lists the zones of which another version may prevent the loss.
	involved []wire.Domain
	// blamed lists the changed zones that must not be served.
	blamed []wire.Domain
	// awaited is the held zone whose change may prevent the loss, or "".
	awaited     wire.Domain
	refusedFrom riskychange.Level
	// lastsIn reports whether a world has the loss.
	lastsIn func(*world) bool
}

// findLosses compares two worlds. before has the zones of o.Before.
func findLosses(o *publish.Outcome, before *world, inbound *links[pointer]) []loss {
	c := &comparison{
		Outcome: o, before: before, inbound: inbound,
		changed: setOf(o.Changed), held: setOf(slices.Concat(o.Held, o.Missing)), removed: setOf(o.Removed),
		edited: map[wire.Domain]nameSet{}, taken: map[wire.Domain]nameSet{},
		undone: map[wire.Domain]*world{}, pools: map[wire.Domain]poolUsers{},
		seenRedirects: map[redirect]bool{},
		additions:     newAdditions(func() *snapshot.Table { return o.Before }, o.Additions),
	}
	c.before.held = c.held
	c.after = c.buildAfter()
	for _, apex := range o.Changed {
		z, old := versionIn(c.after.zones, apex), versionIn(o.Before, apex)
		c.compareInboundLinks(apex)
		if old == nil {
			c.compareNewLinks(z)
			c.compareNewZone(apex)
			c.compareDS(apex)
		} else {
			c.compareOwnLinks(z, old)
			c.compareDelegations(z, old)
			c.compareUncovered(apex)
		}
	}
	c.compareRedirectedLinks()
	for apex, children := range c.taken {
		c.compareTakenNames(apex, children)
	}
	c.compareNewParents()
	c.compareMerges()
	for _, apex := range o.Held {
		c.compareHandedNames(apex)
	}
	slices.SortFunc(c.losses, compareLosses)
	return c.losses
}

// compareLosses gives each server, and each scan, the same first loss.
func compareLosses(a, b loss) int {
	if a.kind == b.kind && a.isNewRecord != b.isNewRecord {
		if a.isNewRecord {
			return -1
		}
		return 1
	}
	return cmp.Or(
		cmp.Compare(a.kind, b.kind), cmp.Compare(a.record.apex, b.record.apex), cmp.Compare(a.victim, b.victim),
		cmp.Compare(a.other, b.other), cmp.Compare(a.record.rrType, b.record.rrType), bytes.Compare(a.record.owner, b.record.owner),
	)
}

// buildAfter returns the zones of c.After as they will be once they are signed.
func (c *comparison) buildAfter() *world {
	var signed snapshot.Change
	for _, apex := range c.Changed {
		z, old := versionIn(c.After, apex), versionIn(c.Before, apex)
		if old != nil && z.Signed() {
			signed.Put = append(signed.Put, snapshot.Serve(DropOrphans(z, slices.Collect(maps.Keys(c.listEdited(apex))))))
		}
	}
	w := *c.before
	w.zones = c.After
	w.awaited = setOf(lists.Filter(c.Held, func(apex wire.Domain) bool { return c.After.Named(apex) == nil }))
	return w.with(signed)
}

// listEdited returns the names whose records differ between the two versions of a zone.
func (c *comparison) listEdited(apex wire.Domain) nameSet {
	if c.edited[apex] == nil {
		c.edited[apex] = changedBetween(versionIn(c.Before, apex), versionIn(c.After, apex))
	}
	return c.edited[apex]
}

// add notes a loss, and decides which changes it holds.
func (c *comparison) add(l loss) {
	if slices.ContainsFunc(l.involved, func(apex wire.Domain) bool { return c.removed[apex] }) {
		return // someone has confirmed the removal, and holding the rest of its commit would lose more
	}
	if l.blamed == nil {
		l.blamed = c.blame(&l)
	}
	l.awaited = c.findHeld(l.involved)
	if l.awaited != "" {
		l.refusedFrom = riskychange.Always // nobody has asked for half of a commit
	}
	c.losses = append(c.losses, l)
}

// blame returns the changed zones whose served version prevents a loss, or all that are involved if none does so alone.
func (c *comparison) blame(l *loss) []wire.Domain {
	var suspects []wire.Domain
	for _, apex := range l.involved {
		if c.changed[apex] {
			suspects = lists.AppendNew(suspects, apex)
		}
	}
	if len(suspects) < 2 {
		return suspects
	}
	if cures := lists.Filter(suspects, func(apex wire.Domain) bool { return !l.lastsIn(c.undo(apex)) }); cures != nil {
		return cures
	}
	return suspects
}

// undo returns the world in which one zone keeps its served version.
func (c *comparison) undo(apex wire.Domain) *world {
	if c.undone[apex] == nil {
		change := snapshot.Change{Remove: []wire.Domain{apex}}
		if s := c.Before.Named(apex); s != nil {
			change = snapshot.Change{Put: []*snapshot.Served{s}}
		}
		c.undone[apex] = c.after.with(change)
	}
	return c.undone[apex]
}

// findHeld returns the first zone of a list whose change or removal is held, or "".
func (c *comparison) findHeld(apexes []wire.Domain) wire.Domain {
	if i := slices.IndexFunc(apexes, func(apex wire.Domain) bool { return c.held[apex] }); i >= 0 {
		return apexes[i]
	}
	return ""
}

func setOf(apexes []wire.Domain) map[wire.Domain]bool {
	set := make(map[wire.Domain]bool, len(apexes))
	for _, apex := range apexes {
		set[apex] = true
	}
	return set
}

// DropOrphans removes those of some names that are deleted, but that signatures keep in existence until z is signed again.
// They would block a wildcard.
func DropOrphans(z *zone.Zone, names []string) *zone.Zone {
	var c zone.Changeset
	for _, name := range names {
		// Hidden names are no orphans. Without _sigs, the zone would seem to be signed elsewhere, and lose its aliases.
		if owner := []byte(name); !steer.Hidden(z.Relative(owner)) && !HasOwnRecords(z, owner) {
			nameSet{name: true}.each(z, func(_ []byte, s *zone.RRset) { c.Del = s.AppendTo(c.Del, owner) })
		}
	}
	if c.Empty() {
		return z
	}
	next, _ := z.Apply(&c) // it has all of these records
	return cmp.Or(next, z)
}
