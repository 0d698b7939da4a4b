package overview

import (
	"net/netip"
	"slices"

	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// This file reports the zones that resolvers cannot reach, and joins the faults of delegations with other incidents.
// The lesser faults are only rows in kinds.go.

const asCachesExpire = "Yes, as the caches of resolvers expire."

// findFailingNameServers lists no zones as failed, because each server notices the fault with other zones.
func findFailingNameServers(s *survey) []finding {
	faults := where(s.problems.listed(problem.NameServersFailing), func(p problem.Problem) bool { return !s.problems.isKnownAsBogus(p.Zone) })
	if len(faults) == 0 {
		return nil
	}
	p := problem.Oldest(faults)
	f := newFinding(kindNameServers, p.Since)
	f.unconfirmed = s.problems.lacksSecondOpinion(faults) && !s.isYoung(f.Kind, f.Since)
	f.describe = func(x *control.Incident) { describeFailingNameServers(s, x, p, f.unconfirmed) }
	return []finding{f}
}

func describeFailingNameServers(s *survey, x *control.Incident, p problem.Problem, unconfirmed bool) {
	x.Headline = "Resolvers get no valid answers from the name servers."
	x.Advice = []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)}
	if unconfirmed {
		x.Headline = "The resolver of " + s.Server + " gets no valid answers from the name servers."
		x.Advice = []control.Advice{
			users("Unknown.", "No other member could confirm it, because of a planned stop. Behind NAT, a resolver may not reach this server."),
			todo("Look up "+short(p.Zone)+" from outside.", "If that fails too, start the stopped server, and "+p.Remedy+"."),
		}
	}
}

// lacksSecondOpinion reports whether faults rest on this server's resolver alone. A lost delegation is the parent's own word.
func (pl *problemList) lacksSecondOpinion(faults []problem.Problem) bool {
	lost := zonesOfProblems(pl.all(problem.DelegationLost))
	isLost := func(p problem.Problem) bool { return slices.Contains(lost, p.Zone) }
	return pl.Status.Fleet != nil && pl.Status.Fleet.OthersOff && !slices.ContainsFunc(faults, isLost)
}

func (pl *problemList) isKnownAsBogus(zone string) bool {
	return pl.Status.DNSSEC != nil && slices.Contains(pl.Status.DNSSEC.Bogus, zone)
}

// findUnreachableZones gives each zone an incident, so that its open alert does not swallow that of the next.
func findUnreachableZones(s *survey) (list []finding) {
	shared := s.problems.listed(problem.NameServersFailing)
	for _, p := range s.problems.all(problem.DelegationLost) {
		x := examineUnreachable(s, kindDelegationLost, p)
		holdsNameServers := slices.ContainsFunc(shared, func(o problem.Problem) bool { return o.Zone == p.Zone })
		if holdsNameServers && !s.problems.isKnownAsBogus(p.Zone) {
			x.Cause = kindNameServers
		}
		list = append(list, x)
	}
	for _, p := range s.problems.all(problem.ZoneUnresolvable) {
		if !s.problems.isKnownAsBogus(p.Zone) {
			list = append(list, examineUnreachable(s, kindUnresolvable, p))
		}
	}
	return keepWorst(s, append(list, findMisconfiguredZones(s)...))
}

// all includes the problems that the status only counts, so that no zone hides behind others.
func (pl *problemList) all(code problem.Code) []problem.Problem {
	return where(pl.Status.AllProblems, func(p problem.Problem) bool { return p.Code == code })
}

func examineUnreachable(s *survey, kind string, p problem.Problem) finding {
	f := newFinding(kind, p.Since, short(p.Zone))
	f.onlyNonCritical = s.areNonCritical(p.Zone)
	f.describe = func(x *control.Incident) { describeUnreachable(x, p) }
	return f
}

func describeUnreachable(x *control.Incident, p problem.Problem) {
	x.Headline = short(p.Zone) + " can no longer be resolved."
	if p.Code == problem.DelegationLost {
		x.Headline = short(p.Zone) + " is no longer delegated to its name servers."
	}
	x.Advice = []control.Advice{users(asCachesExpire, ""), adviseOnProblem(p)}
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

// lastingWrongDS returns the wrong DS records that are worth a message. The signer may find the same fault, so both
// share one incident.
func (pl *problemList) lastingWrongDS() []problem.Problem {
	return where(pl.all(problem.DelegationDSWrong), func(p problem.Problem) bool {
		return pl.Now.Sub(p.Since) >= control.DelegationPatience
	})
}

// delegatesElsewhere reports whether a parent sends resolvers for any of the zones to a server that is not ours.
func (pl *problemList) delegatesElsewhere(zones map[string]bool) bool {
	faults := pl.listed(problem.DelegationForeignServer, problem.DelegationGlueWrong, problem.DelegationLost)
	return slices.ContainsFunc(faults, func(p problem.Problem) bool { return zones[p.Zone] })
}
