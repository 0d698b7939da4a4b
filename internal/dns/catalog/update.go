package catalog

import (
	"bytes"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Add is like Make with old's members plus some new ones, but does not read all of old. The new
// members must be distinct, in lower case and without IDs. Add returns nil if Make is needed to
// resolve a conflict.
func Add(old *zone.Zone, serial uint32, members []Member) (*zone.Zone, *zone.Changeset) {
	m := maker{old: old, zones: append([]byte(zones), old.Apex()...)}
	if len(members) == 0 {
		return old, &m.c
	}
	for _, w := range members {
		w.ID = hashLabel([]byte(w.Name), 0)
		if _, taken := old.Find(m.node("", &w)); taken {
			return nil, nil
		}
		m.addMember(&w)
	}
	m.bumpSerial(serial)
	z, err := old.Apply(&m.c)
	if err != nil {
		return nil, nil
	}
	return z, &m.c
}

// changes computes the difference from the previous version.
func (m *maker) changes() {
	m.kept = make([]bool, len(m.wanted))
	for i := range m.wanted {
		w := &m.wanted[i]
		s := m.old.Set(m.node("", w), wire.TypePTR)
		m.kept[i] = s.Count() == 1 && target(&s) == w.Name
	}
	m.remove()
	m.diffRRset(m.versionOwner(), wire.TypeTXT, [][]byte{[]byte("\x012")})
	for i := range m.wanted {
		w := &m.wanted[i]
		if !m.kept[i] {
			m.addMember(w)
			continue
		}
		m.diffRRset(m.node(group, w), wire.TypeTXT, w.groupData())
		var to [][]byte
		if w.Coo != "" {
			to = [][]byte{[]byte(w.Coo)}
		}
		m.diffRRset(m.node(coo, w), wire.TypePTR, to)
	}
}

// remove deletes the subtrees of members that were removed or whose label now belongs to another
// zone.
func (m *maker) remove() {
	for owner, s := range m.old.Each {
		node := memberNode(owner, m.zones)
		if node == nil {
			continue
		}
		if i, wanted := m.byID[memberID(node)]; !wanted || !m.kept[i] {
			m.c.Del = s.AppendTo(m.c.Del, bytes.Clone(owner))
		}
	}
}

// diffRRset records the changes that make an RRset equal to want.
func (m *maker) diffRRset(owner []byte, t wire.Type, want [][]byte) {
	s := m.old.Set(owner, t)
	have := slices.Collect(wire.Records(s.Records))
	same := func(list [][]byte, data []byte) bool {
		return slices.ContainsFunc(list, func(d []byte) bool { return wire.SameData(t, d, data) })
	}
	for _, data := range have {
		if !same(want, data) {
			m.c.Del = append(m.c.Del, wire.RR{Owner: owner, Type: t, TTL: s.TTL, Data: data})
		}
	}
	for _, data := range want {
		if !same(have, data) {
			// Reuse the existing TTL, which all records in an RRset must share.
			m.add(owner, t, s.TTL, data)
		}
	}
}

// bumpSerial sets the new version's serial (RFC 9432 4.1).
func (m *maker) bumpSerial(serial uint32) {
	old := m.old.Serial()
	if serial == 0 || !wire.NewerSerial(serial, old) {
		serial = old + 1
	}
	serial = max(serial, 1) // some implementations treat 0 as unset
	soa := m.old.SOA()
	m.c.Del = slices.Insert(m.c.Del, 0, soa)
	m.c.Add = slices.Insert(m.c.Add, 0, soa.WithSerial(serial))
}
