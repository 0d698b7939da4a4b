package conditions

import (
	"fmt"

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

// toStore returns the state to persist.
func (k *Keeper) toStore() (all SavedState) {
	k.mu.Lock()
	all.Spill = k.spilling()
	for _, d := range k.local {
		if !d.Isolated {
			all.Drains = append(all.Drains, d)
		}
	}
	pasts := map[string][]*steer.RuleState{}
	for name, x := range k.away {
		pasts[name] = x.pasts
	}
	for _, z := range k.zones {
		if x := k.known(z.apex); x.pasts != nil {
			pasts[wire.NameString(z.apex)] = x.pasts
		}
	}
	k.mu.Unlock()
	all.Remembered = steer.Remember(pasts)
	return all
}

// stored saves the state if a command was applied. It returns the reason the state is not saved, or
// "" if it is.
func (k *Keeper) stored(applied bool) string {
	if applied {
		k.Save()
	}
	return k.Unstored()
}

// Save saves the current state.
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
		k.o.Log.Error("cannot save drain and failover state: it is in effect, but will be lost on restart", "event", "conditions-store-failed", "error", err)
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
