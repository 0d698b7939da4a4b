package overview

import (
	"net/netip"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// This file joins the faults of delegations with other incidents. Their own kinds are rows in kinds.go.

// failingListedSecondaries returns, for each listed name server that fails, the outside secondary at its address, or "".
// A member's closed port has a remedy of its own, so it is no mere consequence.
func failingListedSecondaries(s *survey) (names []string) {
	for _, fault := range s.problems(problem.DelegationServerSilent) {
		name := ""
		for _, p := range s.Peers.Peers {
			if at, _ := netip.ParseAddrPort(p.Address); p.Name == "" && at.Addr().String() == fault.Peer {
				name = peerName(s, &p)
			}
		}
		names = append(names, name)
	}
	return names
}

// lastingWrongDS returns the wrong DS records that are worth a message. The signer may find the same fault, so both
// share one incident.
func (s *survey) lastingWrongDS() []problem.Problem {
	return where(s.problems(problem.DelegationDSWrong), func(p problem.Problem) bool {
		return p.Zone != "" && s.Now.Sub(p.Since) >= control.DelegationPatience
	})
}

// delegatesElsewhere reports whether a parent sends resolvers for any of the zones to a server that is not ours.
func (s *survey) delegatesElsewhere(zones map[string]bool) bool {
	faults := s.problems(problem.DelegationForeignServer, problem.DelegationGlueWrong, problem.DelegationLost)
	return slices.ContainsFunc(faults, func(p problem.Problem) bool { return zones[p.Zone] })
}
