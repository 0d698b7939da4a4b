package catalog

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Fixed values for generated catalogs. Catalogs are not queried, so the TTL is 0 and the name
// server is a placeholder, as RFC 9432 4.1 recommends. The expire time is the maximum, so that a
// secondary keeps the catalog when it loses its primary.
const (
	ttl     = 0
	refresh = 3600
	retry   = 600
	expire  = 1<<31 - 1
	minimum = 0

	invalid    = "\x07invalid\x00"
	hostmaster = "\x0ahostmaster" + invalid
)

// Fixed labels used in catalog names. group is the longest label that can precede a member label.
const (
	zones   = "\x05zones"
	version = "\x07version"
	group   = "\x05group"
	coo     = "\x03coo"
)

// labelLen is the length of generated member labels.
const labelLen = 2 * sha1.Size

// Make returns the catalog zone for members and the changes from the previous version, old. If
// nothing changed, it returns old and an empty changeset. If old is nil, it returns a new zone and
// nil changes.
//
// apex is the catalog's name. The new version uses serial if it is non-zero and newer than old's
// (RFC 1982); otherwise old's serial is incremented. members may be unordered and contain
// duplicates; the catalog itself is skipped. A member without an ID keeps its ID from old. A new
// member gets the customary hex SHA-1 of its name, so that all primaries generate the same catalog
// for the same zones.
//
// Unknown records in old, such as custom properties, are preserved until their member is removed.
func Make(old *zone.Zone, apex wire.Domain, serial uint32, members []Member) (*zone.Zone, *zone.Changeset, error) {
	return makeBy(hashLabel, old, []byte(apex), serial, members)
}

// makeBy is Make with a custom label generator.
func makeBy(
	label func(name []byte, attempt int) string, old *zone.Zone, apex []byte, serial uint32, members []Member,
) (*zone.Zone, *zone.Changeset, error) {
	m := maker{old: old, apex: wire.AppendLower(nil, apex), label: label}
	if err := m.prepare(members); err != nil {
		return nil, nil, fmt.Errorf("catalog %s: %w", nameText(apex), err)
	}
	if old == nil {
		z, err := m.build(serial)
		return z, nil, err
	}
	m.changes()
	if m.c.Empty() {
		return old, &m.c, nil
	}
	m.bumpSerial(serial)
	z, err := old.Apply(&m.c)
	if err != nil {
		return nil, nil, fmt.Errorf("catalog %s: %w", nameText(apex), err)
	}
	return z, &m.c, nil
}

// hashLabel derives a member label from a zone name. After a collision, increment attempt to get a
// different label.
func hashLabel(name []byte, attempt int) string {
	if attempt > 0 {
		name = binary.BigEndian.AppendUint32(bytes.Clone(name), uint32(attempt))
	}
	sum := sha1.Sum(name)
	return hex.EncodeToString(sum[:])
}

func nameText(name []byte) string {
	if !validName(name) {
		return fmt.Sprintf("%q", name)
	}
	return wire.NameString(name)
}

// maker holds the state of one Make call.
type maker struct {
	old         *zone.Zone
	apex, zones []byte
	label       func(name []byte, attempt int) string
	wanted      []Member // members of the new version, sorted by name, with IDs assigned
	byID        map[string]int
	// kept[i] is true if the previous version already lists wanted[i] under the same ID.
	kept []bool
	c    zone.Changeset
}

// prepare validates and sorts the input.
func (m *maker) prepare(members []Member) error {
	if !validName(m.apex) {
		return errors.New("invalid catalog name")
	}
	if room := wire.MaxName - len(group) - 1 - labelLen - len(zones); len(m.apex) > room {
		return fmt.Errorf("catalog name is too long (%d bytes); the limit is %d bytes, to leave room for member labels", len(m.apex), room)
	}
	if m.old != nil && !bytes.Equal(m.old.Apex(), m.apex) {
		return fmt.Errorf("internal error: the previous version belongs to zone %s", wire.NameString(m.old.Apex()))
	}
	m.zones = append([]byte(zones), m.apex...)
	m.wanted = make([]Member, 0, len(members))
	for i := range members {
		w, err := normalise(&members[i])
		if err != nil {
			return err
		}
		if !bytes.Equal([]byte(w.Name), m.apex) {
			m.wanted = append(m.wanted, w)
		}
	}
	slices.SortStableFunc(m.wanted, func(a, b Member) int { return a.Name.Compare(b.Name) })
	m.wanted = slices.CompactFunc(m.wanted, func(a, b Member) bool { return a.Name == b.Name })
	if err := m.assign(); err != nil {
		return err
	}
	for i := range m.wanted {
		if w := &m.wanted[i]; len(group)+1+len(w.ID)+len(m.zones) > wire.MaxName {
			return fmt.Errorf("member label %q for zone %s makes its property names too long; use a shorter label",
				w.ID, w.Name.String())
		}
	}
	return nil
}

