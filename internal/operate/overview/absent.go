package overview

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/control"
	"geodns/internal/operate/cached"
)

// This file judges the answers as if some silent name servers were off.

// absentee is a name server that is assumed to answer no client.
type absentee struct {
	name  string // "" unless it is in fleet.servers
	at    netip.AddrPort
	label string // for people
}

// is reports whether the absentee is the server of the fleet with this name and address.
func (a absentee) is(name, address string) bool {
	if a.name != "" {
		return name == a.name
	}
	other, _ := netip.ParseAddrPort(address)
	return other.Addr() == a.at.Addr()
}

// mayBeCutOff reports whether the fault may be in this server's own network. Silent servers then probably run.
func (fv *fleetView) mayBeCutOff() bool {
	_, alone := cutOff(fv.Status)
	return alone || isIsolated(fv.Status)
}

// silentSecondaries returns the secondaries that are heard neither over DNS nor in the fleet.
func (fv *fleetView) silentSecondaries() (list []absentee) {
	f := cmp.Or(fv.Status.Fleet, &control.Fleet{})
	for _, p := range fv.Peers.Peers {
		at, _ := netip.ParseAddrPort(p.Address)
		a := absentee{p.Name, at, p.Label()}
		heard := func(x control.FleetServer) bool { return x.Heard && a.is(x.Name, x.Address) }
		if !p.Silent.IsZero() && !slices.ContainsFunc(f.Servers, heard) {
			list = append(list, a)
		}
	}
	return list
}

// lostWithSites returns the name servers that are silent at sites whose nodes have all failed. The loss of the site
// explains both. If such a server still runs, it sends users to its own site only if it reaches the nodes there.
func lostWithSites(s *survey) (list []absentee) {
	lost := where(s.sites, func(x *site) bool { return x.ID != "" && x.dark() })
	if len(lost) == 0 || s.fleet.mayBeCutOff() {
		return nil
	}
	inLostSite := func(a absentee) bool {
		return slices.ContainsFunc(lost, func(x *site) bool { return s.inside(x, a.at.Addr()) })
	}
	silent := s.fleet.silentSecondaries()
	for _, x := range allServers(s.Status) {
		atLostSite := slices.ContainsFunc(lost, func(at *site) bool { return strings.EqualFold(at.Label, x.Site) })
		runs := x.Self || x.Heard || slices.Contains(x.Problems, control.FleetUnreadable)
		if a := s.fleet.asAbsentee(x); atLostSite && !runs && !s.fleet.answersQueries(a) {
			list = append(list, a)
			silent = where(silent, func(p absentee) bool { return !a.is(p.name, p.at.String()) && p.at.Addr() != a.at.Addr() })
		}
	}
	return append(list, where(silent, inLostSite)...)
}

// asAbsentee prefers the address in fleet.servers, because the fleet may use another network than the resolvers.
func (fv *fleetView) asAbsentee(x control.FleetServer) absentee {
	a := absentee{label: x.Name}
	a.at, _ = netip.ParseAddrPort(x.Address)
	for _, listed := range cmp.Or(fv.Status.Role, &control.Role{}).Servers {
		if listed.Name == x.Name {
			a.name = x.Name
			a.at, _ = netip.ParseAddrPort(listed.Address)
		}
	}
	return a
}

// answersQueries reports whether a server is a secondary that still responds to this one.
func (fv *fleetView) answersQueries(a absentee) bool {
	return slices.ContainsFunc(fv.Peers.Peers, func(p control.Peer) bool { return p.Silent.IsZero() && a.is(p.Name, p.Address) })
}

// without returns a copy of the survey in which some servers answer no client.
func (s *survey) without(off []absentee) *survey {
	isOff := func(name, address string) bool {
		return slices.ContainsFunc(off, func(a absentee) bool { return a.is(name, address) })
	}
	s.tracer.readOffers()
	same := *s.topology
	same.Input = new(*s.Input)
	rest := assembleSurvey(&same)
	rest.tracer.knownSince = s.tracer.knownSince
	rest.tracer.lagged = s.tracer.lagged

	f := *cmp.Or(s.Status.Fleet, &control.Fleet{})
	f.Servers = where(f.Servers, func(x control.FleetServer) bool { return !isOff(x.Name, x.Address) })
	f.Unreached = where(f.Unreached, func(address string) bool { return !isOff(s.Status.Role.NameAt(address), address) })
	rest.Status = new(*s.Status)
	rest.Status.Fleet = &f

	for _, a := range off {
		rest.poll.assumedOff = append(rest.poll.assumedOff, a.at)
	}
	rest.Peers.Peers = slices.Clone(s.Peers.Peers)
	for i, p := range s.Peers.Peers {
		if at, _ := netip.ParseAddrPort(p.Address); !p.Silent.IsZero() && isOff(p.Name, p.Address) {
			rest.poll.assumedOff = append(rest.poll.assumedOff, at)
			rest.Peers.Peers[i] = control.Peer{Address: p.Address}
		}
	}
	rest.Secondaries = func(apex []byte) []netip.AddrPort {
		return where(s.Secondaries(apex), func(at netip.AddrPort) bool { return !slices.Contains(rest.poll.assumedOff, at) })
	}

	// Any other silent secondary still makes the result unknown: see exposure.
	rest.tracer.offers = slices.Clone(s.tracer.offers)
	for i, o := range rest.tracer.offers {
		if !o.ExpiresIfOff.IsZero() {
			rest.tracer.offers[i].Expires = o.ExpiresIfOff
			rest.tracer.offers[i].Late = netip.AddrPort{}
		}
	}
	return rest
}

// impact answers whether users notice that nodes are down, or with them all of a site.
func (s *survey) impact(nodes []*node, sites ...*site) impact {
	off := lostWithSites(s)
	if off == nil {
		return s.tracer.impactOnAll(nodes, sites...)
	}
	if s.survivors == nil {
		s.survivors = s.without(off)
		// A server that went with its site is not late.
		s.survivors.tracer.lagged = laggedNames(where(s.tracer.offers, func(o cached.Offer) bool { return o.ExpiresIfOff.IsZero() }), s.Now)
	}
	s.survivors.poll.askUntil = s.poll.askUntil // one limit covers all queries
	m := s.survivors.tracer.impactOnAll(nodes, sites...)
	s.poll.askUntil = s.survivors.poll.askUntil
	m.assumedOff = off
	return m
}
