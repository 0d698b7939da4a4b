package conditions

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// Drains match by name, so a drain must get the new name of its site or node in the same Snapshot as the zone does.

// followRenames updates the drains for the zones in c, and reports whether any has changed. It applies them to no zone.
func (n *change) followRenames(c snapshot.Change, renames []*steer.Renames) (changed bool) {
	var moves []Move
	for _, d := range n.local {
		m := Move{From: d}
		for _, r := range renames {
			heirs, leaves := r.Follow(&d)
			m.To = append(m.To, heirs...)
			if leaves {
				m.Leaves = append(m.Leaves, r.Apex())
			}
		}
		if m.To != nil {
			moves = append(moves, m)
		}
	}
	for _, r := range renames {
		changed = n.followTransferred(r) || changed
	}
	if moves != nil {
		n.indexDrains(n.move(moves, n.w.Zones.With(c)))
	}
	return changed || moves != nil
}

// followTransferred moves the drains that came with a zone. They apply until SetForeign brings the primary's new ones.
func (n *change) followTransferred(r *steer.Renames) (changed bool) {
	if len(n.k.transferred) == 0 {
		return false
	}
	zone := r.Apex().String()
	was := n.k.transferred[zone]
	list := r.Apply(was)
	if slices.Equal(list, was) {
		return false
	}
	if n.k.outdated[zone] == nil {
		n.k.outdated[zone] = was
	}
	n.setTransferred(zone, list)
	return true
}

// Move gives a local drain other names.
type Move struct {
	From health.Drain
	To   health.Drains
	// Leaves lists the zones to which From must no longer apply.
	Leaves []wire.Domain
}

// MoveDrains applies moves that were found after their zones were served. It skips a drain that has ended meanwhile.
func (k *SnapshotKeeper) MoveDrains(moves []Move) {
	k.replace(func(n *change) bool {
		moves = slices.DeleteFunc(moves, func(m Move) bool { return !slices.Contains(n.local, m.From) })
		if len(moves) > 0 {
			n.setDrains(n.move(moves, n.w.Zones))
		}
		return len(moves) > 0
	})
}

// move returns the local drains after the moves. All old names go first, because two nodes may have swapped theirs.
func (n *change) move(moves []Move, zones *snapshot.Table) health.Drains {
	local, added := n.local, health.Drains{}
	for _, m := range moves {
		local = local.Without(health.Drains{m.From})
		added = slices.Concat(added, m.findRest(zones), m.To)
		for i := range m.To {
			n.k.o.Log.With("event", "drain-moved").Info("drain moved to a new name", append(drainAttrs(&m.To[i]), "was", m.From.Name)...)
		}
	}
	for _, d := range added {
		local = local.With(d, n.clock)
	}
	return local
}

// findRest returns what remains of the old drain, for the zones that still have its name.
func (m *Move) findRest(zones *snapshot.Table) (rest health.Drains) {
	d := m.From
	if len(m.Leaves) == 0 {
		return health.Drains{d}
	}
	if d.Zone != "" {
		return nil
	}
	reused := false
	for s := range zones.Each {
		switch {
		case slices.Contains(m.Leaves, s.Domain()):
			reused = reused || steer.DeclaresName(s.Zone, d.Name)
		case s.Zone == nil, steer.DeclaresName(s.Zone, d.Name), s.Program().Answers(&d): // a zone without data may have it
			own := d
			own.Zone = s.Domain().String()
			rest = append(rest, own)
		}
	}
	if rest != nil && !reused {
		return health.Drains{d}
	}
	return rest
}
