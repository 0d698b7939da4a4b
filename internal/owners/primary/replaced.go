package primary

import (
	"fmt"
	"net/netip"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/owners/persist"
)

// This file warns that a secondary's version was overwritten. The warning is stored, because no secondary may still show its cause.

// replacedShown is how long geodns status warns that a secondary's version was overwritten.
const replacedShown = 24 * time.Hour

func replacedRemedy(zone string, theirs uint32) string {
	cli := control.OnPrimary()
	return `if another server is the primary now, see "When the old primary returns" in docs/unlisted.md; ` +
		"otherwise, look for missing records with " + digCommand(netip.AddrPort{}, zone) + " if a secondary still has that serial, " +
		"or with " + cli.CommandOn("zone export", zone, "--serial", fmt.Sprint(theirs)) + " on a geodns secondary that has kept its store, " +
		"reapply the lost changes here, and end this warning with " + cli.CommandOn("zone reload", zone, "--force")
}

func uncheckedRemedy(zone string) string {
	return "if all members were restored or rebuilt, export the zone on that secondary now, in case it still has those updates, " +
		"and reapply them from there, from a backup or from their senders; " +
		"if nothing is missing, end this warning with " + control.OnPrimary().CommandOn("zone reload", zone, "--force")
}

// reportUnchecked carries out the verdict warnUnchecked. The replaced serial is unknown, so the mark has the shown one twice.
func (pr *Primary) reportUnchecked(apex []byte, peer netip.AddrPort, shown uint32) {
	name := wire.NameString(apex)
	if earlier, _ := pr.replaced.Get(name); time.Now().After(earlier.Until) { // a warning that names the lost serial is worth more
		pr.markReplaced(name, shown, shown)
	}
	pr.Log.Warn("a secondary was away since the store was created or restored, and its copy may be replaced unchecked",
		"event", "secondary-copy-unchecked", "zone", name, "peer", peer, "serial", shown, "remedy", uncheckedRemedy(name))
}

func (pr *Primary) markReplaced(zone string, theirs, ours uint32) {
	pr.replaced.Set(zone, persist.Mark{Value: fmt.Sprint(theirs, ours), Until: time.Now().Add(replacedShown)})
}

// Overtook warns that a local change replaced a secondary's newer version. The change is allowed,
// because a former primary coming back online is indistinguishable from the current primary
// restored from a backup, which must be able to publish.
func (pr *Primary) Overtook(apex []byte, theirs, ours uint32) {
	if pr.Settings.Secondary(apex) {
		return // this server has lost its role meanwhile, so its version reaches no secondary
	}
	serial := optionalSerial{theirs, true}
	if before := pr.zones.Edit(apex, func(z *zoneState) { z.reported = serial }); before.reported == serial {
		return
	}
	name := wire.NameString(apex)
	pr.markReplaced(name, theirs, ours)
	pr.Log.Warn("local change overwrote a secondary's newer zone version: the changes in that version are lost on all secondaries",
		"event", "secondary-version-replaced",
		"zone", name, "had", theirs, "serial", ours, "remedy", replacedRemedy(name, theirs))
}

// AcceptZone ends the warnings from Overtook and about unproven copies, since only the operator knows whether
// anything is still missing.
func (pr *Primary) AcceptZone(apex []byte) {
	pr.replaced.Clear(wire.NameString(apex))
	pr.ledger.edit(apex, func(x *zoneLedger) {
		for i := range x.seen {
			x.seen[i].unproven = false
		}
	})
}

// forgetReplacements ends the warning from Overtook for the zones that another primary now decides. Otherwise the
// warning would return with this server's next term.
func (pr *Primary) forgetReplacements() {
	for name := range pr.replaced.All() {
		if apex := []byte(zonefile.Apex(name)); pr.Settings.Secondary(apex) {
			pr.AcceptZone(apex)
		}
	}
}

func (pr *Primary) replacedWarnings(now time.Time) (list []problem.Problem) {
	for name, mark := range pr.replaced.All() {
		var theirs, ours uint32
		if _, err := fmt.Sscan(mark.Value, &theirs, &ours); err != nil || now.After(mark.Until) {
			continue
		}
		if apex := []byte(zonefile.Apex(name)); !pr.HasZone(apex) || pr.Settings.Secondary(apex) {
			continue
		}
		text := fmt.Sprintf("serial %d of %s replaced serial %d on a secondary, discarding any changes that only that copy had", ours, name, theirs)
		remedy := replacedRemedy(name, theirs)
		if theirs == ours {
			text = fmt.Sprintf("a secondary may have lost the only copy of updates of %s: it was away when this server's store "+
				"was created or restored, and returned with serial %d, which it may have from another member", name, theirs)
			remedy = uncheckedRemedy(name)
		}
		list = append(list, problem.Problem{Code: problem.SecondaryReplaced, Zone: name, Text: text, Remedy: remedy})
	}
	return list
}
