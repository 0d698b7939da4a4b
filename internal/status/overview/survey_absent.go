package overview

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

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

	f := *fleetOf(s.Status)
	f.Servers = where(f.Servers, func(x control.FleetServer) bool { return !isOff(x.Name, x.Address) })
	f.Unreached = where(f.Unreached, func(address string) bool { return !isOff(s.Status.Role.NameAt(address), address) })
	rest.Status = new(*s.Status)
	rest.Status.Fleet = &f

	rest.poll.assumedOff = lists.Map(off, func(a absentee) netip.AddrPort { return a.at })
	rest.Peers.Peers = slices.Clone(s.Peers.Peers)
	for i, p := range s.Peers.Peers {
		if at, _ := netip.ParseAddrPort(p.Address); !p.Silent.IsZero() && isOff(p.Name, p.Address) {
			rest.poll.assumedOff = append(rest.poll.assumedOff, at)
			rest.Peers.Peers[i] = control.Peer{Address: p.Address}
		}
	}
	rest.Secondaries = func(apex wire.Domain) []netip.AddrPort {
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
