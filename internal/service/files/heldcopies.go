package files

import (
	"maps"
	"sync"
	"time"

	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/service/settings"
)

// A secondary zone has no file that could wait with a change of geodns.yaml. It is reported like such a file all the same.

// heldSince remembers when each copy was first found to have a held change.
type heldSince struct {
	mu    sync.Mutex
	zones map[wire.Domain]time.Time
}

// heldCopies returns the secondary zones whose removal, opening or closing waits for a confirmation on this server.
func (ld *Loader) heldCopies() (list []control.Zone) {
	ld.copies.mu.Lock()
	defer ld.copies.mu.Unlock()
	held := map[wire.Domain]bool{}
	add := func(apex wire.Domain, harm string) {
		if held[apex] {
			return
		}
		held[apex] = true
		if _, known := ld.copies.zones[apex]; !known {
			ld.copies.zones[apex] = time.Now()
		}
		z := control.Zone{
			Name: apex.String(), State: control.StateKept, Since: ld.copies.zones[apex], FindingsAll: 1,
			Confirm: ld.Settings.Config().Mistakes().ForceHere(), Notified: []control.NotifyStatus{},
		}
		z.Findings = []control.Finding{{
			At: ld.config.Path, Severity: "error", Message: "this change " + harm, Rule: zonedir.RuleRisky,
			Remedy: ld.Settings.Workflows().Config.Apply("correct geodns.yaml") + ", or accept the change on each server with " + z.Confirm,
		}}
		ld.FillFromServed(&z)
		list = append(list, z)
	}
	for _, apex := range ld.secondary.HeldRemovals() {
		add(apex, settings.RemovalHarm)
	}
	for _, c := range ld.Publisher.QueryACLs.HeldCopies() {
		add(c.Apex, c.Harm)
	}
	maps.DeleteFunc(ld.copies.zones, func(apex wire.Domain, _ time.Time) bool { return !held[apex] })
	return list
}
