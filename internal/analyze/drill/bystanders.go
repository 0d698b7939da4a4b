package drill

import (
	"iter"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// A drill fails an address for all names, but its plan does not have them all. A zone can use the address without
// declaring the site, and an edit or the end of a drain can bring a name to the site later. This file watches those bystanders.

// listNeedy yields the bystanders whose clients need the site, as formatName writes them.
func (l *lookout) listNeedy(snap *snapshot.Snapshot) iter.Seq[string] {
	return func(yield func(string) bool) {
		for z := range snap.Zones.Each {
			if z.Steering == nil || z.Zone == nil || z.Steering.Slots == nil {
				continue
			}
			in := steer.Inputs{LiveProgram: z.Steering, Verdicts: snap.Verdicts}
			drilled := l.findDrilledTargets(in)
			if len(drilled) == 0 {
				continue
			}
			for _, r := range in.Rules() {
				for _, t := range r.TypeList() {
					name := formatName(slices.Concat(r.Owner, z.Apex()), t)
					if !l.known[name] && l.needsSite(in, r, t, drilled) && !yield(name) {
						return
					}
				}
			}
		}
	}
}

func formatName(owner []byte, t wire.Type) string {
	return wire.NameString(owner) + " " + wire.TypeString(t)
}

// findDrilledTargets returns a zone's targets that are down and part of the outage, by local slot.
func (l *lookout) findDrilledTargets(in steer.Inputs) map[uint32]bool {
	drilled := map[uint32]bool{}
	for i, t := range in.UsedTargets {
		if in.Verdicts.State(in.Slots[i]) == health.Down && l.outage.covers(t.Name()) {
			drilled[uint32(i)] = true
		}
	}
	return drilled
}

// needsSite reports whether a name's clients get failing nodes, or none of its nodes, in place of the drilled ones.
func (l *lookout) needsSite(in steer.Inputs, r *steer.Rule, t wire.Type, drilled map[uint32]bool) bool {
	isDrilled := func(local uint32) bool { return drilled[local] }
	var usesSite, failsElsewhere bool
	for _, m := range in.Members(r, t) {
		switch standing := m.Standing(steer.Normal); {
		case m.Stray(), standing == steer.StandsDrained:
		case standing <= steer.StandsJoining:
			return false
		case slices.ContainsFunc(report.TargetsOf(&m), isDrilled):
			usesSite = true
		default:
			failsElsewhere = true
		}
	}
	return usesSite && (failsElsewhere || !censusOf(in, r, t, l.chooser).Stage.HasOwnRecords())
}
