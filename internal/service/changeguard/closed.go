package changeguard

import (
	"maps"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// publish.judgeAccess holds most closings. This file reports the zones that have turned their clients away without a confirmation.

const removesZone = "removes the zone, so its clients get REFUSED"

// Removed warns about a zone that was served as was until its file went away. was may be nil.
func (j *Judge) Removed(was *snapshot.Served, file string) {
	hadClients := was != nil && was.Zone != nil && was.QueryCount() > 0
	if hadClients && j.Snapshot.Load().Zones.Get(was.Apex()) == nil {
		h := &harm{id: removesZone, text: removesZone, lasts: func(s *snapshot.Served) bool { return s == nil }}
		restore := control.OnPrimary().CommandOn("zone restore", wire.NameString(was.Apex()))
		undo := "to undo it, " + j.Settings.Workflows().Zones.Revert("restore the file, or run "+restore)
		j.warnWith(was.Domain(), "deleting or editing "+file, h, problem.Problem{Remedy: undo, Command: restore})
	}
}

// AdviseOnAccess implements publish.Judge.
func (j *Judge) AdviseOnAccess(confirm string) string {
	return j.Settings.Workflows().Config.Apply("correct geodns.yaml") + ", or accept the change with " + confirm
}

// FindStrayLists implements publish.Judge.
func (j *Judge) FindStrayLists() []string { return settings.FindStrayLists(j.Settings.Config()) }

// Closed implements publish.Judge. A zone that is or was private closes at once, because that may end a leak.
func (j *Judge) Closed(c publish.Closing) {
	const text = "sets a query-allow that refuses the zone's clients"
	rules := j.Settings.ZoneSettings(c.Apex)
	if c.Was.IsOpen() {
		j.unannounced.Edit(c.Apex, func(pending *bool) { *pending = true })
		wasConfirmed := c.Opened.IsZero()
		if wasConfirmed || time.Since(c.Opened) < publish.RepairWindow {
			return
		}
	}
	followsPrimary := rules.FromMembers && j.Settings.Config().Fleet.Follows()
	isConfigured := rules.Access.ShutsOut(c.Was) && c.Was.Covers(rules.Access) // and neither a rollback nor a confirmed move
	if isConfigured && !followsPrimary {
		h := &harm{id: text, text: text, local: true, lasts: staysShut(c.Was)}
		j.warn(c.Apex, "the configuration of "+j.Settings.Config().ServerName(), h, j.Settings.Workflows().Config.Apply("revert the configuration"))
	}
}

// AnnounceClosed returns a line for each zone that has closed since the last call, for the output of a reload.
func (j *Judge) AnnounceClosed() (lines []string) {
	for _, apex := range slices.Sorted(maps.Keys(j.unannounced.Where(func(pending bool) bool { return pending }))) {
		j.unannounced.Edit(apex, func(pending *bool) { *pending = false })
		if staysShut(nil)(j.Snapshot.Load().Zones.Named(apex)) {
			lines = append(lines, apex.String()+" was public, and is now closed to all clients outside its query-allow")
		}
	}
	return humanize.Top(lines)
}

// rollbackHarm returns how the list that a rollback restores turns the zone's clients away, or nil.
func (j *Judge) rollbackHarm(p *publish.Proposal) *harm {
	const text = "restores private records with their query-allow, which refuses the zone's clients"
	was := j.Snapshot.Load().Zones.Get(p.After.Zone.Apex()).Restriction()
	if p.Kind != publish.KindRollback || !publish.CarriedList(p.After.Zone).ShutsOut(was) {
		return nil
	}
	return &harm{id: text, text: text, summary: "closes the zone", good: p.Before.Zone.Serial(), lasts: staysShut(was)}
}

func staysShut(was *snapshot.Access) func(*snapshot.Served) bool {
	return func(s *snapshot.Served) bool { return s != nil && s.Access.ShutsOut(was) }
}
