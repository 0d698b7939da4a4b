// Package sigtables owns which signature tables a signed zone needs: it divides the records of each
// steer.AnswerSet into groups, for the signer to sign every subset of.
//
// Invariant: the tables cover every answer that the program can give, under any health. A large MX or SRV set
// can give only the answers in steer.Parts.
package sigtables

import (
	"bytes"
	"maps"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Needed returns the signature tables that a program needs, and the names of those in previous that
// it does not need. previous is the last signed version of the zone; it or p may be nil. size is the
// most records in a group.
//
// If changed is not nil, only tables that may depend on those records are listed, unless p was
// compiled in full.
func Needed(p *steer.Program, previous *zone.Zone, changed []wire.RR, size int) (want []dnssec.TableSpec, gone [][]byte) {
	var owners []string
	if p != nil {
		if p.Fresh() {
			changed = nil
		}
		owners = slices.Sorted(maps.Keys(steer.SignedOwners(p, changed)))
	}
	for _, key := range owners {
		owner := []byte(key)
		sets := steer.HintlessSets(p.Zone(), owner)
		for r := range p.RulesAt(owner) {
			sets = append(sets, steer.AnswerSets(p, r)...)
		}
		for i := range sets {
			s := &sets[i]
			want = append(want, partTables(p, s, size)...)
			for g, records := range groups(p, s, steer.ReadTables(previous, owner, s.Label), size) {
				if name := steer.TableName(p.Zone(), owner, s.Label, g); name != nil {
					want = append(want, dnssec.TableSpec{
						Name: name, Owner: slices.Concat(owner, p.Zone().Apex()), Type: s.Type, TTL: s.TTL, Records: records, Deny: s.Deny,
					})
				}
			}
		}
	}
	if previous == nil {
		return want, nil
	}
	wanted := make(map[string]bool, len(want))
	for i := range want {
		wanted[string(want[i].Name)] = true
	}
	had := storedTables(previous, owners, changed == nil || p == nil)
	return want, slices.DeleteFunc(had, func(name []byte) bool { return wanted[string(name)] })
}

// partTables returns the tables of an MX or SRV set that exceeds a group.
func partTables(p *steer.Program, s *steer.AnswerSet, size int) (list []dnssec.TableSpec) {
	if s.Rule == nil || !s.Whole {
		return nil
	}
	owner := slices.Concat(s.Rule.Owner, p.Zone().Apex())
	for i, records := range steer.Parts(p, s.Rule, size) {
		if name := steer.TableName(p.Zone(), s.Rule.Owner, steer.PartLabel(s.Type), i); name != nil {
			list = append(list, dnssec.TableSpec{Name: name, Owner: owner, Type: s.Type, TTL: s.TTL, Records: records, Joint: true})
		}
	}
	return list
}

// storedTables returns the names of z's tables: all, or those of some owners.
func storedTables(z *zone.Zone, owners []string, all bool) (names [][]byte) {
	if all {
		subtree := slices.Concat([]byte(dnssec.Label), z.Apex())
		for name, s := range z.Each {
			if s.Type == dnssec.TypeTable && wire.HasSuffix(name, subtree) && name[1] == 'g' {
				names = append(names, slices.Clone(name))
			}
		}
		slices.SortFunc(names, bytes.Compare)
		return names
	}
	for _, key := range owners {
		owner := []byte(key)
		if name := slices.Concat(owner, []byte(dnssec.Label), z.Apex()); len(name) > wire.MaxName {
			continue
		} else if _, ok := z.Find(name); !ok {
			continue
		}
		list := func(label string) bool {
			n := len(steer.ReadTables(z, owner, label))
			for g := range n {
				names = append(names, steer.TableName(z, owner, label, g))
			}
			return n > 0
		}
		for _, t := range [...]wire.Type{
			wire.TypeA, wire.TypeAAAA, wire.TypeMX, wire.TypeSRV, wire.TypeCNAME, wire.TypeHTTPS, wire.TypeSVCB,
		} {
			list(steer.TypeLabel(t))
			list(steer.PartLabel(t))
			list("no-" + steer.TypeLabel(t))
			for n := 1; list(steer.ResortLabel(t, n)); n++ {
			}
		}
	}
	return names
}
