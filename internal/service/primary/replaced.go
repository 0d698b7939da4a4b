package primary

import (
	"fmt"
	"time"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/service/persist"
	"geodns/internal/transfer/divergence"
)

// This file warns that a secondary's version was overwritten. The warning is stored, because no secondary may still show its cause.

// replacedShown is how long geodns status warns that a secondary's version was overwritten.
const replacedShown = 24 * time.Hour

func adviseOnReplaced(p problem.Problem, theirs uint32) problem.Problem {
	export := control.OnPrimary().CommandOn("zone export", p.Zone, "--serial", fmt.Sprint(theirs))
	return p.Advise("to see the lost version, on a geodns secondary, run", export).Then(unlessPromoted + "repeat its changes here")
}

// passCopies reports the copies that z replaces, and whether a secondary was ahead of the previous version.
func (pr *Primary) passCopies(z *zone.Zone) (wasBehind bool) {
	passing := &pr.transferLogs.find(z.Domain()).passing
	passing.Lock()
	defer passing.Unlock()
	var replaced []divergence.Copy
	pr.transferLogs.edit(z.Domain(), func(x *divergence.TransferLog) { replaced, wasBehind = x.Pass(z.Serial()) })
	for _, c := range replaced {
		if c.Stale && c.Summary == (divergence.Summary{}) && !pr.store.StoresUpdates(z.Domain()) {
			continue // it was not read and not ahead, and the files have all records
		}
		if !pr.saved.settleIfServed(z, c) && pr.Settings.Zones().Zone(z.Domain()).Notifies(c.Peer) {
			pr.reportReplaced(z.Domain(), c.Serial, z.Serial())
		}
	}
	return wasBehind
}

// Overtook implements publish.Secondaries. It reports only a member's version, and leaves the others to passCopies.
func (pr *Primary) Overtook(apex wire.Domain, theirs, ours uint32) {
	if pr.transferLogs.selectCopies(apex, func(c divergence.Copy) bool { return c.Serial == theirs && pr.isMember(c.Peer) }) != nil {
		pr.reportReplaced(apex, theirs, ours)
	}
}

// reportReplaced warns that a local change replaced a secondary's version. The change is allowed,
// because a former primary coming back online is indistinguishable from the current primary
// restored from a backup, which must be able to publish.
func (pr *Primary) reportReplaced(apex wire.Domain, theirs, ours uint32) {
	if pr.Settings.Secondary(apex) {
		return // this server has lost its role meanwhile, so its version reaches no secondary
	}
	serial := optionalSerial{theirs, true}
	if before := pr.zones.Edit(apex, func(z *zoneState) { z.reported = serial }); before.reported == serial {
		return
	}
	name := apex.String()
	pr.replaced.Set(apex, persist.Mark{Value: fmt.Sprint(theirs, ours), Until: time.Now().Add(replacedShown)})
	pr.Log.Warn("local change overwrote a secondary's newer zone version: the changes in that version are lost on all secondaries",
		"event", "secondary-version-replaced",
		"zone", name, "had", theirs, "serial", ours, "remedy", adviseOnReplaced(problem.Problem{Zone: name}, theirs).Remedy)
}

// AcceptZone gives up the secondaries' other versions of a zone, and ends the refusal and the warnings about them. Only
// the operator knows whether anything is still missing.
func (pr *Primary) AcceptZone(apex wire.Domain) {
	entry := pr.transferLogs.find(apex)
	entry.judging.Lock()
	defer entry.judging.Unlock()
	var givenUp []divergence.Copy
	entry.passing.Lock()
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) { givenUp = x.GiveUp() })
	pr.replaced.Clear(apex)
	entry.passing.Unlock()
	if theirs := pr.diverged.serial(apex); theirs.ok {
		pr.passable.setSerial(apex, theirs.n) // it replaces the other mark
		pr.announceWithheld(apex)
	}
	for _, c := range givenUp {
		// A fixed serial is left to the file, and the status keeps asking for it.
		if z := pr.Publisher.Serving(apex); z != nil && !pr.isFenced(z, c.Serial) && !pr.hasFixedSerial(z) {
			pr.raiseSerial(apex, c.Peer, c.Serial)
		}
	}
	pr.saved.settle(apex, listCopies(pr.saved.dir)[apex.String()]...)
}

// forgetReplacements ends the warning from reportReplaced for the zones that another primary now decides. Otherwise the
// warning would return with this server's next term.
func (pr *Primary) forgetReplacements() {
	for apex := range pr.replaced.All() {
		if pr.Settings.Secondary(apex) {
			pr.replaced.Clear(apex)
		}
	}
}

func (pr *Primary) replacedWarnings(now time.Time) (list []problem.Problem) {
	for apex, mark := range pr.replaced.All() {
		var theirs, ours uint32
		if _, err := fmt.Sscan(mark.Value, &theirs, &ours); err != nil || now.After(mark.Until) || theirs == ours {
			continue // with equal serials, release 1.6.0 noted only an absence
		}
		if !pr.HasZone(apex) || pr.Settings.Secondary(apex) {
			continue
		}
		text := fmt.Sprintf("serial %d of %s replaced serial %d on a secondary, discarding any changes that only that copy had", ours, apex, theirs)
		list = append(list, adviseOnReplaced(problem.Problem{Code: problem.SecondaryReplaced, Zone: apex.String(), Text: text}, theirs))
	}
	return list
}
