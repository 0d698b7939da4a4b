package settings

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
)

// Excluded is a secondary outside the fleet that could transfer some zones, if only they were not private.
type Excluded struct {
	Secondary netip.Addr
	// IsListed is false if only an NS record gives the address. It may then be one of our own, behind NAT.
	IsListed bool

	kept     []wire.Domain
	naming   []wire.Domain // the part of kept whose NS records name the secondary
	getsNone bool
}

// IsMissed reports whether clients probably ask the secondary for a zone that it lacks. Otherwise the zones
// are kept from it as intended, as from a provider.
func (x *Excluded) IsMissed() bool { return x.getsNone || x.IsNamed() }

// IsNamed reports whether the NS records of a zone that the secondary lacks name it.
func (x *Excluded) IsNamed() bool { return x.naming != nil }

// Describe says which zones the secondary lacks, and how it gets them.
func (x *Excluded) Describe() (text, remedy string) {
	const listIt = "list it under transfer in the entries that have their own query-allow or transfer"
	secondary := "the secondary " + x.Secondary.String()
	switch {
	case x.getsNone:
		return secondary + " gets no zone, because all zones are private, and it may not query them", listIt + ", or remove it from transfer"
	case x.IsNamed():
		return secondary + " gets no copy of these private zones, although their NS records name it: " + listZones(x.naming),
			listIt + ", or remove those NS records"
	}
	return secondary + " gets no copy of these private zones: " + listZones(x.kept), "if it needs them, " + listIt
}

// String joins what Describe returns.
func (x *Excluded) String() string {
	text, remedy := x.Describe()
	return text + "; " + remedy
}

func listZones(zones []wire.Domain) string {
	return humanize.List(lists.Map(zones, func(apex wire.Domain) string { return strings.TrimSuffix(apex.String(), ".") }), humanize.MaxListed)
}

// ListExcluded returns the secondaries from which some of the zones are kept, sorted by address. A zone with a broken file is nil.
func (c *Current) ListExcluded(zones map[wire.Domain]*zone.Zone) []*Excluded {
	found := map[netip.Addr]*Excluded{}
	isOwn := c.OwnAddresses()
	for _, apex := range slices.Sorted(maps.Keys(zones)) {
		z := c.Zones().Zone(apex)
		if z.Access.IsPublic() || c.trustsAll(z) {
			continue
		}
		gets := func(a netip.Addr) bool {
			isAdmitted := func(key string) bool { return !c.confines(z, z.Access, a, key) }
			return isOwn(a) || c.Config().Fleet.MemberWith(a) != nil || slices.ContainsFunc(c.listKeys(z, a), isAdmitted)
		}
		secondaries, mname := findNameServers(zones, zones[apex])
		var served, unserved []netip.Addr
		for _, host := range slices.Concat(secondaries, mname) {
			if slices.ContainsFunc(host, gets) { // one of its addresses is enough
				served = append(served, host...)
			} else {
				unserved = append(unserved, host...)
			}
		}
		for _, a := range listPeers(z, slices.Concat(secondaries...)) {
			if gets(a) || slices.Contains(served, a) || c.listKeys(z, a) == nil {
				continue
			}
			if found[a] == nil {
				found[a] = &Excluded{Secondary: a}
			}
			x := found[a]
			x.IsListed = x.IsListed || z.listsAddress(a)
			x.kept = append(x.kept, apex)
			if slices.Contains(unserved, a) {
				x.naming = append(x.naming, apex)
			}
			x.getsNone = len(x.kept) == len(zones) && !c.Config().HasSecondaries() && !c.Config().StarvesOnPurpose()
		}
	}
	return slices.SortedFunc(maps.Values(found), func(x, y *Excluded) int { return x.Secondary.Compare(y.Secondary) })
}

// FindAbandoned returns a private zone that a secondary lacks, although it has the name server of a zone that the secondary gets.
// That is the only evidence if the name servers' addresses are in a provider's zones.
func (x *Excluded) FindAbandoned(zones map[wire.Domain]*zone.Zone) (apex wire.Domain, found bool) {
	listHosts := func(z *zone.Zone) []string {
		if z == nil {
			return nil
		}
		others, mname := z.NameServers()
		return slices.DeleteFunc(slices.Concat(others, mname), func(host string) bool { return findAddresses(zones, host) != nil })
	}
	servesOthers := map[string]bool{}
	for apex, z := range zones {
		if _, isKept := slices.BinarySearch(x.kept, apex); !isKept {
			for _, host := range listHosts(z) {
				servesOthers[host] = true
			}
		}
	}
	for _, apex := range x.kept {
		if slices.ContainsFunc(listHosts(zones[apex]), func(host string) bool { return servesOthers[host] }) {
			return apex, true
		}
	}
	return "", false
}

