package conditions

import "geodns/internal/steer"

// During an upgrade, the old process goes on applying verdicts after it has closed the store. The new one
// starts from the store, and then continues from what has changed since.

// Freeze stops all changes until Thaw. It returns the rule state of the zones that have changed since the
// last save.
func (k *SnapshotKeeper) Freeze() steer.Remembered {
	k.mu.Lock()
	k.frozen = true
	zones := k.statesOf(k.toSave)
	k.mu.Unlock()
	return remembered(zones)
}

// Thaw undoes Freeze.
func (k *SnapshotKeeper) Thaw() {
	k.mu.Lock()
	k.frozen = false
	k.mu.Unlock()
	k.ApplyVerdicts()
}

// Continue applies the current verdicts together with the result of another process's Freeze. A shared
// decision stays if it outranks the other's, since it may have come from a secondary.
func (k *SnapshotKeeper) Continue(latest steer.Remembered) {
	states := latest.Recall()
	k.replace(func(n *change) bool {
		n.applyVerdicts()
		for _, z := range k.zones {
			name := z.apex.String()
			if _, changed := latest.Zones[name]; changed {
				n.continueZone(z, states[name])
				delete(states, name)
			}
		}
		for name, list := range states { // zones that are not served yet
			k.away[name] = zoneState{list, k.away[name].program}
		}
		return true
	})
}

func (n *change) continueZone(z *steered, states []*steer.RuleState) {
	b := n.served(z).Steering
	if b.States.Len() == 0 {
		return
	}
	for i, state := range b.Inherit(states) {
		own := b.States.At(i)
		if state == nil && (!own.Stored() || b.Rule(i).Shared()) {
			continue
		}
		if b.Rule(i).Shared() {
			if merged, err := b.Rule(i).Merged(state, own.Serves(), n.now); err == nil {
				state = merged
			}
		}
		n.remember(z, i, state)
		n.update(z, i)
	}
}
