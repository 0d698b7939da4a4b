package ownnodes

import (
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// The labels that mark a policy's record and a wildcard, in wire form.
const (
	steerLabel    = "\x06_steer"
	wildcardLabel = "\x01*"
)

// additions is what updates have added to a zone, as far as it decides about probes. It outlives their key's grant.
// Names are in wire form and lower case.
type additions struct {
	links    map[link]bool
	policies map[string]bool // the names that have got a policy
	// declares is set if there is a check, node, site or map, which any policy may use.
	declares bool
}

// link leads from a name to an address or a host. For a CNAME or ALIAS, to is empty, because the name may lead anywhere.
type link struct{ name, to string }

func indexAdditions(z *zone.Zone, list []wire.RR) additions {
	a := additions{links: map[link]bool{}, policies: map[string]bool{}}
	for _, rr := range list {
		name, rel := string(alias.NameOf(z, &rr)), z.Relative(rr.Owner)
		_, isAlias := alias.Declaration(z, &rr)
		steered, isPolicy := alias.OwnerOf(rel, steerLabel)
		switch {
		case isAlias, rr.Type == wire.TypeCNAME:
			a.links[link{name: name}] = true
		case rr.Type == wire.TypeA, rr.Type == wire.TypeAAAA:
			a.links[link{name, string(rr.Data)}] = true
		case rr.Type == wire.TypeMX, rr.Type == wire.TypeSRV:
			a.links[link{name, string(wire.AppendLower(nil, wire.Target(rr.Type, rr.Data)))}] = true
		case isPolicy:
			a.policies[string(slices.Concat(steered, z.Apex()))] = true
		case rr.Type == wire.TypeTXT && steer.HiddenRecord(rel, rr.Type, rr.Data):
			a.declares = true
		}
	}
	return a
}

// leads reports whether an added record leads a name to one of the addresses and hosts. It may be a wildcard.
func (a additions) leads(z *zone.Zone, name []byte, to [][]byte) bool {
	if len(a.links) == 0 {
		return false
	}
	leadsFrom := func(owner string) bool {
		return a.links[link{name: owner}] || slices.ContainsFunc(to, func(end []byte) bool { return a.links[link{owner, string(end)}] })
	}
	if _, exists := z.Find(name); exists {
		return leadsFrom(string(name))
	}
	for len(name) > 1 {
		name = name[1+int(name[0]):]
		if leadsFrom(wildcardLabel + string(name)) {
			return true
		}
	}
	return false
}
