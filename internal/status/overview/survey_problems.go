package overview

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// problemList looks up the problems of the status.
type problemList struct{ *Input }

// listed returns the problems with any of the codes, in the order of the codes.
func (pl *problemList) listed(codes ...problem.Code) (list []problem.Problem) {
	for _, code := range codes {
		list = append(list, where(pl.Status.Problems, func(p problem.Problem) bool { return p.Code == code })...)
	}
	return list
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

// all includes the problems that the status only counts, so that no zone hides behind others.
func (pl *problemList) all(code problem.Code) []problem.Problem {
	return where(pl.Status.AllProblems, func(p problem.Problem) bool { return p.Code == code })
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

func zonesOfProblems(problems []problem.Problem) []string {
	return lists.Map(problems, func(p problem.Problem) string { return p.Zone })
}