// normalise returns a validated, lower-case copy of a member with its groups sorted.
func normalise(in *Member) (Member, error) {
	for _, name := range [][]byte{[]byte(in.Name), []byte(in.Coo)} {
		// Coo is optional, but Name is not.
		if len(in.Name) == 0 || (len(name) > 0 && !validName(name)) {
			return Member{}, fmt.Errorf("%q is not a valid name in wire form", name)
		}
	}
	if len(in.ID) > wire.MaxLabel {
		return Member{}, fmt.Errorf("member label %q for zone %s exceeds %d bytes", in.ID, in.Name.String(), wire.MaxLabel)
	}
	out := Member{
		Name: wire.Domain(wire.AppendLower(nil, []byte(in.Name))), ID: string(wire.AppendLower(nil, []byte(in.ID))),
		Groups: slices.Clone(in.Groups),
	}
	if len(in.Coo) > 0 {
		out.Coo = wire.Domain(wire.AppendLower(nil, []byte(in.Coo)))
	}
	slices.Sort(out.Groups)
	out.Groups = slices.Compact(out.Groups)
	return out, nil
}

// assign gives each member a label. It prefers the requested label, then the existing one, and
// otherwise generates one.
func (m *maker) assign() error {
	m.byID = make(map[string]int, len(m.wanted))
	for i := range m.wanted {
		w := &m.wanted[i]
		if w.ID == "" {
			continue
		}
		if other, taken := m.byID[w.ID]; taken {
			return fmt.Errorf("%s and %s have the same label %q; use unique labels or omit them",
				m.wanted[other].Name.String(), w.Name.String(), w.ID)
		}
		m.byID[w.ID] = i
	}
	claim := func(i int, id string) {
		if _, taken := m.byID[id]; !taken {
			m.wanted[i].ID, m.byID[id] = id, i
		}
	}
	had := m.labels()
	for i := range m.wanted {
		w := &m.wanted[i]
		if id, ok := had[w.Name]; ok && w.ID == "" {
			claim(i, id)
		}
	}
	for i := range m.wanted {
		w := &m.wanted[i]
		for attempt := 0; w.ID == ""; attempt++ {
			claim(i, m.label([]byte(w.Name), attempt))
		}
	}
	return nil
}

// labels returns the previous version's labels by zone name. If a broken catalog has several for
// one zone, the smallest wins.
func (m *maker) labels() map[wire.Domain]string {
	if m.old == nil {
		return nil
	}
	had := make(map[wire.Domain]string, len(m.wanted))
	for owner, s := range m.old.Each {
		if s.Type != wire.TypePTR || !isMemberNode(owner, m.zones) || s.Count() != 1 {
			continue
		}
		if name := target(s); name != "" {
			id := memberID(owner)
			if other, twice := had[name]; !twice || id < other {
				had[name] = id
			}
		}
	}
	return had
}

// build creates the zone from scratch.
func (m *maker) build(serial uint32) (*zone.Zone, error) {
	b := zone.NewBuilder()
	b.Reset(3 * len(m.wanted))
	m.add(m.apex, wire.TypeSOA, ttl, soaData(max(serial, 1)))
	m.add(m.apex, wire.TypeNS, ttl, []byte(invalid))
	m.add(m.versionOwner(), wire.TypeTXT, ttl, []byte("\x012"))
	for i := range m.wanted {
		m.addMember(&m.wanted[i])
	}
	for i := range m.c.Add {
		if p := b.Add(&m.c.Add[i]); p != nil {
			return nil, fmt.Errorf("catalog %s: %s: %w", nameText(m.apex), wire.NameString(m.c.Add[i].Owner), p)
		}
	}
	z, problems := b.Finish()
	if z == nil {
		return nil, fmt.Errorf("catalog %s: %w", nameText(m.apex), problems[0])
	}
	return z, nil
}

func soaData(serial uint32) []byte {
	data := []byte(invalid + hostmaster)
	for _, n := range []uint32{serial, refresh, retry, expire, minimum} {
		data = binary.BigEndian.AppendUint32(data, n)
	}
	return data
}

func (m *maker) add(owner []byte, t wire.Type, ttl uint32, data []byte) {
	m.c.Add = append(m.c.Add, wire.RR{Owner: owner, Type: t, TTL: ttl, Data: data})
}

func (m *maker) versionOwner() []byte { return append([]byte(version), m.apex...) }

// node returns a member's owner name, prefixed with the optional property label.
func (m *maker) node(property string, w *Member) []byte {
	return slices.Concat([]byte(property), []byte{byte(len(w.ID))}, []byte(w.ID), m.zones)
}

func (m *maker) addMember(w *Member) {
	m.add(m.node("", w), wire.TypePTR, ttl, []byte(w.Name))
	for _, data := range w.groupData() {
		m.add(m.node(group, w), wire.TypeTXT, ttl, data)
	}
	if w.Coo != "" {
		m.add(m.node(coo, w), wire.TypePTR, ttl, []byte(w.Coo))
	}
}

// groupData encodes the groups as TXT RDATA, in strings of at most 255 octets.
func (w *Member) groupData() (list [][]byte) {
	for _, g := range w.Groups {
		list = append(list, wire.AppendText(nil, g))
	}
	return list
}

// IsMade reports whether a zone has the SOA record that Make writes.
func IsMade(z *zone.Zone) bool { return bytes.HasPrefix(z.SOA().Data, []byte(invalid+hostmaster)) }
