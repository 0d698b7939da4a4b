package report

import (
	"cmp"
	"iter"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
)

// Uses returns the addresses and hosts that a rule can send clients to for a record type. For MX and
// SRV, these are the targets' addresses.
func Uses(m *steer.Inputs, r *steer.Rule, t wire.Type) (list []steer.Member) {
	if r.Traits().OnlySites {
		return nil
	}
	members := m.Members(r, t)
	if r.Kind() != steer.Targets {
		return slices.DeleteFunc(members, func(x steer.Member) bool { return x.Stray() })
	}
	for i := range members {
		list = append(list, members[i].Addresses()...)
	}
	return list
}

// TargetsOf returns the local slots of a member, and of the addresses of its host.
func TargetsOf(x *steer.Member) []uint32 {
	targets := x.Targets
	for _, a := range x.Addresses() {
		targets = slices.Concat(targets, a.Targets)
	}
	return targets
}

// Destinations returns the live addresses or hosts that a client at p can get, ignoring spill, ramps
// and a map's net=. For MX and SRV only the best priority counts. p may be nil if the location is
// unknown.
func Destinations(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, t wire.Type, p *place.Place) []steer.Member {
	if r.Kind() == steer.Targets {
		return bestTargets(c, m, r, t)
	}
	f, _ := steer.FamilyOf(t)
	return pick(m.Members(r, t), c.CandidatesAt(m, r, f, cmp.Or(p, &place.Place{})))
}

func pick(members []steer.Member, indexes []uint16) (list []steer.Member) {
	for _, i := range indexes {
		list = append(list, members[i])
	}
	return list
}

// bestTargets returns the live addresses of the live targets with the best priority.
func bestTargets(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, t wire.Type) (list []steer.Member) {
	var trace steer.Trace
	c.Reset()
	census := Census{Stage: c.FilterHosts(m, r, &trace).Stage}
	isOut := func(x steer.Member) bool {
		_, live := census.Judge(&x)
		return !live
	}
	targets := pick(m.Members(r, t), trace.Candidates)
	live := slices.DeleteFunc(targets, isOut)
	slices.SortStableFunc(live, func(a, b steer.Member) int { return cmp.Compare(a.Priority, b.Priority) })
	for _, host := range live {
		for _, a := range host.Addresses() {
			if host.Priority == live[0].Priority && !isOut(a) {
				list = append(list, a)
			}
		}
	}
	return list
}

// Moves yields, for each group of clients that rank the sites alike, their destinations with nothing
// down or drained, and their destinations at m. Clients of unknown location count only if they have
// a default site or there are no others. Unlike package forecast, it is cheap enough for each status.
func Moves(c *steer.Chooser, m *steer.Inputs, r *steer.Rule, t wire.Type) iter.Seq2[[]steer.Member, []steer.Member] {
	return func(yield func(usual, now []steer.Member) bool) {
		calm := m.AllUp()
		if r.Kind() == steer.Targets {
			yield(bestTargets(c, calm, r, t), bestTargets(c, m, r, t))
			return
		}
		f, _ := steer.FamilyOf(t)
		members := m.Members(r, t)
		for order, how := range r.Ranking().Orders(r.Default() != steer.NoSite) {
			sites := r.Map().SitesOf(order...)
			for s := range steer.SiteID(r.Sites()) {
				if how.Partial && !slices.Contains(sites, s) {
					order = append(order, s)
				}
			}
			now := pick(members, c.Candidates(m, r, f, order, how.Only))
			// Only the nearest sites are in their true order.
			known := !how.Known || (len(now) > 0 && slices.Contains(sites, now[0].SiteID))
			if known && !yield(pick(members, c.Candidates(calm, r, f, order, how.Only)), now) {
				return
			}
		}
	}
}

// SiteOf returns the site of a sample's first record, or nil. moved reports whether the client would
// get another site if nothing were down, drained or full.
func SiteOf(c *steer.Chooser, s *steer.Sample) (site *steer.Site, moved bool) {
	calm := s.Program.AllUp()
	calm.Client = s.Client
	x := calm.Member(s.Rule, s.Family, s.First)
	if !s.Rule.Traits().Writer {
		c.Reset()
		usual := c.Address(calm, s.Rule, s.Family, nil)
		moved = usual.Site != steer.NoSite && usual.Site != x.SiteID
	}
	return x.Site, moved
}
