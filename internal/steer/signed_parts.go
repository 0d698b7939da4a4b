package steer

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// An MX or SRV set that exceeds a group has too many subsets to sign, and an answer from one group would hide live
// hosts from balancers and SPF checks. So the set is signed without each machine and each site, and without as many
// of those together as maxParts allows. An answer is the smallest such part that has all the chosen records.

// maxParts limits the signatures of one set. It allows for any three of 9 machines and sites, or any two of 17.
const maxParts = 160

// PartLabel returns the label of the tables that sign the parts of a set. Each has one signature.
func PartLabel(t wire.Type) string { return TypeLabel(t) + "-part" }

// signedPart is an MX or SRV set without some of its records.
type signedPart struct {
	omitted []uint16 // sorted indexes into Rule.hosts
	table   *dnssec.Table
	twin    *dnssec.Table // of a second algorithm, or nil
}

// Parts returns the records of each part that is signed for a rule, or nil if its set fits into a group of the given size.
func Parts(p *Program, r *Rule, size int) (list [][][]byte) {
	if len(r.hosts) <= size {
		return nil
	}
	records := p.hostRecords(r)
	for _, omitted := range p.listOmissions(r) {
		list = append(list, without(records, omitted))
	}
	return list
}

func (p *Program) hostRecords(r *Rule) [][]byte {
	return slices.Collect(wire.Records(p.zone.Set(slices.Concat(r.Owner, p.zone.Apex()), r.filteredType).Records))
}

func without(records [][]byte, omitted []uint16) (kept [][]byte) {
	for i, data := range records {
		if _, found := slices.BinarySearch(omitted, uint16(i)); !found {
			kept = append(kept, data)
		}
	}
	return kept
}

// listOmissions returns the hosts that each part leaves out, the longest list first. The last list is empty.
// It returns nil if the rule has too many machines.
func (p *Program) listOmissions(r *Rule) [][]uint16 {
	units := p.listFailureUnits(r)
	if len(units) >= maxParts {
		return nil
	}
	all := [][]uint16{nil}
	seen := map[string]bool{}
	for level := all; len(level) > 0; {
		var next [][]uint16
		for _, fewer := range level {
			for _, unit := range units {
				more := slices.Compact(slices.Sorted(slices.Values(slices.Concat(fewer, unit))))
				if key := fmt.Sprint(more); !seen[key] && len(more) < len(r.hosts) {
					seen[key] = true
					next = append(next, more)
				}
			}
			if len(all)+len(next) > maxParts {
				next = nil // a level is signed whole or not at all, so that no host is favoured
				break
			}
		}
		all = append(all, next...)
		level = next
	}
	slices.SortStableFunc(all, func(a, b []uint16) int { return cmp.Compare(len(b), len(a)) })
	return all
}

// listFailureUnits returns the hosts that leave the answer together: those of one machine or site, and those with drain=yes.
func (p *Program) listFailureUnits(r *Rule) (units [][]uint16) {
	byKey := map[string][]uint16{}
	for i := range r.hosts {
		var machines, sites []string
		addresses := r.hosts[i].addresses()
		for j := range addresses {
			a := &addresses[j]
			machine, site := a.addr.String(), ""
			if n := p.node(a); n != nil {
				machine = n.Name + "." + n.Zone
			}
			if s := p.siteOfMember(a); s != nil {
				site = s.Name + "." + s.Zone
			}
			machines, sites = append(machines, machine), append(sites, site)
		}
		add := func(key string) { byKey[key] = append(byKey[key], uint16(i)) }
		if machines != nil {
			add(fmt.Sprint("machine ", slices.Compact(slices.Sorted(slices.Values(machines)))))
		}
		if sites = slices.Compact(slices.DeleteFunc(sites, func(s string) bool { return s == "" })); len(sites) == 1 {
			add("site " + sites[0])
		}
		if r.eligible(p.AllUp(), &r.hosts[i].member, Normal) == Drained {
			add("drained")
		}
	}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		units = append(units, byKey[key])
	}
	return units
}

// readParts returns the parts of a rule that have a table in z. It returns nil unless the whole set is one of them.
func (p *Program) readParts(r *Rule, z *zone.Zone) (parts []signedPart) {
	index := func(twins bool) map[[8]byte]*dnssec.Table {
		byHash := map[[8]byte]*dnssec.Table{}
		for _, t := range tablesAt(z, r.Owner, PartLabel(r.filteredType), twins) {
			if len(t.Hashes) == 1 && t.Head.Covered() == r.filteredType {
				byHash[t.Hashes[0]] = &t
			}
		}
		return byHash
	}
	tables, twins := index(false), index(true)
	records := p.hostRecords(r)
	for _, omitted := range p.listOmissions(r) {
		if hash := dnssec.HashSet(r.filteredType, without(records, omitted)); tables[hash] != nil {
			parts = append(parts, signedPart{omitted, tables[hash], twins[hash]})
		} else if omitted == nil {
			return nil
		}
	}
	return parts
}

// smallestPart returns the smallest part that has the listed hosts, which are sorted. It returns nil if the rule has
// no parts. s may be nil.
func (s *Signatures) smallestPart(r *Rule, hosts []uint16) *signedPart {
	if s == nil || r.Number >= s.rules.Len() || s.rules.At(r.Number) == nil { // a draft has the tables of its predecessor
		return nil
	}
	parts := s.rules.At(r.Number).parts
	for i := range parts {
		if areDisjoint(parts[i].omitted, hosts) {
			return &parts[i]
		}
	}
	return nil
}

func areDisjoint(list, sorted []uint16) bool {
	for _, i := range list {
		if _, found := slices.BinarySearch(sorted, i); found {
			return false
		}
	}
	return true
}

// complete overwrites hosts with all hosts of the part.
func (x *signedPart) complete(r *Rule, hosts []uint16) []uint16 {
	hosts = hosts[:0]
	omitted := x.omitted
	for i := range uint16(len(r.hosts)) {
		if len(omitted) > 0 && omitted[0] == i {
			omitted = omitted[1:]
		} else {
			hosts = append(hosts, i)
		}
	}
	return hosts
}

// Part returns the signature of the hosts that Chooser.FilterHosts picked from a large set, or none.
func (s *Signatures) Part(r *Rule, pick []uint16, now uint32) Signature {
	x := s.smallestPart(r, pick)
	if x == nil || len(x.omitted)+len(pick) != len(r.hosts) {
		return Signature{}
	}
	if expires := uint32(x.table.Head.Expiration().Unix()); now != 0 && int32(expires-now) < 0 {
		return Signature{}
	}
	return Signature{Head: x.table.Head, Tail: x.table.Signature(1), twin: x.twin, mask: 1}
}
