package conditions

import (
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// CatchUp merges another server's failback delays and ramps for a zone; see steer.LiveProgram.CaughtUp.
func (k *SnapshotKeeper) CatchUp(apex wire.Domain, timers []steer.SavedRule) {
	k.replace(func(n *change) bool {
		z := k.zones[apex]
		if z == nil || len(timers) == 0 {
			return false
		}
		for rule, state := range n.served(z).Steering.CaughtUp(timers, n.now) {
			n.remember(z, rule, state)
			n.update(z, rule)
		}
		return true
	})
}

// RecoverDrains corrects the local drains after the store was lost or restored from a backup.
// Commands given since startup take precedence.
func (k *SnapshotKeeper) RecoverDrains(cancelled, missing health.Drains) {
	k.replace(func(n *change) bool {
		outdated := func(d health.Drain) bool { return d.Over(n.clock) || k.commanded[d.Name] }
		cancelled, missing = slices.DeleteFunc(cancelled, outdated), slices.DeleteFunc(missing, outdated)
		for i := range cancelled {
			k.o.Log.With("event", "drain-dropped").Warn("stored drain dropped: a secondary's newer version of the zone does not have it",
				drainAttrs(&cancelled[i])...)
		}
		for i := range missing {
			k.o.Log.With("event", "drain-recovered").Warn("drain recovered from a secondary: the local store was lost or is out of date",
				drainAttrs(&missing[i])...)
		}
		n.setDrains(append(n.local.Without(cancelled), missing...).Sorted())
		return len(cancelled)+len(missing) > 0
	})
}
