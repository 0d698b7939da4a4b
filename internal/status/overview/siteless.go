package overview

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// The drain of a site leaves the addresses in service that its net= lacks, which are usually those of the other family.

// examineSite notes the addresses that are in no site, if a rule's name has records at a covered site.
func (p *pairing) examineSite(r *steer.Rule) {
	atSite := where(p.AllMembers(r), func(x steer.Member) bool { return x.Site != nil && p.covered[p.SiteUnit(x.SiteIndex)] })
	if len(atSite) == 0 {
		return
	}
	// A target that has its own node and no address at the site is another host, such as a standby in a cloud.
	isOtherHost := func(x *steer.Member) bool {
		return fromAliasTarget(x) && !slices.ContainsFunc(atSite, func(y steer.Member) bool { return y.Unit == x.Unit })
	}
	owner := slices.Concat(r.Owner, p.Zone().Apex())
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA} {
		members := p.membersAt(r.Owner, t)
		var addrs []netip.Addr
		for _, x := range members {
			if x.Site == nil && !p.drained(&x) && !x.Stray() && !isOtherHost(&x) {
				addrs = append(addrs, x.Addr)
			}
		}
		if members == nil {
			addrs = p.unsteeredWithoutSite(owner, t)
		}
		if addrs != nil {
			p.found.note(owner, addrs, members == nil)
			p.found.siteless = true
		}
	}
}

// unsteeredWithoutSite returns a name's addresses of a type without a policy, unless a site or node lists them.
func (p *pairing) unsteeredWithoutSite(owner []byte, t wire.Type) (addrs []netip.Addr) {
	for data := range wire.Records(p.Zone().Set(owner, t).Records) {
		a, _ := netip.AddrFromSlice(data)
		inSite := slices.ContainsFunc(p.Sites, func(s steer.Site) bool {
			return slices.ContainsFunc(s.Nets, func(n netip.Prefix) bool { return n.Contains(a) })
		})
		ofNode := slices.ContainsFunc(p.Nodes, func(n steer.Node) bool { return slices.Contains(n.Addrs, a) })
		if !inSite && !ofNode {
			addrs = append(addrs, a)
		}
	}
	return addrs
}

func (o *OtherFamily) siteRemedy() string {
	const remedy = "if such an address is at this site, add its network to the site's net="
	if o.unsteered {
		return remedy + ", and steer both A and AAAA records"
	}
	return remedy + ", or drain the address too"
}
