package conditions

import (
	"fmt"
	"maps"
	"slices"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/wire"
)

// SavedState is the state that survives a restart.
type SavedState struct {
	// Drains lists the local drains, except those that end when this server is no longer isolated.
	Drains []health.Drain `json:"-"`
	// Remembered is the rule state: active steps, held answers and ramps.
	steer.Remembered
	Spill []Spilling
}

// Store persists the runtime state across restarts.
type Store interface {
	Load() (SavedState, error)
	// Save may retain the slices in Zones, because they are never modified in place.
	Save(SavedState) error
}

// Start restores as much stored state as it can read. Call it before serving any zone.
func (k *Keeper) Start() error {
	if k.o.Store == nil {
		k.unstored = "no store is available"
		return nil
	}
	all, err := k.o.Store.Load()
	if err != nil {
		k.unstored = err.Error()
		err = fmt.Errorf("cannot read the stored drains, so nothing is drained: %w", err)
	}
	k.replace(func(n *change) bool {
		var local health.Drains
		for _, d := range all.Drains {
			if !d.Over(n.clock) {
				local = local.With(d, n.clock)
				k.o.Log.With("event", "drain-restored").Info("drain restored", drainAttrs(&d)...)
			}
		}
		for name, pasts := range all.Recall() {
			k.away[name] = zoneState{pasts: pasts}
		}
		k.recall(all.Spill)
		n.setDrains(local)
		return true
	})
	return err
}

// toStore returns the state to persist. It converts only the served zones whose state has changed
// since the last call. k.storing is held.
func (k *Keeper) toStore() (all SavedState) {
	k.mu.Lock()
	all.Spill = k.spilling()
	for _, d := range k.local {
		if !d.Isolated {
			all.Drains = append(all.Drains, d)
		}
	}
	changed, uncached := map[string][]*steer.RuleState{}, map[string][]*steer.RuleState{}
	apexes := k.toSave
	k.toSave = map[string]bool{}
	for apex := range apexes {
		name := wire.NameString([]byte(apex))
		if delete(k.saved, name); k.zones[apex] == nil {
			continue
		}
		if pasts := k.served.Load().Zones.Get([]byte(apex)).Steering.Past.Slice(); slices.ContainsFunc(pasts, borrows) {
			uncached[name], k.toSave[apex] = pasts, true
		} else {
			changed[name] = pasts
		}
	}
	for name, x := range k.away {
		uncached[name] = append(uncached[name], unexpired(x.pasts)...)
	}
	k.mu.Unlock()
	maps.Copy(k.saved, steer.Remember(changed).Zones)
	rest := steer.Remember(uncached)
	all.Zones, all.Lent = maps.Clone(k.saved), rest.Lent
	for name, list := range rest.Zones {
		all.Zones[name] = slices.Concat(all.Zones[name], list)
	}
	return all
}

// borrows reports whether a rule state refers to a version of a with= zone. Its stored form cannot
// be cached, because each save renumbers Remembered.Lent.
func borrows(past *steer.RuleState) bool {
	_, f := past.Former()
	return f.With != nil
}

// markUnsaved records that the stored state of a zone may have changed. k.mu is held.
func (k *Keeper) markUnsaved(apex []byte) {
	if k.o.Store != nil {
		k.toSave[string(apex)] = true
	}
}

// stored saves the state if a command was applied. It returns the reason the state is not saved, or
// "" if it is.
func (k *Keeper) stored(applied bool) string {
	if applied {
		k.Save()
	}
	return k.Unstored()
}

// Save writes the current state to the store, if there is one. Failures are reported by Unstored.
func (k *Keeper) Save() {
	if k.o.Store == nil {
		return
	}
	k.storing.Lock() // older state must never overwrite newer state
	defer k.storing.Unlock()
	err := k.o.Store.Save(k.toStore())
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case err == nil:
		k.unstored = ""
	case k.unstored == "":
		k.o.Log.Error("cannot save drain and failover state: changes are in effect but will be lost on restart", "event", "conditions-store-failed", "error", err)
		fallthrough
	default:
		k.unstored = err.Error()
	}
}

// Unstored returns the reason that the state will not survive a restart, or "" if it will.
func (k *Keeper) Unstored() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.unstored
}
