package cacheexpiry

import (
	"slices"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// The withdrawn offers also tell a steered name that has lost its records from one that awaits its first.

// Gap is a steer.Gap in any zone.
type Gap struct {
	Zone, Name string
	Type       wire.Type
}

// noRecord is the Key.Type of what a vacant policy offers. Its last resort does not show that the name ever had a record.
const noRecord wire.Type = 0

// gap returns the gap for which a withdrawn offer is evidence, or zero.
func (k *Key) gap() Gap {
	if k.Type == noRecord {
		return Gap{}
	}
	return Gap{k.Zone, k.Name, steer.GapType(k.Type)}
}

// currentKey returns the key under which a saved offer goes on. Release 1.2 saved a vacant policy's offers with the type A.
func currentKey(k Key, offers map[Key]terms) Key {
	vacant := k
	vacant.Type = noRecord
	if _, ok := offers[vacant]; ok && k.Type == wire.TypeA {
		return vacant
	}
	return k
}

// GapsOf returns the distinct gaps of a zone.
func GapsOf(s *snapshot.Served) map[Gap]bool {
	if s.Program() == nil || s.Program().Gaps() == nil {
		return nil
	}
	gaps := map[Gap]bool{}
	for _, g := range s.Program().Gaps() {
		gaps[Gap{wire.NameString(s.Apex()), wire.NameString(slices.Concat(g.Owner, s.Apex())), g.Type}] = true
	}
	return gaps
}

// Loss describes the records that were answered before a gap.
type Loss struct {
	// At is when the last one left the answers.
	At    time.Time
	Types []wire.Type
}

// Losses omits the gaps that are not known to have had a record.
func (tr *Tracker) Losses(gaps map[Gap]bool) map[Gap]Loss {
	if len(gaps) == 0 {
		return nil
	}
	tr.examine()
	tr.mu.Lock()
	defer tr.mu.Unlock()
	losses := map[Gap]Loss{}
	for key, o := range tr.past {
		if g := key.gap(); gaps[g] {
			x := losses[g]
			x.At = due.Later(x.At, o.Left)
			x.Types = lists.AppendNew(x.Types, key.Type)
			losses[g] = x
		}
	}
	return losses
}

// currentGaps returns the gaps of all zones. The caller holds l.mu.
func (tr *Tracker) currentGaps() map[Gap]bool {
	if tr.snapshot == nil {
		return nil
	}
	all := map[Gap]bool{}
	add := func(list *[]Gap, s *snapshot.Served) {
		for g := range GapsOf(s) {
			*list = append(*list, g)
		}
	}
	for list := range tr.gaps.Each(tr.snapshot.Zones, add) {
		for _, g := range *list {
			all[g] = true
		}
	}
	return all
}
