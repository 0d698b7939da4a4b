package overview

import (
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// This file finds the servers that a kind concerns, so that a fault elsewhere is not taken for its cause.

// members returns the names of the entries of fleet.servers that match.
func members(s *survey, match func(control.RoleServer) bool) (names []string) {
	if r := s.Status.Role; r != nil {
		for _, x := range where(r.Servers, match) {
			names = append(names, x.Name)
		}
	}
	return names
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

// diverged reports whether a secondary answers with a newer or different version, which no network fault explains.
func diverged(s *survey, name string) bool {
	return slices.ContainsFunc(s.Peers.Peers, func(p control.Peer) bool {
		return p.Silent.IsZero() && p.Ahead+p.Differs > 0 && s.fleet.peerName(&p) == name
	})
}

// hasOtherKey reports whether the last message that could not be decrypted came from the host of a silent server.
func hasOtherKey(s *survey) bool {
	addresses := slices.Clone(s.Status.Fleet.Unreached)
	for _, x := range where(s.Status.Fleet.Servers, func(x control.FleetServer) bool { return !x.Heard }) {
		addresses = append(addresses, x.Address)
	}
	problems := s.problems.listed(problem.FleetWrongKey)
	return problems != nil && slices.ContainsFunc(addresses, func(address string) bool {
		return address != "" && strings.HasPrefix(problems[0].Peer, strings.TrimRight(address, "0123456789"))
	})
}
