package primary

import (
	"fmt"

	"geodns/internal/base/problem"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// This file carries out the verdict warnUnproven.

// unprovenWarnings gives the operator a chance to save such a copy before the next version replaces it.
func (pr *Primary) unprovenWarnings() (list []problem.Problem) {
	for key, copies := range pr.ledger.unproven() {
		apex := []byte(key)
		name := wire.NameString(apex)
		for _, c := range copies {
			if !pr.HasZone(apex) || !pr.Settings.Zones().Zone(apex).Notifies(c.peer) {
				continue
			}
			list = append(list, problem.Problem{
				Code: problem.SecondaryDiffers, Zone: name,
				Text: fmt.Sprintf("%s may have other records under serial %d of %s: this server has not sent it that version, "+
					"and could not transfer the copy to compare it", c.peer, c.serial.n, name),
				Remedy: fmt.Sprintf("if this server was restored, export the zone on that secondary, and copy the missing records "+
					"into the zone file here, with a serial of %d or more; then, or if it was not restored, run geodns zone reload %s --force",
					c.serial.n+1, name),
			})
		}
	}
	return list
}

// reportPassedUnproven warns of the unproven copies that z replaces.
func (pr *Primary) reportPassedUnproven(z *zone.Zone) {
	var passed []uint32
	pr.ledger.edit(z.Apex(), func(x *zoneLedger) {
		for i := range x.seen {
			if c := &x.seen[i]; c.unproven && wire.NewerSerial(z.Serial(), c.serial.n) {
				c.unproven = false
				passed = append(passed, c.serial.n)
			}
		}
	})
	for _, theirs := range passed {
		pr.Overtook(z.Apex(), theirs, z.Serial())
	}
}
