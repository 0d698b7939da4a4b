package overview

import (
	"cmp"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
)

// members returns the names of the entries of fleet.servers that match.
func members(s *survey, match func(control.RoleServer) bool) []string {
	servers := where(cmp.Or(s.Status.Role, &control.Role{}).Servers, match)
	return lists.Map(servers, func(x control.RoleServer) string { return x.Name })
}

func otherServers(s *survey) []string {
	return members(s, func(x control.RoleServer) bool { return x.Name != s.Status.Role.Self })
}

func driftedServers(s *survey) []string {
	if s.problems.listed(problem.TakeoverConfig) != nil {
		return []string{""} // revoked tokens may work again, which must stay in view
	}
	return members(s, func(x control.RoleServer) bool { return x.DriftSeconds > 0 })
}

func failingPulls(s *survey) []string {
	return members(s, func(x control.RoleServer) bool { return x.PullFailure != "" })
}

// withoutCommits returns the servers that a failing pull puts out of step with the primary.
func withoutCommits(s *survey) []string {
	stuck := failingPulls(s)
	return members(s, func(x control.RoleServer) bool {
		return slices.Contains(stuck, x.Name) || slices.Contains(stuck, s.Status.Role.Primary)
	})
}

// etcdHosts returns, for each unusable etcd server, another server on its machine or in its lost site.
func etcdHosts(s *survey) (names []string) {
	for _, p := range s.problems.listed(problem.EtcdUnusable) {
		u, err := url.Parse(p.Peer)
		beside := members(s, func(x control.RoleServer) bool {
			return err == nil && x.Name != s.Status.Role.Self && failsWith(s, &x, u.Hostname())
		})
		names = append(names, append(beside, "")[0])
	}
	return names
}

// failsWith reports whether a host is a server's machine, or lies in its site while no node there is up.
func failsWith(s *survey, x *control.RoleServer, host string) bool {
	addr, err := netip.ParseAddr(host)
	if err != nil {
		return strings.HasPrefix(host+".", x.Name+".")
	}
	for _, own := range []string{x.Address, x.Fleet} {
		if at, _ := netip.ParseAddrPort(own); at.Addr() == addr {
			return true
		}
	}
	at := s.siteNamed(x.Site, "")
	return at != nil && at.dark() && slices.ContainsFunc(at.nets, func(p netip.Prefix) bool { return p.Contains(addr) })
}

// placeServers is like serverSites, but adds the silent secondaries outside the fleet whose addresses are in a site.
func placeServers(s *survey) map[string]string {
	sites := serverSites(s.Status)
	for _, a := range s.fleet.silentSecondaries() {
		i := slices.IndexFunc(s.sites, func(x *site) bool { return s.inside(x, a.at.Addr()) })
		if a.name == "" && i >= 0 {
			sites[a.at.String()] = s.sites[i].Label
		}
	}
	return sites
}

// isSilentOutsider reports whether the subject of an incident is a secondary outside the fleet that does not respond.
func isSilentOutsider(s *survey, subject string) bool {
	return slices.ContainsFunc(s.fleet.silentSecondaries(), func(a absentee) bool { return a.name == "" && a.at.String() == subject })
}

// diverged reports whether a secondary answers with a newer or different version, which no network fault explains.
func diverged(s *survey, name string) bool {
	return slices.ContainsFunc(s.Peers.Peers, func(p control.Peer) bool {
		return p.Silent.IsZero() && p.Ahead+p.Differs > 0 && s.fleet.peerName(&p) == name
	})
}

// failingListedSecondaries returns, for each listed name server that fails, the outside secondary at its address, or "".
// A member's closed port has a remedy of its own, so it is no mere consequence.
func failingListedSecondaries(s *survey) (names []string) {
	for _, fault := range s.problems.listed(problem.DelegationServerSilent) {
		name := ""
		for _, p := range s.Peers.Peers {
			if at, _ := netip.ParseAddrPort(p.Address); p.Name == "" && at.Addr().String() == fault.Peer {
				name = s.fleet.peerName(&p)
			}
		}
		names = append(names, name)
	}
	return names
}

// failingPrimaries returns the servers that the unrefreshed zones come from, or "" for one outside the fleet.
func failingPrimaries(s *survey) (names []string) {
	for _, c := range unrefreshedCopies(s) {
		name := s.fleet.silentServer(c.Primary)
		if name == "" && s.PrimaryOf != nil {
			name = s.PrimaryOf(zonefile.Apex(c.Zone))
		}
		names = lists.AppendNew(names, name)
	}
	return names
}
