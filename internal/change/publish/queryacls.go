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
// Invariant: a client is answered only if the version's query ACL admits it. The configuration can narrow that at once, but only
// a new version opens or closes a zone: see judgeAccess.
type QueryACLs struct {
	o  *Options
	st *Storage
	// hadZones is true if the store had a zone in service at the start, other than a catalog.
	hadZones bool

	mu    sync.Mutex                        // is taken last
	zones map[wire.Domain]zonestore.Privacy // by apex; only those that are or were private
	// keptPublic has the zones that were last served to everyone, also before this start, and that now have a query-allow.
	keptPublic map[wire.Domain]bool
	matched    map[wire.Domain]bool // the copies whose lists the last FollowCheckout has judged
}

func newQueryACLs(o *Options, st *Storage) *QueryACLs {
	au := &QueryACLs{o: o, st: st, zones: map[wire.Domain]zonestore.Privacy{}, keptPublic: map[wire.Domain]bool{}}
	if o.Store == nil {
		return au
	}
	stored, _ := o.Store.Zones() // after an error, no stored version is served either
	for i := range stored {
		z := &stored[i]
		if z.Privacy != (zonestore.Privacy{}) {
			au.zones[z.Apex] = z.Privacy
		}
		rules := o.Rules.ZoneSettings(z.Apex)
		wasServed := z.Current != nil && z.Removed.IsZero()
		au.hadZones = au.hadZones || (wasServed && !rules.isCatalog())
		if wasPublic := wasServed && !z.LacksPrivacy && !z.Privacy.Closed; wasPublic && !rules.Access.IsPublic() {
			au.keptPublic[z.Apex] = true
		}
	}
	return au
}

// Memory returns what is remembered about a zone.
func (au *QueryACLs) Memory(apex wire.Domain) zonestore.Privacy {
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.zones[apex]
}

// Remembered returns the sorted apexes of the zones that are, were or wait to be private.
func (au *QueryACLs) Remembered() []wire.Domain {
	au.mu.Lock()
	defer au.mu.Unlock()
	list := slices.AppendSeq(slices.Collect(maps.Keys(au.zones)), maps.Keys(au.keptPublic))
	slices.Sort(list)
	return slices.Compact(list)
}

// HasPrivate reports whether any zone is or was private.
func (au *QueryACLs) HasPrivate() bool {
	au.mu.Lock()
	defer au.mu.Unlock()
	return len(au.zones) > 0
}

// isPublicSoFar reports whether a zone is served to everyone, or was until this start.
func (au *QueryACLs) isPublicSoFar(apex wire.Domain) bool {
	if s := au.st.conditions.Snapshot().Zones.Named(apex); s != nil && s.Zone != nil {
		return s.Access.IsPublic()
	}
	au.mu.Lock()
	defer au.mu.Unlock()
	return au.keptPublic[apex]
}

// forgetUnserved lets the zones that have left the Snapshot return as new ones.
func (au *QueryACLs) forgetUnserved() {
	zones := au.st.conditions.Snapshot().Zones
	au.mu.Lock()
	defer au.mu.Unlock()
	maps.DeleteFunc(au.keptPublic, func(apex wire.Domain, _ bool) bool { return zones.Named(apex) == nil })
}

func (au *QueryACLs) noteKeptPublic(apex wire.Domain, kept bool) {
	au.mu.Lock()
	defer au.mu.Unlock()
	if delete(au.keptPublic, apex); kept {
		au.keptPublic[apex] = true
	}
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
	narrowed := au.narrow(d.apex, decodeList(au.Memory(d.apex).List), rules.Access)
	last := serving(au.st.conditions, d.apex)
	wasPublic := last != nil && au.of(last).list.IsPublic()
	if last == nil && !d.kept.removed {
		last = d.cur // at a start, it is only stored
	}
	was := au.of(last).list
	au.editMemory(d.apex, func(m *zonestore.Privacy) {
		if outside := rules.Copy && !rules.FromMembers; outside || d.fresh || d.origin == fromFile {
			m.Foreign = hasRecord && outside
		}
		carried := hasRecord && !m.Foreign
		own := decodeList(m.List)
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
			own = narrowed
		}
		if wasPublic && carried { // the fleet has had it open until now, even if an outdated configuration kept it closed here
			noteSwitch(m, nil)
		}
		if carried {
			noteChange(m, was, CarriedList(d.zone))
			own = nil
		}
		keepList(m, own)
	})
}

// keepList remembers the list of a zone whose version cannot carry one.
func keepList(m *zonestore.Privacy, list *snapshot.Access) {
	noteChange(m, decodeList(m.List), list)
	m.List = encodeList(list)
}

// noteChange remembers an opening or a closing that leaves a zone with a list. noteServed sees the others.
func noteChange(m *zonestore.Privacy, was, next *snapshot.Access) {
	if was.IsPublic() || next.IsPublic() {
		return
	}
	if was.Opens(next) || was.Closes(next) {
		noteSwitch(m, was)
	}
}

// noteSwitch remembers that a zone with the list was has just been opened or closed.
func noteSwitch(m *zonestore.Privacy, was *snapshot.Access) {
	m.Switched, m.Before = time.Now(), encodeList(was)
}

// accessTo returns who may query a zone. before is the entry that s replaces, or nil.
func (au *QueryACLs) accessTo(s, before *snapshot.Served) *snapshot.Access {
	apex := s.Domain()
	rules := au.o.Rules.ZoneSettings(apex)
	switch {
	case rules.Leaving && before != nil: // its settings have gone before it
		return rules.Access.Within(before.Access)
	case s.Zone == nil, rules.isCatalog():
		return rules.Access
	case rules.Copy && !rules.FromMembers: // it ignores a carried list: its primary may be a hidden one, which answers no client
		if au.judge(apex, au.of(s.Zone).list, rules.Access) == 0 {
			return rules.Access
		}
	case rules.Copy && canCarryStamp(s.Zone) && !au.Memory(apex).Foreign: // the primary decides, even if the copy is new here
		sent := CarriedList(s.Zone)
		closes := judgeAccess(sent, rules.Access, au.Memory(apex)) == Closes
		switch {
		case closes && sent.Withdraws(rules.Access):
			return sent
		case closes, sent.LosesCover(rules.Access):
			return sent.MarkDisputed(rules.Access, sent)
		}
		return rules.Access.Within(sent).MarkDisputed(rules.Access, sent)
	}
	return au.narrow(apex, au.of(s.Zone).list, rules.Access)
}

// noteServed remembers how a zone is about to be served.
func (au *QueryACLs) noteServed(s *snapshot.Served) {
	if s.Zone == nil {
		return
	}
	closes := !s.Access.IsPublic() && au.isPublicSoFar(s.Domain())
	rules := au.o.Rules.ZoneSettings(s.Domain())
	au.noteKeptPublic(s.Domain(), s.Access.IsPublic() && !rules.Access.IsPublic())
	au.editMemory(s.Domain(), func(m *zonestore.Privacy) {
		if closes || (m.Closed && s.Access.IsPublic()) {
			noteSwitch(m, nil)
		}
		m.Closed = !s.Access.IsPublic()
		switch {
		case rules.Copy && rules.FromMembers:
			if canCarryStamp(s.Zone) && !m.Foreign {
				m.List = ""
			}
			m.Inherited = m.Closed
		case rules.Copy: // a file may replace the copy, and be refused
			keepList(m, s.Access)
		}
	})
}
