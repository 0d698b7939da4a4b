package steer

import (
	"net/netip"
	"strings"

	"geodns/internal/dns/wire"
)

// TypeSet is the set of record types that a rule steers.
type TypeSet uint8

// Members of a TypeSet.
const (
	HasA TypeSet = 1 << iota
	HasAAAA
	HasMX
	HasSRV
	HasCNAME
)

// steeredTypes lists the record types in the order of their bits.
var steeredTypes = [...]wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeMX, wire.TypeSRV, wire.TypeCNAME}

// String formats the set as in type=, such as "A,AAAA".
func (t TypeSet) String() string {
	var names []string
	for _, typ := range t.list() {
		names = append(names, wire.TypeString(typ))
	}
	return strings.Join(names, ",")
}

// Addresses returns the address types (A and AAAA) in the set.
func (t TypeSet) Addresses() []wire.Type { return (t & (HasA | HasAAAA)).list() }

func (t TypeSet) list() (list []wire.Type) {
	for i, typ := range steeredTypes {
		if t>>i&1 != 0 {
			list = append(list, typ)
		}
	}
	return list
}

// Types returns the types that the rule steers.
func (r *Rule) Types() (t TypeSet) {
	for i, typ := range steeredTypes {
		if r.Steers(typ) {
			t |= 1 << i
		}
	}
	return t
}

// FamilyOf returns the family of A or AAAA, and false for any other type.
func FamilyOf(t wire.Type) (f Family, ok bool) {
	switch t {
	case wire.TypeA:
		return V4, true
	case wire.TypeAAAA:
		return V6, true
	}
	return 0, false
}

// familyFor returns the family in which a rule keeps its members for a type, and false for MX and SRV.
func familyFor(r *Rule, t wire.Type) (f Family, ok bool) {
	if r.aliases {
		return V4, t == wire.TypeCNAME
	}
	return FamilyOf(t)
}

// FamilyOfAddr returns the family of an address.
func FamilyOfAddr(a netip.Addr) Family {
	if a.Is4() {
		return V4
	}
	return V6
}

// familySet is a set of address families.
type familySet uint8

const (
	ipv4         familySet = 1 << V4
	ipv6         familySet = 1 << V6
	bothFamilies           = ipv4 | ipv6
)

func (f Family) set() familySet { return 1 << f }

func familiesOf(a netip.Addr) familySet { return FamilyOfAddr(a).set() }
