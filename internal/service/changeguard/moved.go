package changeguard

import (
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/moves"
	"geodns/internal/steer/snapshot"
)

// findMoves returns the names that an edit or a rollback empties or moves, the worst first.
func (j *Judge) findMoves(p *publish.Proposal, scope Scope) []moves.Move {
	if p.Kind == publish.KindUpdate {
		return nil // programs delete an address before they add the next
	}
	was := p.Former().Zone(p.After.Zone.Domain())
	if was == nil || was.Zone == nil {
		return nil // it has just left service
	}
	list := j.compareRoutes(p, was, serveCandidate(p.After), scope.Names)
	for _, n := range scope.Neighbours {
		program := p.After.Others().Named(n.Apex).Program()
		// An automatic failover that an ALIAS has copied fares like the original.
		if (n.Borrows && program.HasFailover()) || (n.Follows && program.HasManualFailover()) {
			list = append(list, j.findNeighboursMoves(p, n.Apex)...)
		}
	}
	moves.Sort(list)
	return list
}

// Added warns about the manual failovers of new zones that start apart from the switched names in before. Such a zone is never
// held, because no earlier version could stand in for it.
func (j *Judge) Added(zones []*snapshot.Served, before *snapshot.Table) {
	former := j.newVersion(before)
	now := j.newVersion(j.Snapshot.Load().Zones)
	for _, s := range zones {
		if list := moves.Find(former, now, moves.ListSuspects(nil, s, nil)); list != nil {
			list[0].Remedy = "" // the name is served, so no new order= would move it
			j.warn(s.Domain(), "the new zone", j.moveHarm(list, 0), "switch its names with geodns failback")
		}
	}
}

func serveCandidate(c publish.Candidate) *snapshot.Served {
	if c.Program == nil {
		c.Program = c.Compile(c.Zone)
	}
	if c.Program == nil {
		return snapshot.Serve(c.Zone)
	}
	return snapshot.Steered(c.Program)
}

// compareRoutes returns the moves between two versions of one zone, which p changes or affects.
func (j *Judge) compareRoutes(p *publish.Proposal, was, is *snapshot.Served, changed []string) []moves.Move {
	names := moves.ListSuspects(was, is, changed)
	if names == nil {
		return nil
	}
	after := j.newVersion(p.After.Others().With(snapshot.Change{Put: []*snapshot.Served{serveCandidate(p.After)}}), is)
	list := moves.Find(p.Former(), after, names)
	if list == nil {
		return nil
	}
	repaired := j.findRepaired(after)
	return slices.DeleteFunc(list, func(m moves.Move) bool { return m.Kind != moves.Emptied && repaired[m.Name] })
}

func (j *Judge) newVersion(zones *snapshot.Table, replacements ...*snapshot.Served) *moves.Version {
	return moves.NewVersion(zones.With(snapshot.Change{Put: replacements}), j.Conditions.RuleStates)
}

// findRepaired returns the names that a version takes back to where they were before a warning. The warning advises that revert.
func (j *Judge) findRepaired(next *moves.Version) nameSet {
	names := nameSet{}
	now := j.newVersion(j.Snapshot.Load().Zones)
	for _, w := range j.warnings.remove((*warning).expired) {
		for _, m := range w.moves {
			if m.Kind != moves.Emptied && m.LastsIn(now) && !m.LastsIn(next) {
				names[m.Name] = true
			}
		}
	}
	return names
}

// findNeighboursMoves returns the moves in a zone that takes sites, hosts or the targets of aliases from the changed one.
func (j *Judge) findNeighboursMoves(p *publish.Proposal, apex wire.Domain) []moves.Move {
	was := p.Former().Zone(apex)
	if was.Program() == nil {
		return nil
	}
	var manual []string // their hosts may have other addresses, although their policies are the same
	for _, r := range was.Program().Rules() {
		if r.Spec.ByHand {
			manual = append(manual, string(r.Owner)+string(apex))
		}
	}
	compare := func(z *zone.Zone) []moves.Move {
		is := j.Publisher.CompileBeside(z, map[wire.Domain]*zone.Zone{p.After.Zone.Domain(): p.After.Zone})
		if is.Steering == nil {
			return nil // after an error, a server keeps the policies that it has
		}
		return j.compareRoutes(p, was, is, manual)
	}
	if len(compare(was.Zone)) == 0 {
		return nil
	}
	return compare(p.After.Others().Named(apex).Zone) // its file may change too, and make up for the harm
}

// listNeededZones returns the zones from which the same commit removes the policies that some names still use.
func listNeededZones(list []moves.Move) (apexes []wire.Domain) {
	for _, m := range list {
		if m.PolicyLeaves != "" {
			apexes = lists.AppendNew(apexes, m.PolicyLeaves)
		}
	}
	return apexes
}

// refusesMove reports whether a policy refuses the worst of some moves.
func refusesMove(policy riskychange.Policy, list []moves.Move) bool {
	return len(list) > 0 && list[0].Kind != moves.OnlyStandbyKept && policy.Refuses(riskychange.Strict)
}

// moveHarm describes some moves. good is as in harm.
func (j *Judge) moveHarm(list []moves.Move, good uint32) *harm {
	first := list[0]
	h := &harm{id: first.Text, text: first.Text + humanize.Aside(first.Remedy), summary: "moves clients", good: good, moves: list}
	if len(list) > 1 {
		h.text += ", and affects " + humanize.Count(len(list)-1, "more name")
	}
	if first.Kind == moves.Emptied {
		h.broken = wire.NameString([]byte(first.Name))
	}
	h.acrossZones = true // a failback can end it too, and that also replaces the table of zones
	h.lasts = func(s *snapshot.Served) bool {
		now := j.newVersion(j.Snapshot.Load().Zones)
		return s != nil && slices.ContainsFunc(list, func(m moves.Move) bool { return m.LastsIn(now) })
	}
	return h
}
