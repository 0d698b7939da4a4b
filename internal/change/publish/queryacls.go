package publish

import (
	"maps"
	"slices"
	"sync"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// QueryACLs decides who may query each zone here, and owns what this server remembers about private zones.
//
// Invariant: a client is answered only if both the configuration and the version's query ACL admit it. So either closes a zone,
// but only both open it, in whichever order they arrive.
type QueryACLs struct {
	o  *Options
	st *Storage
	// ClosedByStart lists the zones that the previous run is known to have served to everyone, and that now have a query-allow.
	ClosedByStart []wire.Domain

	mu    sync.Mutex                        // is taken last
	zones map[wire.Domain]zonestore.Privacy // by apex; only those that are or were private
}

func newQueryACLs(o *Options, st *Storage) *QueryACLs {
	au := &QueryACLs{o: o, st: st, zones: map[wire.Domain]zonestore.Privacy{}}
	if o.Store == nil {
		return au
	}
	stored, _ := o.Store.Zones() // after an error, no stored version is served either
	for i := range stored {
		z := &stored[i]
		if z.Privacy != (zonestore.Privacy{}) {
			au.zones[z.Apex] = z.Privacy
		}
		if wasServedPublicly(z) && !o.Rules.ZoneSettings(z.Apex).Access.IsPublic() {
			au.ClosedByStart = append(au.ClosedByStart, z.Apex)
		}
	}
	return au
}

func wasServedPublicly(z *zonestore.ZoneInfo) bool {
	wasServed := z.Current != nil && z.Removed.IsZero()
	return wasServed && !z.LacksPrivacy && !z.Privacy.Closed
}

// Memory returns what is remembered about a zone.
func (au *QueryACLs) Memory(apex wire.Domain) zonestore.Privacy {
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.zones[apex]
}

// Remembered returns the sorted apexes of the zones that are or were private.
func (au *QueryACLs) Remembered() []wire.Domain {
	au.mu.Lock()
	defer au.mu.Unlock()
	return slices.Sorted(maps.Keys(au.zones))
}

func (au *QueryACLs) editMemory(apex wire.Domain, edit func(*zonestore.Privacy)) {
	au.mu.Lock()
	defer au.mu.Unlock()
	m, known := au.zones[apex]
	edit(&m)
	if !known && m == (zonestore.Privacy{}) {
		return
	}
	au.zones[apex] = m
	if au.o.Store != nil {
		au.o.Store.NotePrivacy(apex, m)
	}
}

// of returns the query ACL of a version that is or was served. z may be nil.
func (au *QueryACLs) of(z *zone.Zone) queryACL {
	if z == nil {
		return queryACL{}
	}
	m := au.Memory(z.Domain())
	if a := queryACLOf(z); a.list != nil && !m.Foreign {
		return a
	}
	return decodeQueryACL([]byte(m.List))
}

// IsInherited reports whether a zone's query ACL comes from another primary, whose configuration may be newer than this server's.
func (au *QueryACLs) IsInherited(apex wire.Domain) bool {
	return au.Memory(apex).Inherited && au.o.Rules.ZoneSettings(apex).Member
}

// TrustConfiguration ends IsInherited for all zones. Their files must then be loaded again.
func (au *QueryACLs) TrustConfiguration() {
	for _, apex := range au.Remembered() {
		au.editMemory(apex, func(m *zonestore.Privacy) { m.Inherited = false })
	}
	au.st.SaveNotes()
}

// noteVersion remembers the query ACL of a version that is about to be served, unless the version carries it.
func (au *QueryACLs) noteVersion(d *draft) {
	if d.zone == nil {
		return
	}
	rules := au.o.Rules.ZoneSettings(d.apex)
	hasRecord := queryACLOf(d.zone).list != nil
	transferred := d.version.Origin == zonestore.FromTransfer
	au.editMemory(d.apex, func(m *zonestore.Privacy) {
		if outside := rules.Copy && !rules.FromMembers; outside || d.fresh || d.origin == fromFile {
			m.Foreign = hasRecord && outside
		}
		carried := hasRecord && !m.Foreign
		own := decodeQueryACL([]byte(m.List)).list
		switch {
		case d.origin == fromFile:
			own = d.queryACL.list
			m.Inherited = m.Inherited && !own.Covers(rules.Access)
		case transferred && rules.FromMembers && canCarryStamp(d.zone):
			own = nil // the primary has decided
			m.Inherited = carried
		case transferred, d.edited, d.mode == alreadyStored:
			// A list that this server has never served was stored by an older release, which got it by transfer.
			m.Inherited = m.Inherited || (carried && !m.Closed && d.mode == alreadyStored)
			own = own.Within(rules.Access)
		}
		if carried {
			own = nil
		}
		m.List = string(queryACL{list: own}.encode())
	})
}

// accessTo returns who may query a zone. before is the entry that s replaces, or nil.
func (au *QueryACLs) accessTo(s, before *snapshot.Served) *snapshot.Access {
	rules := au.o.Rules.ZoneSettings(s.Domain())
	switch {
	case rules.Leaving && before != nil: // its settings have gone before it
		return rules.Access.Within(before.Access)
	case s.Zone == nil, rules.Access != nil && rules.Access.Catalog:
		return rules.Access
	case rules.Copy && !rules.FromMembers: // its primary may be a hidden one, which admits nobody
		return rules.Access
	case rules.Copy && canCarryStamp(s.Zone) && !au.Memory(s.Domain()).Foreign:
		return rules.Access.Within(CarriedList(s.Zone))
	}
	return rules.Access.Within(au.of(s.Zone).list)
}

// noteServed remembers how a zone is served.
func (au *QueryACLs) noteServed(s *snapshot.Served) {
	if s.Zone == nil {
		return
	}
	rules := au.o.Rules.ZoneSettings(s.Domain())
	au.editMemory(s.Domain(), func(m *zonestore.Privacy) {
		if m.Closed && s.Access.IsPublic() {
			m.Opened = time.Now()
		}
		m.Closed = !s.Access.IsPublic()
		switch {
		case rules.Copy && rules.FromMembers:
			if canCarryStamp(s.Zone) && !m.Foreign {
				m.List = ""
			}
			m.Inherited = m.Closed
		case rules.Copy: // a file may replace the copy, and be refused
			m.List = string(queryACL{list: s.Access}.encode())
		}
	})
}

// MatchedCopy is a member's copy that has the same records as its file in the checkout.
type MatchedCopy struct {
	Zone *zone.Zone
	// Access is the query-allow in the configuration of that checkout.
	Access *snapshot.Access
}

// FollowCheckout does for the copies that cannot carry a query ACL what loading their files does on the primary.
func (p *Publisher) FollowCheckout(copies []MatchedCopy) {
	changed := false
	for _, c := range copies {
		apex := c.Zone.Domain()
		list := string(queryACL{list: c.Access}.encode())
		if canCarryStamp(c.Zone) || p.QueryACLs.Memory(apex).List == list {
			continue
		}
		unlock := p.locks.lock(apex)
		if p.Serving(apex) == c.Zone {
			p.QueryACLs.editMemory(apex, func(m *zonestore.Privacy) { m.List = list })
			changed = true
		}
		unlock()
	}
	if changed {
		p.Programs.ApplyAccess()
	}
}
