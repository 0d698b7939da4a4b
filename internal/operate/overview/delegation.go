package overview

import (
	"cmp"
	"net/netip"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// This file reports the zones that resolvers cannot reach, and joins the faults of delegations with other incidents.
// The lesser faults are only rows in kinds.go.

const asCachesExpire = "Yes, as the caches of resolvers expire."

// failingNameServers lists no zones as failed, because each server notices the fault with other zones.
func failingNameServers(s *survey) []control.Incident {
	faults := where(s.problems(problem.NameServersFailing), func(p problem.Problem) bool { return !s.isKnownAsBogus(p.Zone) })
	if len(faults) == 0 {
		return nil
	}
	p := problem.Oldest(faults)
	x := control.Incident{
		Kind: kindNameServers, Since: p.Since, Headline: "Resolvers get no valid answers from the name servers.",
		Advice: []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)},
	}
	if s.lacksSecondOpinion(faults) && !s.isYoung(x.Kind, x.Since) {
		x.Level = control.LevelWarning
		x.Headline = "The resolver of " + s.Server + " gets no valid answers from the name servers."
		x.Advice = []control.Advice{
			users("Unknown.", "No other member could confirm it, because of a planned stop. Behind NAT, a resolver may not reach this server."),
			todo("Look up "+short(p.Zone)+" from outside.", "If that fails too, start the stopped server, and "+p.Remedy+"."),
		}
	}
	return []control.Incident{x}
}

// lacksSecondOpinion reports whether faults rest on this server's resolver alone. A lost delegation is the parent's own word.
func (s *survey) lacksSecondOpinion(faults []problem.Problem) bool {
	lost := zonesOfProblems(s.allProblems(problem.DelegationLost))
	isLost := func(p problem.Problem) bool { return slices.Contains(lost, p.Zone) }
	return s.Status.Fleet != nil && s.Status.Fleet.OthersOff && !slices.ContainsFunc(faults, isLost)
}

func (s *survey) isKnownAsBogus(zone string) bool {
	return s.Status.DNSSEC != nil && slices.Contains(s.Status.DNSSEC.Bogus, zone)
}

// unreachableZones gives each zone an incident, so that its open alert does not swallow that of the next.
func unreachableZones(s *survey) (list []control.Incident) {
	shared := s.problems(problem.NameServersFailing)
	for _, p := range s.allProblems(problem.DelegationLost) {
		x := s.describeUnreachable(kindDelegationLost, p, "is no longer delegated to its name servers.")
		holdsNameServers := slices.ContainsFunc(shared, func(o problem.Problem) bool { return o.Zone == p.Zone })
		if holdsNameServers && !s.isKnownAsBogus(p.Zone) {
			x.Cause = kindNameServers
		}
		list = append(list, x)
	}
	for _, p := range s.allProblems(problem.ZoneUnresolvable) {
		if !s.isKnownAsBogus(p.Zone) {
			list = append(list, s.describeUnreachable(kindUnresolvable, p, "can no longer be resolved."))
		}
	}
	list = append(list, misconfiguredZones(s)...)
	// The newest come first, because the others have had their message.
	slices.SortStableFunc(list, func(a, b control.Incident) int { return cmp.Or(worstFirst(a, b), b.Since.Compare(a.Since)) })
	return truncateIncidents(list, maxIncidents)
}

// allProblems includes the problems that the status only counts, so that no zone hides behind others.
func (s *survey) allProblems(code problem.Code) []problem.Problem {
	return where(s.Status.AllProblems, func(p problem.Problem) bool { return p.Code == code })
}

func (s *survey) describeUnreachable(kind string, p problem.Problem, predicate string) control.Incident {
	x := control.Incident{Kind: kind, Since: p.Since, Advice: []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)}}
	x.Subjects = []string{short(p.Zone)}
	x.Headline = short(p.Zone) + " " + predicate
	x.Level = s.capLevel(p.Zone, s.levelOf(&x))
	return x
}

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
	return where(s.allProblems(problem.DelegationDSWrong), func(p problem.Problem) bool {
		return s.Now.Sub(p.Since) >= control.DelegationPatience
	})
}

// delegatesElsewhere reports whether a parent sends resolvers for any of the zones to a server that is not ours.
func (s *survey) delegatesElsewhere(zones map[string]bool) bool {
	faults := s.problems(problem.DelegationForeignServer, problem.DelegationGlueWrong, problem.DelegationLost)
	return slices.ContainsFunc(faults, func(p problem.Problem) bool { return zones[p.Zone] })
}
