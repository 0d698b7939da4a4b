package publish

import (
	"errors"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Opening or closing a zone is a change of that zone, and waits for a confirmation. On the primary, the zone's file waits with it.

// AccessChange is what a new query-allow or transfer does that needs a confirmation. It is zero if it needs none.
type AccessChange uint8

// Values of AccessChange.
const (
	Opens AccessChange = iota + 1
	Closes
)

// RepairWindow is the time in which an opening or a closing can be undone without a confirmation or a warning.
const RepairWindow = 24 * time.Hour

// ForetellAccess is judgeAccess for a zone that has always had the list was.
func ForetellAccess(was, next *snapshot.Access) AccessChange {
	return judgeAccess(was, next, zonestore.Privacy{Closed: !was.IsPublic()})
}

// judgeAccess compares the list of a zone's version with its next one. m is what this server remembers of the zone.
func judgeAccess(was, next *snapshot.Access, m zonestore.Privacy) AccessChange {
	switch {
	case was.Opens(next) && !revertsClosing(m, next):
		return Opens
	case was.Withdraws(next) && !next.IsOpen():
		return Closes
	case next.ShutsOut(was) && !mayEndLeak(m, was, next):
		return Closes
	}
	return 0
}

// revertsClosing reports whether a list gives a zone only to those who have just lost it.
func revertsClosing(m zonestore.Privacy, next *snapshot.Access) bool {
	if !m.Closed || time.Since(m.Switched) >= RepairWindow {
		return false
	}
	before := decodeList(m.Before)
	return before.IsPublished() && before.Covers(next)
}

// mayEndLeak reports whether next narrows a zone that is or was private.
func mayEndLeak(m zonestore.Privacy, was, next *snapshot.Access) bool {
	isHalfPublic := was.IsOpen() && !was.IsPublic() // over one address family
	isPrivate := m.Closed && !isHalfPublic
	return was.Covers(next) && (isPrivate || !m.Switched.IsZero())
}

// Harm returns a text that follows "this change". was and next are the lists that were judged.
func (c AccessChange) Harm(was, next *snapshot.Access) string {
	switch {
	case c == Opens && next.IsOpen():
		return "opens a private zone to everyone, by lifting its query-allow"
	case c == Opens:
		return "sends a private zone to " + nameSecondaries(was.ListGained(next)) + ", because no entry withholds it any more"
	case was.Withdraws(next):
		return "takes the zone from " + nameSecondaries(was.ListWithdrawn(next)) + ", which its entry does not list under transfer"
	}
	return "sets a query-allow, here or for a zone above, that refuses the zone's clients"
}

// nameSecondaries names the peers of a wider entry. A list that a rollback has restored does not know them.
func nameSecondaries(peers []string) string {
	switch len(peers) {
	case 0:
		return "the secondaries of a wider entry"
	case 1:
		return "the secondary " + peers[0]
	}
	return "the secondaries " + humanize.List(peers, humanize.MaxListed)
}

// judge is judgeAccess for a list of this server. A zone that is not known to have been public has no clients to lose.
func (au *QueryACLs) judge(apex wire.Domain, was, next *snapshot.Access) AccessChange {
	if was.IsPublic() && (next.IsPublic() || !au.isPublicSoFar(apex)) {
		return 0
	}
	return judgeAccess(was, next, au.Memory(apex))
}

// narrow returns what the configuration leaves of a zone's list without a confirmation.
func (au *QueryACLs) narrow(apex wire.Domain, list, configured *snapshot.Access) *snapshot.Access {
	switch {
	case list.LosesCover(configured): // even after a revert, only a new version may go to those peers
		return list.MarkDisputed(configured, list)
	case au.judge(apex, list, configured) == Closes:
		return list
	}
	return configured.Within(list)
}

// findClosing reports whether s turns away the clients of was, which may be nil, and a Judge must hear of that.
func (au *QueryACLs) findClosing(s, was *snapshot.Served) (c Closing, closes bool) {
	if au.o.Judge == nil || s.Zone == nil || s.Access.IsOpen() || s.Access.Catalog {
		return c, false
	}
	c = Closing{Apex: s.Domain(), Opened: au.Memory(s.Domain()).Switched}
	if au.isPublicSoFar(c.Apex) {
		return c, true
	}
	c.Was = was.Restriction()
	return c, was != nil && was.Zone != nil && s.Access.ShutsOut(c.Was)
}

// judgeFile compares the list of a file's draft with that of the zone's last version, which it returns.
func (p *Publisher) judgeFile(d *draft, strayLists func() []string) (change AccessChange, was *snapshot.Access) {
	au, last := p.QueryACLs, d.cur
	if last == nil && au.Memory(d.apex).Closed {
		last = p.Storage.loadNewest(d.apex)
	}
	was, next := au.of(last).list, d.queryACL.list
	change = au.judge(d.apex, was, next)
	if change == 0 && was.Opens(next) && len(strayLists()) > 0 {
		change = Opens // a revert leaves no entry behind, unlike a mistyped name
	}
	isRemoved := d.kept.removed && p.Serving(d.apex) == nil
	reusesName := isRemoved || d.startsAfresh
	switch {
	case !reusesName:
		return change, was
	case change == Opens && repeatsRecords(d.file.Zone, last): // the old file has returned without its entry
		return Opens, was
	}
	return 0, was // it is a new zone
}

// repeatsRecords reports whether a file has a record of another version, apart from its SOA and NS records. old may be nil.
func repeatsRecords(file, old *zone.Zone) (found bool) {
	if old == nil {
		return false
	}
	file.Each(func(owner []byte, set *zone.RRset) bool {
		isOld := func(rr wire.RR) bool { return has(old, &rr) }
		found = set.Type != wire.TypeSOA && set.Type != wire.TypeNS && slices.ContainsFunc(set.AppendTo(nil, owner), isOld)
		return !found
	})
	return found
}

// IsMeantFor reports whether an unused private entry may be meant for a new zone. A wildcard is often written before its zones.
// To a server without zones, every zone is new, and holding them all would be an outage. In those two cases, the name must be near.
func IsMeantFor(entry string, apex wire.Domain, hasZones bool) bool {
	return (hasZones && !strings.HasPrefix(entry, "*.")) || humanize.Distance(entry, apex.String()) <= 2
}

// findStrayEntry returns the private entry that may be meant for a new zone that would be published, or "".
func (p *Publisher) findStrayEntry(d *draft, strayLists func() []string) string {
	if d.cur != nil || d.kept.known || !d.queryACL.list.IsPublished() {
		return ""
	}
	for _, name := range strayLists() {
		if IsMeantFor(name, d.apex, p.hasZones()) {
			return name
		}
	}
	return ""
}

// hasZones reports whether this server serves a zone other than a catalog, or did before this start.
func (p *Publisher) hasZones() bool {
	for s := range p.conditions.Snapshot().Zones.Each {
		if rules := p.o.Rules.ZoneSettings(s.Domain()); s.Zone != nil && !rules.isCatalog() {
			return true
		}
	}
	return p.QueryACLs.hadZones
}

// holdAccess adds a change of access to the risks of a file.
func (p *Publisher) holdAccess(d *draft, c *Checked, strayLists func() []string) {
	var harm string
	if change, was := p.judgeFile(d, strayLists); change != 0 {
		harm = change.Harm(was, d.queryACL.list)
	} else if entry := p.findStrayEntry(d, strayLists); entry != "" {
		harm = "publishes a new zone, although the private entry " + entry + " matches no zone, and may be meant for this one"
	} else {
		return
	}
	if c.Opening != nil && c.Opening.Published > 0 {
		harm += ", and publishes " + humanize.Count(c.Opening.Published, "dynamic record")
	}
	e := &RiskError{Summary: ChangesAccess, Remedy: p.o.Judge.AdviseOnAccess(ConfirmCommand(d.apex.String()))}
	e.AddEffect(harm)
	if other, isRisky := errors.AsType[*RiskError](c.Risk); isRisky {
		e.include(other)
	}
	c.Risk = e
}

// listOfHeldParent returns the list of a zone above a new one that is private only because its opening is held, or nil.
// The new zone would have inherited that list, but for the mistake.
func (p *Publisher) listOfHeldParent(d *draft) *snapshot.Access {
	if d.cur != nil || (d.kept.known && !d.kept.removed) {
		return nil
	}
	for above := d.apex; wire.Labels([]byte(above)) > 1; {
		above = above.Parent()
		configured := p.o.Rules.ZoneSettings(above).Access
		if !p.QueryACLs.Memory(above).Closed || !configured.IsPublished() {
			continue
		}
		z := p.Serving(above)
		if z == nil && p.o.Store != nil && !p.Storage.last(above).removed {
			z = p.Storage.loadNewest(above)
		}
		if p.QueryACLs.Discloses(z, configured) {
			return p.QueryACLs.of(z).list
		}
	}
	return nil
}
