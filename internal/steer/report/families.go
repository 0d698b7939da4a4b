package report

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// Families holds one flag for each address family.
type Families [steer.V6 + 1]bool

// WorkingFamilies returns the families in which the answers of an MX, SRV or CNAME rule offer a host that works and is
// not drained. A host whose addresses are unknown counts for both.
func WorkingFamilies(m *steer.Inputs, r *steer.Rule, t wire.Type, c *steer.Chooser) (works Families) {
	both := Families{true, true}
	var trace steer.Trace
	c.Reset()
	switch r.Kind() {
	case steer.Addresses:
		return works // each family has its own Census
	case steer.Targets:
		c.FilterHosts(m, r, &trace)
	case steer.Aliases:
		if host, res := c.Alias(m, r, &trace); host == nil && res.Stage.HasOwnRecords() {
			return both // the ordinary CNAME
		}
	}
	for _, x := range pick(m.Members(r, t), trace.Candidates) {
		if x.At(steer.Reached) != steer.Eligible {
			continue
		}
		addresses := x.Addresses()
		if addresses == nil {
			return both
		}
		for _, a := range addresses {
			if a.At(steer.Reached) == steer.Eligible {
				works[steer.FamilyOfAddr(a.Addr)] = true
			}
		}
	}
	return works
}

// Without returns the families of f that are not in other.
func (f Families) Without(other Families) Families {
	for i := range f {
		f[i] = f[i] && !other[i]
	}
	return f
}

// StandInNow is like StandIn for the current answers of a family.
func StandInNow(m *steer.Inputs, r *steer.Rule, f steer.Family, c *steer.Chooser) string {
	var trace steer.Trace
	c.Reset()
	c.Address(m, r, f, &trace)
	return StandIn(m, r, f, trace.Candidates)
}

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

// servingStepHas reports whether the step that leaves the answers of a type empty has records of that type.
func servingStepHas(m *steer.Inputs, r *steer.Rule, t wire.Type, c *steer.Chooser) bool {
	f, _ := steer.FamilyOf(t)
	var trace steer.Trace
	c.Reset()
	c.Address(m, r, f, &trace)
	serves := func(s steer.Step) bool {
		return slices.ContainsFunc(trace.Steps, func(x steer.TraceStep) bool {
			sameSite := s.Site != steer.NoSite && x.Site == s.Site
			return x.Why == steer.Serves && (sameSite || x.What == s.Name)
		})
	}
	return slices.ContainsFunc(r.Steps(f), func(s steer.Step) bool { return !s.Empty && serves(s) })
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
