// Package ownnodes decides which addresses are probed although probe-allow lacks them: those that the operator has
// written into a zone file. The server, geodns check and the plans of drills all ask here.
//
// Invariant: nobody else can choose such an address or its check. That excludes another owner's primary, the holder of an
// update key, and the authors in a repository that has only zones.
package ownnodes

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/base/egress"
	"geodns/internal/base/problem"
	"geodns/internal/change/update"
	"geodns/internal/config"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Guard is the guard for the probes that Rules.Unlisted admits.
var Guard = egress.ForOwnNodes()

// Rules holds what the decision depends on.
type Rules struct {
	Config *config.Config
	// Workflows returns how edits reach the files.
	Workflows func() problem.Workflows
	// Foreign, if not nil, reports whether a zone comes from a primary outside the fleet.
	Foreign func(apex wire.Domain) bool
	// IgnoreGrants decides as if there were no update keys. It shows whether they are why a target is not probed.
	IgnoreGrants bool
}

// Unlisted returns a function that reports whether one of a program's targets is probed only because it is the
// operator's own. That function is not safe for concurrent use.
func (r Rules) Unlisted(p *steer.Program) func(steer.Target) bool {
	listed := egress.New(r.Config.ProbeAllow)
	fromFiles := sync.OnceValue(func() func(steer.Target) bool { return r.fromFiles(p) })
	refused := map[netip.Addr]bool{} // asking the kernel is slow, and many targets share an address
	return func(t steer.Target) bool {
		if t.Host != "" || listed.Allowed(t.Addr) || Guard.Check(t.Addr) != nil {
			return false
		}
		// Inside a network, any line may be a command.
		if line := p.Checks[t.Check].Send; line != "" && !slices.Contains(r.Config.ProbeSend, line) {
			return false
		}
		if _, known := refused[t.Addr]; !known {
			refused[t.Addr] = listed.Check(t.Addr) != nil
		}
		return (refused[t.Addr] || !t.Own) && fromFiles()(t)
	}
}

// fromFiles returns a function that reports whether only the operator can have chosen a target.
func (r Rules) fromFiles(p *steer.Program) func(steer.Target) bool {
	zones, ok := r.sources(p)
	if !ok {
		return func(steer.Target) bool { return false }
	}
	fixed := map[steer.Target]bool{}
	for _, rule := range p.Rules() {
		if rule != nil {
			zones.noteFixed(p, rule, fixed)
		}
	}
	return func(t steer.Target) bool { return fixed[t] }
}

// source is a zone of the operator, with the grants of all its update keys.
type source struct {
	*zone.Zone
	grants update.Grants
}

// sources has the zone of a program first, and then those whose declarations it uses.
type sources []source

// sources returns the zones that a program is made of. ok is false if someone else can write their steering records.
func (r Rules) sources(p *steer.Program) (list sources, ok bool) {
	if w := r.Workflows(); w.Zones == problem.Pulled && w.Config != problem.Pulled {
		return nil, false
	}
	zones := []*zone.Zone{p.Zone()}
	for i := range p.With() {
		if z := p.CompiledWith(i); z != nil {
			zones = append(zones, z)
		}
	}
	for _, z := range zones {
		entry := r.Config.SettingsOf(wire.NameString(z.Apex()))
		byKey, err := update.GrantsOf(&entry, z.Domain())
		if r.IgnoreGrants {
			byKey = nil
		}
		grants := slices.Concat(slices.Collect(maps.Values(byKey))...)
		steers := slices.ContainsFunc(grants, func(g update.Grant) bool { return g.Steering })
		if err != nil || steers || (r.Foreign != nil && r.Foreign(z.Domain())) {
			return nil, false
		}
		list = append(list, source{z, grants})
	}
	return list, true
}

// noteFixed adds those of a rule's targets to fixed that no update can have caused.
func (s sources) noteFixed(p *steer.Program, rule *steer.Rule, fixed map[steer.Target]bool) {
	note := func(x *steer.Member, nameIsFixed bool) {
		declared := x.Node != nil && slices.Contains(x.Node.Addrs, x.Addr)
		for _, local := range x.Targets {
			if t := p.Targets[local]; nameIsFixed || declared || !t.Own {
				fixed[t] = true
			}
		}
	}
	ownerIsFixed := s.isFixed(slices.Concat(rule.Owner, p.Zone().Apex()))
	for _, t := range rule.TypeList() {
		for _, x := range p.AllUp().Members(rule, t) {
			note(&x, ownerIsFixed)
			for _, address := range x.Addresses() {
				note(&address, ownerIsFixed && s.isFixed(wire.AppendLower(nil, x.WireHost())))
			}
		}
	}
}

// isFixed reports whether only a zone file decides where a name leads, also through an ALIAS.
func (s sources) isFixed(name []byte) bool {
	own := s[0]
	if !own.Contains(name) || own.grants.MayRedirect(own.Zone, name) {
		return false
	}
	found, _ := alias.Notes(own.Zone, own.Relative(name))
	for _, f := range found {
		if f.Outside || slices.ContainsFunc(f.Path, s.mayChange) {
			return false
		}
	}
	return true
}

// mayChange reports whether a name on the path of an ALIAS is outside the sources, or open to updates.
func (s sources) mayChange(name wire.Domain) bool {
	return !slices.ContainsFunc(s, func(z source) bool {
		if !z.Contains([]byte(name)) {
			return false
		}
		_, exists := z.Find([]byte(name))
		return exists && !z.grants.MayRedirect(z.Zone, []byte(name))
	})
}
