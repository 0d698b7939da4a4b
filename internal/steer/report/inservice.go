package report

import (
	"net/netip"
	"slices"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// InService returns the addresses that some client of a name can get. owner is relative to the apex, and c may be
// any idle Chooser. It is what an ALIAS publishes in a zone with "alias: in-service".
func InService(in *steer.Inputs, owner []byte, c *steer.Chooser) (s alias.Service) {
	s.Obstacle = FindObstacle(in.Program, owner)
	anyClient := &steer.Inputs{LiveProgram: in.LiveProgram, Verdicts: in.Verdicts, NoClient: true}
	// An ALIAS must have addresses. Where the name has none, as with empty=none, it gets those of empty=all.
	for _, anyClient.Circular = range [...]bool{false, true} {
		for _, t := range [...]wire.Type{wire.TypeA, wire.TypeAAAA} {
			own, lastResort := listServed(anyClient, owner, t, c, steer.MaxAliases)
			s.Failing = s.Failing || (own != nil && isFailing(anyClient, owner, t, c))
			s.Addrs = append(s.Addrs, own...)
			s.LastResort = append(s.LastResort, lastResort...)
		}
		if s.Addrs != nil || s.LastResort != nil {
			break
		}
	}
	slices.SortFunc(s.Addrs, netip.Addr.Compare)
	slices.SortFunc(s.LastResort, netip.Addr.Compare)
	return s
}

// FindObstacle returns alias.Service.Obstacle.
func FindObstacle(p *steer.Program, owner []byte) string {
	for r := range p.RulesAt(owner) {
		switch {
		case r.Kind() != steer.Addresses:
		case r.Confines():
			return "only=yes"
		case r.Traits().Writer:
			return "role=writable"
		}
	}
	return ""
}

// listServed returns a name's addresses of one type that are in service. hops limits the hosts in empty= that it follows.
func listServed(in *steer.Inputs, owner []byte, t wire.Type, c *steer.Chooser, hops int) (own, lastResort []netip.Addr) {
	z := in.Zone()
	r := in.Find(z.Hash(owner), owner, t)
	if r == nil {
		return parseAddresses(z.Set(slices.Concat(owner, z.Apex()), t).Records), nil
	}
	f, _ := steer.FamilyOf(t)
	stage, candidates := listCandidates(in, r, f, c)
	if stage != steer.LastResort {
		return dropSpares(r, in.Members(r, t), candidates), nil
	}
	if r.WidensService() { // the primary is about to renew them, and all others may be standbys
		return parseAddresses(z.Set(slices.Concat(owner, z.Apex()), t).Records), nil
	}
	records, host := r.Last(f)
	var name wire.Name
	for more := host != nil && name.Set(host); more && hops > 0 && z.Contains(name.Bytes()); hops-- {
		node, cname := steer.Follow(z, &name)
		if more = cname.Records != nil; !more && node.Valid() {
			return nil, listHost(in, node.Rel(), t, c, hops-1)
		}
	}
	return nil, parseAddresses(records)
}

// isFailing reports whether a name's policy for one type has no live node.
func isFailing(in *steer.Inputs, owner []byte, t wire.Type, c *steer.Chooser) bool {
	r := in.Find(in.Zone().Hash(owner), owner, t)
	if r == nil {
		return false
	}
	f, _ := steer.FamilyOf(t)
	stage, _ := listCandidates(in, r, f, c)
	return !stage.IsLive()
}

func listHost(in *steer.Inputs, owner []byte, t wire.Type, c *steer.Chooser, hops int) []netip.Addr {
	own, lastResort := listServed(in, owner, t, c, hops)
	return append(own, lastResort...)
}

// dropSpares removes the candidates of weight 0 that compete with one that has a weight.
func dropSpares(r *steer.Rule, members []steer.Member, candidates []netip.Addr) (list []netip.Addr) {
	members = slices.DeleteFunc(members, func(x steer.Member) bool { return !slices.Contains(candidates, x.Addr) })
	for _, x := range members {
		outweighs := func(o steer.Member) bool { return o.Weight > 0 && (!r.Ranks() || o.SiteID == x.SiteID) }
		if x.Weight > 0 || !slices.ContainsFunc(members, outweighs) {
			list = append(list, x.Addr)
		}
	}
	return list
}

func parseAddresses(records []byte) (list []netip.Addr) {
	for data := range wire.Records(records) {
		a, _ := netip.AddrFromSlice(data)
		list = append(list, a)
	}
	return list
}
