package report

import (
	"slices"

	"geodns/internal/steer"
)

// StandIn returns the failover step that the candidates of an address family come from, or "" if that is the active step.
func StandIn(m *steer.Inputs, r *steer.Rule, f steer.Family, candidates []uint16) string {
	active := ActiveName(m, r)
	if active == "" || len(candidates) == 0 || r.Kind() != steer.Addresses {
		return ""
	}
	standIn := ""
	for _, s := range r.Steps(f) {
		isOutside := func(i uint16) bool { return !holds(s, int(i), m.Member(r, f, int(i)).SiteID) }
		switch {
		case slices.ContainsFunc(candidates, isOutside):
		case s.Name == active: // steps may overlap
			return ""
		case standIn == "":
			standIn = s.Name
		}
	}
	return standIn
}

// ActiveName returns the name of a failover's active step, or "" if there is none yet.
func ActiveName(m *steer.Inputs, r *steer.Rule) string {
	if i := m.ActiveIndex(r); i >= 0 {
		name, _ := r.StepAt(i)
		return name
	}
	return m.ActiveStep(r).Step
}

// holds reports whether a step has the record with the given index and site.
func holds(s steer.Step, record int, site steer.SiteID) bool {
	inPart := slices.ContainsFunc(s.Parts, func(part steer.Step) bool { return holds(part, record, site) })
	return inPart || s.Record == record || (s.Site != steer.NoSite && s.Site == site)
}
