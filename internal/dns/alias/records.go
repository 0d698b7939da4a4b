// Package alias owns what an ALIAS means: which records a name gets from its targets.
//
// An ALIAS is a TXT record at OWNER._alias._steer. Expand turns these into ordinary A and AAAA records at
// the owner, and into notes at OWNER._alias._state, which say which host gave which address, and hold the
// policy that was copied from a target. A name without addresses gets a placeholder, so that it exists on
// every server. These records are Generated: no file, update or rollback changes them.
//
// Invariant: Expand is pure. The notes are all that it needs to know of the past, so a restart or a new
// primary continues from the zone alone.
package alias

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	// MaxTargets limits the ALIAS records of an owner, and MaxAddresses its addresses of each family.
	MaxTargets   = 16
	MaxAddresses = 64
	// TypePlaceholder is the private type (RFC 6895 3.1) of the record that an alias has instead of addresses.
	TypePlaceholder wire.Type = 65301
)

// generatedTypes lists the types that Expand writes at an owner.
var generatedTypes = [...]wire.Type{wire.TypeA, wire.TypeAAAA, TypePlaceholder}

// node returns the node of a relative name followed by labels. It is invalid if there is none.
func node(z *zone.Zone, rel []byte, labels string) zone.Node {
	var buf [2 * wire.MaxName]byte
	n, _ := z.Find(append(append(append(buf[:0], rel...), labels...), z.Apex()...))
	return n
}

// set returns an RRset of such a node, or the zero RRset.
func set(z *zone.Zone, rel []byte, labels string, t wire.Type) zone.RRset {
	var buf [2 * wire.MaxName]byte
	return z.Set(append(append(append(buf[:0], rel...), labels...), z.Apex()...), t)
}

// texts returns the RDATA of the TXT records of such a node that match.
func texts(z *zone.Zone, rel []byte, labels string, match func([]byte) bool) (list [][]byte) {
	for data := range wire.Records(set(z, rel, labels, wire.TypeTXT).Records) {
		if match(data) {
			list = append(list, data)
		}
	}
	return list
}

func declarations(z *zone.Zone, owner []byte) [][]byte {
	return texts(z, owner, steertxt.AliasLabels, steertxt.IsAlias)
}

func notes(z *zone.Zone, owner []byte) [][]byte {
	return texts(z, owner, steertxt.NoteLabels, steertxt.IsNote)
}

// OwnerOf returns the owner that a relative name belongs to, if that ends in labels.
func OwnerOf(rel []byte, labels string) (owner []byte, ok bool) {
	if !wire.HasSuffix(rel, []byte(labels)) {
		return nil, false
	}
	return rel[:len(rel)-len(labels)], true
}

// Declaration returns the owner, relative to the apex, if a record is an ALIAS.
func Declaration(z *zone.Zone, rr *wire.RR) (owner []byte, ok bool) {
	if rr.Type != wire.TypeTXT || !steertxt.IsAlias(rr.Data) {
		return nil, false
	}
	return OwnerOf(z.Relative(rr.Owner), steertxt.AliasLabels)
}

// DeclaredAt returns the name of the TXT records that stand for a name's ALIAS records, or nil if it has none.
func DeclaredAt(z *zone.Zone, name []byte) []byte {
	if !z.Contains(name) || declarations(z, z.Relative(name)) == nil {
		return nil
	}
	return slices.Concat(z.Relative(name), []byte(steertxt.AliasLabels), z.Apex())
}

// NameOf returns the name that a record was written with: its owner, or that of the ALIAS that it stands for.
func NameOf(z *zone.Zone, rr *wire.RR) []byte {
	if owner, ok := Declaration(z, rr); ok {
		return slices.Concat(owner, z.Apex())
	}
	return rr.Owner
}

// Clash returns an error if a name in the Bare zone z has both an ALIAS and records that exclude one.
func Clash(z *zone.Zone, name []byte) error {
	if DeclaredAt(z, name) == nil {
		return nil
	}
	rel := z.Relative(name)
	for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeNS} {
		if set(z, rel, "", t).Records != nil && (t != wire.TypeNS || len(rel) > 0) {
			return fmt.Errorf("%s: the name has both an ALIAS and %s records", wire.NameString(name), wire.TypeString(t))
		}
	}
	return nil
}

// Present reports whether z may have aliases or their notes. z may be nil. Present does not allocate.
func Present(z *zone.Zone) bool {
	return z != nil && (node(z, nil, steertxt.AliasLabels).Valid() || node(z, nil, steertxt.NoteLabels).Valid())
}

