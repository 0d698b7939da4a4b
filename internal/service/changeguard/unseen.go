package changeguard

import (
	"maps"
	"slices"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// A start and a transfer close a zone without asking the gate, because privacy wins. This file reports that afterwards.

const (
	// pullGrace is how long a server may take to get the configuration under which the primary has closed a zone.
	pullGrace = 10 * time.Minute
	// transferGrace is how long a starting member may take to learn that the primary has closed a zone too.
	transferGrace = 10 * time.Second
)

// isClosed reports whether s, which may be nil, refuses the public. A catalog has no clients.
func isClosed(s *snapshot.Served) bool {
	return s != nil && shutsOut(nil, s.Access) && !s.Access.Catalog
}

// ReviewStart warns about the public zones that this server's start has closed. Call it once the zones are loaded.
func (j *Judge) ReviewStart() {
	const text = "has applied a query-allow that closes this public zone"
	for _, apex := range j.Publisher.QueryACLs.ClosedByStart {
		if !isClosed(j.Snapshot.Load().Zones.Named(apex)) || j.wasJustOpened(apex) {
			continue
		}
		h := &harm{id: text, text: text, local: true, lasts: isClosed}
		if j.Settings.Config().Fleet.Follows() && j.Settings.FromMembers(apex) {
			h.grace = transferGrace
			h.moot = func() bool { return j.isClosedByPrimary(apex) }
		}
		j.warn(apex, "the start of "+j.Settings.Config().ServerName(), h, j.describeConfigRevert())
	}
}

// isClosedByPrimary reports whether another member has closed a zone. That server has judged the closing.
func (j *Judge) isClosedByPrimary(apex wire.Domain) bool {
	return j.Settings.Config().Fleet.Follows() && !publish.CarriedList(j.Publisher.Serving(apex)).IsPublic()
}

// Closed implements publish.Judge.
func (j *Judge) Closed(apex wire.Domain) {
	j.unannounced.Edit(apex, func(pending *bool) { *pending = true })
	isConfigured := func() bool { return !j.Settings.Zones().Zone(apex).Access.IsPublic() }
	passedGate := publish.HasRestoredList(j.Publisher.Serving(apex)) // see rollbackHarm
	if isConfigured() || j.wasJustOpened(apex) || passedGate {
		return
	}
	text := "has a query-allow that closes this zone, although the configuration of " + j.Settings.Config().ServerName() + " calls it public"
	h := &harm{id: text, text: text, local: true, grace: pullGrace, lasts: isClosed, moot: isConfigured}
	j.warn(apex, "the primary's version", h, "see geodns status on the primary, and update or correct its geodns.yaml")
}

// AnnounceClosed returns a line for each zone that has closed since the last call, for the output of a reload.
func (j *Judge) AnnounceClosed() (lines []string) {
	for _, apex := range slices.Sorted(maps.Keys(j.unannounced.Where(func(pending bool) bool { return pending }))) {
		j.unannounced.Edit(apex, func(pending *bool) { *pending = false })
		if isClosed(j.Snapshot.Load().Zones.Named(apex)) {
			lines = append(lines, apex.String()+" was public, and is now closed to all clients outside its query-allow")
		}
	}
	return humanize.Top(lines)
}
