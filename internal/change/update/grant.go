package update

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/change/publish"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Grants is the list of a key's update permissions. An empty list allows nothing.
type Grants []Grant

// Grant permits a key to update records with certain names and types.
type Grant struct {
	// Names lists the allowed names; if empty, all are allowed. Patterns are relative to the apex
	// unless they end in a dot. A leading "*" matches one or more labels, and "@" is the apex.
	Names []Pattern
	// Types lists the allowed types. If empty, all are allowed except those that control other
	// names; see coversType.
	Types []wire.Type
	// Steering also allows updates to maps and the steering subtrees, except _state, which only geodns
	// commands may change.
	Steering bool
	// ACME narrows Names to those of ACME challenges.
	ACME bool
}

// Pattern matches one name or all its descendants.
type Pattern struct {
	Name  []byte // wire form, lower case, without the apex
	Below bool   // match the descendants instead of Name
}

// matches reports whether the pattern covers a name, which is given without the apex.
func (p *Pattern) matches(name []byte) bool {
	below := len(name) > len(p.Name)
	for len(name) > len(p.Name) {
		name = name[1+int(name[0]):]
	}
	return below == p.Below && slices.Equal(name, p.Name)
}

// ParsePattern parses a pattern for a zone, using parse for the name after any leading "*.".
func ParsePattern(text string, apex []byte, parse func(text string, origin []byte) ([]byte, error)) (Pattern, error) {
	if text == "*" {
		return Pattern{Below: true}, nil
	}
	rest, below := strings.CutPrefix(text, "*.")
	name, err := parse(rest, apex)
	if err == nil && !wire.HasSuffix(name, apex) {
		err = refuse(wire.RcodeNotZone, name, "the name is not in zone %s", wire.NameString(apex))
	}
	return Pattern{bytes.TrimSuffix(name, apex), below}, err
}

// explicitTypes lists the apex types that must be granted explicitly, because they control the whole
// zone, its transfers or its delegation (RFC 7344, RFC 7477).
var explicitTypes = [...]wire.Type{
	wire.TypeSOA, wire.TypeNS, wire.TypeDNAME, wire.TypeDNSKEY, wire.TypeDS, wire.TypeCDS, wire.TypeCDNSKEY, wire.TypeCSYNC,
	wire.TypeZONEMD,
}

// allow checks that every update record is permitted (RFC 2136 3.3).
func (g Grants) allow(z *zone.Zone, list []Record) error {
	for i := range list {
		rr := &list[i]
		if !z.Contains(rr.Name) || ignored(z, rr) {
			continue // prescan reports out-of-zone names
		}
		if publish.IsStateName(z, rr.Name) {
			return refuse(wire.RcodeRefused, rr.Name,
				"records below _state cannot be changed by dynamic update; use the geodns drain, undrain or failback command")
		}
		if changesMap(z, rr) && !g.Steers(z, z.Relative(rr.Name)) {
			return refuse(wire.RcodeRefused, rr.Name, "the key is not authorised to change the records of a map")
		}
		if rr.Class == wire.ClassANY && rr.Type == wire.TypeANY {
			if err := g.allowAll(z, rr.Name); err != nil {
				return err
			}
		} else if !g.cover(z, rr.Name, rr.Type) {
			return notGranted(rr.Name, rr.Type)
		}
	}
	return nil
}

// ignored reports whether an update record deletes what geodns maintains itself, and tools don't know to
// leave alone. It is skipped, as the deletion of the SOA is (RFC 2136 3.4.2.3).
func ignored(z *zone.Zone, rr *Record) bool {
	if rr.Class == wire.ClassIN {
		return false
	}
	return publish.IsStateName(z, rr.Name) || (rr.Type == wire.TypeDS && dnssec.Generated(z, rr.Name, rr.Type))
}

// Steers reports whether the key may change the steering records at a name, which is given without the apex.
func (g Grants) Steers(z *zone.Zone, rel []byte) bool {
	name := slices.Concat(rel, z.Apex())
	return !publish.IsStateName(z, name) && !dnssec.Generated(z, name, dnssec.TypeTable) &&
		slices.ContainsFunc(g, func(x Grant) bool { return x.Steering && x.coversType(wire.TypeTXT, rel, g) && x.coversName(z, name) })
}

// changesMap reports whether an update record adds or removes a record of a map.
func changesMap(z *zone.Zone, rr *Record) bool {
	if rr.Class == wire.ClassANY {
		return (rr.Type == wire.TypeTXT || rr.Type == wire.TypeANY) && steer.HoldsMap(z, rr.Name)
	}
	return steertxt.IsMapRecord(z.Relative(rr.Name), rr.Type, rr.Data)
}

// allowPrerequisites checks that the prerequisites are permitted. Only keys with a steering grant may test
// steering records.
func (g Grants) allowPrerequisites(z *zone.Zone, list []Record) error {
	steers := slices.ContainsFunc(g, func(x Grant) bool { return x.Steering })
	for i := range list {
		if name := list[i].Name; !steers && z.Contains(name) && (steer.Hidden(z.Relative(name)) || steer.HoldsMap(z, name)) {
			return refuse(wire.RcodeRefused, name, "the key is not authorised to read steering records")
		}
	}
	return nil
}