// Owners returns the sorted relative names that have aliases or notes. It reads the whole zone.
func Owners(z *zone.Zone) (owners []string) {
	if !Present(z) {
		return nil
	}
	for name, s := range z.Each {
		for _, labels := range [...]string{steertxt.AliasLabels, steertxt.NoteLabels} {
			if owner, ok := OwnerOf(z.Relative(name), labels); ok && s.Type == wire.TypeTXT {
				owners = append(owners, string(owner))
			}
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}

// Targets returns the valid targets of an owner, sorted, and their TTL.
func Targets(z *zone.Zone, owner []byte) (targets []wire.Domain, ttl uint32) {
	for _, data := range declarations(z, owner) {
		if target, problems := steertxt.ParseAlias(data, z.Apex()); problems == nil {
			targets = append(targets, target)
		}
	}
	slices.Sort(targets)
	return slices.Compact(targets), set(z, owner, steertxt.AliasLabels, wire.TypeTXT).TTL
}

// Notes returns what is noted for an owner, in an order that is the same on every server. z may be nil.
func Notes(z *zone.Zone, owner []byte) (found []steertxt.Found, copies []steertxt.Copy) {
	return FoundFor(z, owner), copiesFor(z, owner)
}

// FoundFor returns the first result of Notes.
func FoundFor(z *zone.Zone, owner []byte) []steertxt.Found {
	return parseNotes(z, owner, steertxt.ParseFound)
}

func copiesFor(z *zone.Zone, owner []byte) []steertxt.Copy {
	return parseNotes(z, owner, steertxt.ParseCopy)
}

func parseNotes[Note any](z *zone.Zone, owner []byte, parse func([]byte) (Note, bool)) (parsed []Note) {
	if z == nil {
		return nil
	}
	list := notes(z, owner)
	slices.SortFunc(list, func(a, b []byte) int { return bytes.Compare(a[1:], b[1:]) })
	for _, data := range list {
		if note, ok := parse(data); ok {
			parsed = append(parsed, note)
		}
	}
	return parsed
}

// Unresolved reports whether an owner is an alias without addresses, and with a host that has neither given
// any nor been found to have none.
func Unresolved(z *zone.Zone, owner []byte) bool {
	found := FoundFor(z, owner)
	unknown := func(f steertxt.Found) bool { return f.Pending && f.Gone.IsZero() }
	return slices.ContainsFunc(found, unknown) && addresses(z, owner) == nil
}

// addresses returns the A and AAAA records of a relative name, sorted.
func addresses(z *zone.Zone, rel []byte) []netip.Addr {
	list := node(z, rel, "").Addresses()
	slices.SortFunc(list, netip.Addr.Compare)
	return list
}

// Generated reports whether an RRset outside _state holds what Expand wrote for an alias.
func Generated(z *zone.Zone, name []byte, t wire.Type) bool {
	return slices.Contains(generatedTypes[:], t) && notes(z, z.Relative(name)) != nil
}

// written appends the records that Expand wrote for an owner.
func written(list []wire.RR, z *zone.Zone, owner []byte) []wire.RR {
	all := notes(z, owner)
	if all == nil {
		return list
	}
	name, ttl := slices.Concat(owner, []byte(steertxt.NoteLabels), z.Apex()), set(z, owner, steertxt.NoteLabels, wire.TypeTXT).TTL
	for _, data := range all {
		list = append(list, wire.RR{Owner: name, Type: wire.TypeTXT, TTL: ttl, Data: data})
	}
	name = slices.Concat(owner, z.Apex())
	for _, t := range generatedTypes {
		list = set(z, owner, "", t).AppendTo(list, name)
	}
	return list
}

// Bare returns z without the records that Expand wrote.
func Bare(z *zone.Zone) (*zone.Zone, error) {
	c := &zone.Changeset{}
	for _, owner := range Owners(z) {
		c.Del = written(c.Del, z, []byte(owner))
	}
	if c.Empty() {
		return z, nil
	}
	return z.Apply(c)
}

// BareChanges returns the Bare form of z, and what c changes in that form.
func BareChanges(z *zone.Zone, c *zone.Changeset) (bare *zone.Zone, changes *zone.Changeset, err error) {
	if !Present(z) && !slices.ContainsFunc(c.Add, func(rr wire.RR) bool { _, ok := Declaration(z, &rr); return ok }) {
		return z, c, nil
	}
	next, err := z.Apply(c)
	if err != nil {
		return nil, nil, err
	}
	if next, err = Bare(next); err != nil {
		return nil, nil, err
	}
	if bare, err = Bare(z); err != nil {
		return nil, nil, err
	}
	return bare, zone.Diff(bare, next), nil
}

// Release completes changes that were made to the Bare form of z, so that they apply to z: a name that
// loses its last ALIAS also loses what Expand wrote. It fails if c gives addresses to a name that stays an alias.
func Release(z *zone.Zone, c *zone.Changeset) error {
	if !Present(z) {
		return nil
	}
	gained := map[string]int{}
	for sign, list := range map[int][]wire.RR{-1: c.Del, 1: c.Add} {
		for i := range list {
			if owner, ok := Declaration(z, &list[i]); ok {
				gained[string(owner)] += sign
			}
		}
	}
	ends := func(owner []byte) bool { return len(declarations(z, owner))+gained[string(owner)] == 0 }
	for _, rr := range c.Add {
		if Generated(z, rr.Owner, rr.Type) && !ends(z.Relative(rr.Owner)) {
			return fmt.Errorf("%s: the name has an ALIAS, which provides its %s records; delete the ALIAS in the same change",
				wire.NameString(rr.Owner), wire.TypeString(rr.Type))
		}
	}
	for owner := range gained {
		if ends([]byte(owner)) {
			c.Del = written(c.Del, z, []byte(owner))
		}
	}
	return nil
}
