package prepublish

import (
	"slices"

	"geodns/internal/analyze/check"
	"geodns/internal/analyze/forecast"
	"geodns/internal/change/publish"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/changeguard"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// view shows a candidate and the other zones as geodns check and geodns test see them: unsigned, with all nodes up,
// without drains, and with stand-ins for the addresses of aliases. It prepares a zone only when that is needed.
type view struct {
	*Inspector
	candidate publish.Candidate
	file      string // the name of the candidate's file, if that is being read
	scope     changeguard.Scope
	others    *snapshot.Table

	zones map[wire.Domain]*settled // by apex
}

// settled is one zone of a view.
type settled struct {
	*zone.Zone
	// expanded is true if its aliases have other addresses than those that its program was compiled for.
	expanded bool
	// entry and problems are set once its steering is needed.
	entry    *snapshot.Served
	problems []steer.Problem
}

func (v *view) isCandidate(apex wire.Domain) bool { return apex == v.candidate.Zone.Domain() }

// version returns the unprepared version of a zone, or nil.
func (v *view) version(apex wire.Domain) *zone.Zone {
	if v.isCandidate(apex) {
		return v.candidate.Zone
	}
	if s := v.others.Named(apex); s != nil {
		return s.Zone
	}
	return nil
}

// settledVersion is like version for the prepared one.
func (v *view) settledVersion(apex wire.Domain) *zone.Zone {
	if v.version(apex) == nil {
		return nil
	}
	return v.settle(apex).Zone
}

// finder returns a check.ZoneFinder that takes its zones from version.
func (v *view) finder(version func(apex wire.Domain) *zone.Zone) check.ZoneFinder {
	return func(name []byte) *zone.Zone {
		var n wire.Name
		if !n.Set(name) {
			return nil
		}
		if s, _ := v.others.Find(&n, false); s != nil {
			return version(s.Domain())
		}
		return nil
	}
}

// settle returns a version that depends neither on signing nor on the look-ups of its aliases. The zone must be loaded.
func (v *view) settle(apex wire.Domain) *settled {
	if s := v.zones[apex]; s != nil {
		return s
	}
	s := &settled{Zone: v.withoutOrphans(v.version(apex))}
	if bare, err := alias.Bare(s.Zone); err == nil && alias.Present(bare) {
		from := sources{v, v.access(apex), v.Settings.Zones().Zone(apex).Aliases}
		if z, _ := steer.Expanded(bare, alias.Expand(bare, nil, alias.Owners(bare), from)); z != nil {
			s = &settled{Zone: z, expanded: true}
		}
	}
	if v.zones == nil {
		v.zones = map[wire.Domain]*settled{}
	}
	v.zones[apex] = s
	return s
}

// withoutOrphans removes the deleted names that signatures keep in existence until z is signed again.
func (v *view) withoutOrphans(z *zone.Zone) *zone.Zone {
	if !z.Signed() {
		return z
	}
	if v.isCandidate(z.Domain()) {
		return changeguard.DropOrphans(z, v.scope.Names)
	}
	var changed []string
	if served := v.Publisher.Serving(z.Domain()); served != nil && served != z { // its file changes too
		zone.EachChanged(served, z, func(rel []byte) { changed = append(changed, string(rel)+string(z.Apex())) })
	}
	return changeguard.DropOrphans(z, changed)
}

func (v *view) access(apex wire.Domain) *snapshot.Access { return v.Settings.Zones().Zone(apex).Access }

// steered is like settle, but also prepares the zone's steering.
func (v *view) steered(apex wire.Domain) *settled {
	s := v.settle(apex)
	if s.entry != nil {
		return s
	}
	var program *steer.Program
	if v.isCandidate(apex) {
		program = v.ownProgram(s)
	} else {
		program = v.otherProgram(s)
	}
	if program == nil {
		s.entry = snapshot.Serve(s.Zone)
	} else {
		s.entry = snapshot.Steered(program)
	}
	s.entry.Access = v.access(apex)
	return s
}

func (v *view) ownProgram(s *settled) *steer.Program {
	c := v.candidate
	program := c.Program
	if s.expanded || program == nil || program.Zone() != c.Zone {
		program = c.Compile(s.Zone)
	}
	if program == nil {
		return nil
	}
	return steer.Unsigned(program, s.Zone)
}

// otherProgram returns the steering of another zone than the candidate, and sets s.problems.
func (v *view) otherProgram(s *settled) *steer.Program {
	served := v.others.Get(s.Apex()).Program()
	if served == nil {
		return nil
	}
	borrows := slices.ContainsFunc(v.scope.Neighbours, func(n changeguard.Neighbour) bool { return n.Borrows && n.Apex == s.Domain() })
	if !s.expanded && !borrows {
		return steer.Unsigned(served, s.Zone)
	}
	lenders := map[wire.Domain]*zone.Zone{}
	for _, apex := range served.With() {
		lenders[apex] = v.version(apex)
	}
	var program *steer.Program
	if program, s.problems = v.Publisher.Programs.Compile(s.Zone, lenders); program == nil {
		return steer.Unsigned(served, served.Zone()) // the server keeps its last good policies
	}
	return steer.Unsigned(program, s.Zone)
}

// model returns a Model of the view.
func (v *view) model() *forecast.Model {
	m := forecast.New(&snapshot.Snapshot{Zones: v.others}, v.Publisher.Programs.Rankings().Table)
	m.ApplyQueryAllow()
	m.OnDemand = true
	m.Prepare = func(s *snapshot.Served) *snapshot.Served {
		if v.version(s.Domain()) == nil {
			return s
		}
		return v.steered(s.Domain()).entry
	}
	m.ZoneOf(string(v.candidate.Zone.Apex())) // so that the first cells are fine enough for the candidate
	return m
}

// sources implements alias.Sources for a zone with the given access.
type sources struct {
	view   *view
	access *snapshot.Access
	mode   alias.Mode
}

func (s sources) Zone(apex wire.Domain) (alias.Source, bool) {
	if s.view.others.Named(apex) == nil {
		return alias.Source{}, false
	}
	return alias.Source{Zone: s.view.version(apex), Private: !s.view.access(apex).Covers(s.access)}, true
}

func (sources) Answer(host wire.Domain) (alias.Answer, bool) { return alias.StandIns(host), true }

func (s sources) Services() alias.Services { return alias.Modelled(s.mode) }
