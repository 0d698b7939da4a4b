package risk

import (
	"cmp"
	"slices"

	"geodns/internal/base/mistake"
	"geodns/internal/base/plain"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
	"geodns/internal/steer/moves"
	"geodns/internal/steer/world"
)

// findMoves returns the names that an edit or a rollback empties or moves, the worst first.
func (j *Judge) findMoves(p *publish.Proposal, scope Scope) []moves.Move {
	if p.Kind == publish.KindUpdate {
		return nil // programs delete an address before they add the next
	}
	list := j.compareRoutes(p, serveCandidate(p.Before), serveCandidate(p.After), scope.Names)
	for _, n := range scope.Neighbours {
		if n.Borrows {
			list = append(list, j.findBorrowedMoves(p, []byte(n.Apex))...)
		}
	}
	slices.SortStableFunc(list, func(a, b moves.Move) int { return cmp.Compare(a.Kind, b.Kind) })
	return list
}

func serveCandidate(c publish.Candidate) *world.Served {
	if c.Program == nil {
		c.Program = c.Compile(c.Zone)
	}
	if c.Program == nil {
		return world.Serve(c.Zone)
	}
	return world.Steered(c.Program)
}

// compareRoutes returns the moves between two versions of one zone, which p changes or affects.
func (j *Judge) compareRoutes(p *publish.Proposal, was, is *world.Served, changed []string) []moves.Move {
	names := moves.ListSuspects(was, is, changed)
	if names == nil {
		return nil
	}
	former := j.World.Load().Zones
	if j.Publisher.Serving(was.Apex()) == nil {
		former = p.Before.Others() // the server is starting
	}
	after := j.newVersion(p.After.Others(), is)
	list := moves.Find(j.newVersion(former, was), after, names)
	if list == nil {
		return nil
	}
	repaired := j.findRepaired(after)
	return slices.DeleteFunc(list, func(m moves.Move) bool { return m.Kind != moves.Emptied && repaired[m.Name] })
}

func (j *Judge) newVersion(zones *world.Table, replacements ...*world.Served) *moves.Version {
	return moves.NewVersion(zones.With(world.Change{Put: replacements}), j.Conditions.RuleStates)
}

// findRepaired returns the names that a version takes back to where they were before a warning. The warning advises that revert.
func (j *Judge) findRepaired(next *moves.Version) nameSet {
	names := nameSet{}
	now := j.newVersion(j.World.Load().Zones)
	for _, w := range j.warnings.remove((*warning).expired) {
		for _, m := range w.moves {
			if m.Kind != moves.Emptied && m.LastsIn(now) && !m.LastsIn(next) {
				names[m.Name] = true
			}
		}
	}
	return names
}

// findBorrowedMoves returns the moves in a zone that takes its sites and nodes from the changed one, through with=.
func (j *Judge) findBorrowedMoves(p *publish.Proposal, apex []byte) []moves.Move {
	next := p.After.Others().Get(apex)
	if next.Program() == nil || !slices.ContainsFunc(next.Program().Rules(), (*steer.Rule).FailsOver) {
		return nil
	}
	was := j.World.Load().Zones.Get(apex)
	if was.Program() == nil { // the server is starting
		was = j.compileWith(next, p.Before.Zone)
	}
	list := j.compareRoutes(p, was, j.compileWith(was, p.After.Zone), nil)
	if list == nil || next.Zone == was.Zone {
		return list
	}
	// Its file changes too, and may follow the new sites.
	return j.compareRoutes(p, was, j.compileWith(next, p.After.Zone), nil)
}

// compileWith returns s with the declarations of a lender. After an error, a server keeps the policies of s too.
func (j *Judge) compileWith(s *world.Served, lender *zone.Zone) *world.Served {
	program, _ := j.Publisher.Programs.Compile(s.Zone, map[string]*zone.Zone{string(lender.Apex()): lender})
	if program == nil {
		return s
	}
	return world.Steered(program)
}

// refusesMove reports whether a policy refuses the worst of some moves.
func refusesMove(policy mistake.Policy, list []moves.Move) bool {
	return len(list) > 0 && list[0].Kind != moves.OnlyStandbyKept && policy.Refuses(mistake.Strict)
}

// moveHarm describes some moves.
func (j *Judge) moveHarm(p *publish.Proposal, list []moves.Move) *harm {
	first := list[0]
	h := &harm{id: first.Text, text: first.Text + plain.Aside(first.Remedy), summary: "moves clients", good: p.Before.Zone.Serial(), moves: list}
	if len(list) > 1 {
		h.text += ", and affects " + plain.Count(len(list)-1, "more name")
	}
	if first.Kind == moves.Emptied {
		h.broken = wire.NameString([]byte(first.Name))
	}
	h.acrossZones = true // a failback can end it too, and that also replaces the table of zones
	h.lasts = func(s *world.Served) bool {
		now := j.newVersion(j.World.Load().Zones)
		return s != nil && slices.ContainsFunc(list, func(m moves.Move) bool { return m.LastsIn(now) })
	}
	return h
}