// With returns the zones named by with= tags in the update's steering records.
func (r *Request) With() (apexes []wire.Domain) {
	for i := range r.Updates {
		rr := &r.Updates[i]
		addsTXT := rr.Class == wire.ClassIN && rr.Type == wire.TypeTXT
		if !addsTXT || !wire.HasSuffix(rr.Name, r.Zone) || !steer.Hidden(rr.Name[:len(rr.Name)-len(r.Zone)]) {
			continue
		}
		if apex := steer.WithOf(rr.Data, r.Zone); len(apex) > 0 {
			apexes = append(apexes, apex)
		}
	}
	return apexes
}

func notGranted(name []byte, t wire.Type) error {
	return refuse(wire.RcodeRefused, name, "the key is not authorised to change %s records at this name", wire.TypeString(t))
}

// allowAll checks permission to delete all RRsets at a name. Every existing type must be granted,
// and a grant must cover the name even if the name has no records.
func (g Grants) allowAll(z *zone.Zone, name []byte) error {
	apex := slices.Equal(name, z.Apex())
	if !slices.ContainsFunc(g, func(x Grant) bool { return x.coversName(z, name) }) {
		return refuse(wire.RcodeRefused, name, "the key is not authorised to change this name")
	}
	n, ok := z.Find(name)
	if !ok {
		return nil
	}
	for it := n.All(); it.Next(); {
		// RFC 2136 3.4.2.3: the apex SOA and NS are never deleted. Signing maintains its own records.
		permanent := apex && (it.Set.Type == wire.TypeSOA || it.Set.Type == wire.TypeNS)
		if permanent || dnssec.Generated(z, name, it.Set.Type) {
			continue
		}
		if !g.cover(z, name, it.Set.Type) && !alias.Generated(z, name, it.Set.Type) {
			return notGranted(name, it.Set.Type)
		}
	}
	return nil
}

// cover reports whether any grant covers type t at name.
func (g Grants) cover(z *zone.Zone, name []byte, t wire.Type) bool {
	rel := z.Relative(name)
	return slices.ContainsFunc(g, func(x Grant) bool { return x.coversType(t, rel, g) && x.coversName(z, name) })
}

// NameAddressesOf reports whether a grant that lists names covers the A or AAAA records of a name. Such a
// key is usually a machine's, whereas a key for the whole zone is a tool's.
func (g Grants) NameAddressesOf(z *zone.Zone, name []byte) bool {
	return g.NameRecordsOf(z, name, wire.TypeA) || g.NameRecordsOf(z, name, wire.TypeAAAA)
}

// NameRecordsOf is like NameAddressesOf for one type.
func (g Grants) NameRecordsOf(z *zone.Zone, name []byte, t wire.Type) bool {
	listed := slices.DeleteFunc(slices.Clone(g), func(x Grant) bool { return len(x.Names) == 0 })
	return listed.cover(z, name, t)
}

// MayChange reports whether any grant covers a type at a name.
func (g Grants) MayChange(z *zone.Zone, name []byte, t wire.Type) bool { return g.cover(z, name, t) }

// MayRedirect reports whether a grant covers a type that decides which machines a name leads to.
func (g Grants) MayRedirect(z *zone.Zone, name []byte) bool {
	types := []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeCNAME, wire.TypeMX, wire.TypeSRV}
	return slices.ContainsFunc(types, func(t wire.Type) bool { return g.cover(z, name, t) })
}

// CoversNoName reports whether the grant's other limits exclude all of its Names in a zone.
func (g *Grant) CoversNoName(apex []byte) bool {
	for _, p := range g.Names {
		prefixes := []string{""}
		if p.Below { // if any name below is covered, one of these is
			prefixes = []string{acme.Label, "\x11_aaaaaaaaaaaaaaaa"}
		}
		for _, prefix := range prefixes {
			if rel := append([]byte(prefix), p.Name...); g.coversRelative(rel, slices.Concat(rel, apex)) {
				return false
			}
		}
	}
	return len(g.Names) > 0
}

func (g *Grant) coversName(z *zone.Zone, name []byte) bool {
	return g.coversRelative(z.Relative(name), name)
}

// coversRelative takes a name both without and with the apex.
func (g *Grant) coversRelative(rel, name []byte) bool {
	if !g.Steering && steer.Hidden(rel) {
		return false
	}
	if g.ACME && !acme.IsChallengeName(rel, name) {
		return false
	}
	return len(g.Names) == 0 || slices.ContainsFunc(g.Names, func(p Pattern) bool { return p.matches(rel) })
}

// coversType reports whether g covers type t at a name, which is given without the apex. all
// holds the key's grants.
func (g *Grant) coversType(t wire.Type, name []byte, all Grants) bool {
	switch {
	case len(g.Types) > 0:
		return slices.Contains(g.Types, t)
	case len(name) == 0:
		return !slices.Contains(explicitTypes[:], t)
	case (t == wire.TypeNS || t == wire.TypeDNAME) && len(g.Names) > 0:
		// These redirect all names below, so those must be granted too.
		child := slices.Concat([]byte("\x01*"), name)
		return slices.ContainsFunc(all, func(x Grant) bool {
			return len(x.Types) == 0 && slices.ContainsFunc(x.Names, func(p Pattern) bool { return p.Below && p.matches(child) })
		})
	}
	return true
}