// NameServersMayQuery reports whether each name server of the zones is known to be this server, a member, or allowed to query.
func (c *Current) NameServersMayQuery(zones map[wire.Domain]*zone.Zone) bool {
	isOwn := c.OwnAddresses()
	for apex, z := range zones {
		rules := c.Zones().Zone(apex)
		gets := func(a netip.Addr) bool {
			return isOwn(a) || c.Config().Fleet.MemberWith(a) != nil || rules.Access.Admits(a)
		}
		secondaries, mname := findNameServers(zones, z)
		lacks := func(host []netip.Addr) bool { return !slices.ContainsFunc(host, gets) }
		if !rules.Catalog && slices.ContainsFunc(slices.Concat(secondaries, mname), lacks) {
			return false
		}
	}
	return true
}

// trustsAll reports whether a private zone goes to all its peers, as on a hidden primary.
func (c *Current) trustsAll(z *Zone) bool {
	return !slices.ContainsFunc(z.Allow, func(p transfer.Peer) bool { return !c.IsMemberKey(p.Key) && !slices.Contains(z.trusted.Allow, p) })
}

// listPeers returns the single addresses in a zone's transfer settings, and the name servers that may be secondaries too.
func listPeers(z *Zone, nameServers []netip.Addr) []netip.Addr {
	listsAll := len(z.Notify) > 0 && !z.NotifyNS
	list := slices.DeleteFunc(nameServers, func(a netip.Addr) bool { return listsAll && !z.listsAddress(a) })
	for _, p := range z.Notify {
		list = append(list, p.Addr.Addr())
	}
	for _, p := range z.Allow {
		if p.Prefix.IsSingleIP() {
			list = append(list, p.Prefix.Addr())
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return slices.Compact(list)
}

func (z *Zone) listsAddress(a netip.Addr) bool {
	return slices.ContainsFunc(z.Notify, func(p notify.Peer) bool { return p.Addr.Addr() == a }) ||
		slices.ContainsFunc(z.Allow, func(p transfer.Peer) bool { return p.Prefix.Contains(a) })
}

// listKeys returns the keys with which a server outside the fleet could transfer a zone, if only that were public.
// "" stands for its address.
func (c *Current) listKeys(z *Zone, a netip.Addr) (keys []string) {
	var known []string // without a key for its NOTIFY, the server may have any
	for _, p := range z.Notify {
		if p.Addr.Addr() == a && p.Key != "" {
			known = append(known, p.Key)
		}
	}
	isAllowed, _ := z.Allows(a, "")
	mayBe := func(p transfer.Peer) bool {
		switch {
		case p.Key == "":
			return p.Prefix.Contains(a)
		case c.IsMemberKey(p.Key):
			return false
		case known != nil:
			return slices.Contains(known, p.Key)
		}
		return !isAllowed || !slices.Contains(z.NotifyKeys, p.Key) // a server that needs no key does not have another's
	}
	for _, p := range z.Allow {
		if mayBe(p) {
			keys = append(keys, p.Key)
		}
	}
	return keys
}

// findNameServers is like z.NameServers, with the addresses that zones have for each host. z may be nil.
func findNameServers(zones map[wire.Domain]*zone.Zone, z *zone.Zone) (secondaries, mname [][]netip.Addr) {
	if z == nil {
		return nil, nil
	}
	locate := func(host string) []netip.Addr { return findAddresses(zones, host) }
	others, primary := z.NameServers()
	return lists.Map(others, locate), lists.Map(primary, locate)
}

// findAddresses returns the addresses that zones have for a host.
func findAddresses(zones map[wire.Domain]*zone.Zone, host string) []netip.Addr {
	for apex := []byte(host); apex != nil; apex = wire.Parent(apex) {
		if home := zones[wire.Domain(apex)]; home != nil {
			node, _ := home.Find([]byte(host))
			return alias.AllAddresses(home, node)
		}
	}
	return nil
}
