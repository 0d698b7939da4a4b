package secondary

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"

	"geodns/internal/base/storelayout"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
)

// Deleting an entry of "secondary" is a risky change, like deleting a zone's file. While it is held, a mark takes the entry's place.

// holdRemovals marks the served zones that next would remove. sec.following is held.
func (sec *Secondary) holdRemovals(next *config.Config) {
	for _, s := range settings.FindHeldRemovals(sec.Settings.Config(), next, sec.Settings.Start.Zones) {
		if sec.Publisher.Serving(zonefile.Apex(s.Zone)) != nil {
			sec.markDropped(s)
		}
	}
	_ = sec.store.SaveMarks() // it logs a failure
}

func (sec *Secondary) markDropped(s config.Secondary) {
	primaries, _ := json.Marshal(s.Primaries) // it cannot fail
	sec.store.Marks(storelayout.Dropped).Set(zonefile.Apex(s.Zone), persist.Mark{Value: string(primaries)})
}

// findHeld returns the zones whose removal is held. The hold of a zone ends once wanted or a file provides it.
func (sec *Secondary) findHeld(cfg *config.Config, wanted []config.Secondary) (held []config.Secondary) {
	marks := sec.store.Marks(storelayout.Dropped)
	provided := sync.OnceValue(func() map[wire.Domain]bool { return namesOf(wanted) })
	for _, apex := range sec.HeldRemovals() {
		s := config.Secondary{Zone: apex.String()}
		mark, _ := marks.Get(apex)
		if provided()[apex] || sec.Dir.HasZone(s.Zone) || s.Zone == cfg.Catalog.Produce || json.Unmarshal([]byte(mark.Value), &s.Primaries) != nil {
			marks.Clear(apex)
		} else {
			held = append(held, s)
		}
	}
	return held
}

// HeldRemovals returns the sorted zones that are served only because their removal is held.
func (sec *Secondary) HeldRemovals() []wire.Domain {
	return slices.Sorted(maps.Keys(sec.store.Marks(storelayout.Dropped).All()))
}

// ConfirmRemovals lets the next DropLeaving remove the HeldRemovals.
func (sec *Secondary) ConfirmRemovals() error {
	held := sec.HeldRemovals()
	if held == nil {
		return nil
	}
	for _, apex := range held {
		sec.store.Marks(storelayout.Dropped).Clear(apex)
	}
	_ = sec.store.SaveMarks() // it logs a failure
	return sec.Follow(nil)
}
