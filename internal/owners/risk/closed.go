package risk

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/owners/settings"
	"geodns/internal/steer/world"
)

// Only a zone that has had queries gets a warning when it closes. A refusal does not depend on that, because
// all servers must come to the same verdict, also after a restart.

const removesZone = "removes the zone, so its clients get REFUSED"

// Removed warns about a zone that was served as was until its file went away. was may be nil.
func (j *Judge) Removed(was *world.Served, file string) {
	hadClients := was != nil && was.Zone != nil && was.QueryCount() > 0
	if hadClients && j.World.Load().Zones.Get(was.Apex()) == nil {
		h := &harm{id: removesZone, text: removesZone, lasts: func(s *world.Served) bool { return s == nil }}
		undo := j.Settings.Workflows().Zones.Revert("restore the file, or " + problem.InPlace.RestoreZone(wire.NameString(was.Apex())))
		j.warn(was.Apex(), "deleting or editing "+file, h, undo)
	}
}

// ReviewConfig is like Review for a configuration that is about to be reloaded.
func (j *Judge) ReviewConfig(cfg *config.Config) (reloaded func(), err error) {
	next, err := settings.NewZones(cfg, cfg.Secondaries())
	if err != nil {
		return nil, err
	}
	// The directory is read, because a zone's file often arrives with the configuration, and followers load no files.
	files := sync.OnceValue(zonedir.NewFinder(j.Settings.Start.Zones, zonedir.Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones}).Zones)
	closed := map[*world.Served]*harm{}
	var texts, open []string
	for s := range j.World.Load().Zones.Each {
		h := j.closes(s, next, files)
		if h == nil {
			continue
		}
		closed[s] = h
		text := wire.NameString(s.Apex()) + ": the new configuration " + h.text
		switch {
		case h.id == removesZone, !s.Access.IsPublic():
			texts = append(texts, text)
		case j.Publisher.Audiences.Memory(s.Apex()).Opened.IsZero(): // otherwise a refusal could prolong a leak
			texts = append(texts, text)
			open = append(open, wire.NameString(s.Apex()))
		}
	}
	// The configuration in force counts too, because the same mistake may have deleted the risky-changes setting.
	if texts != nil && (cfg.RefusesRisky() || j.Settings.Config().RefusesRisky()) {
		return nil, fmt.Errorf("%s (%s in all)%s; correct it before the next restart, or accept it with %s",
			slices.Min(texts), plain.Count(len(texts), "zone"), describeOpen(open), j.Settings.Config().Mistakes().ForceHere())
	}
	return func() {
		for s, h := range closed {
			if s.QueryCount() > 0 && h.lasts(j.World.Load().Zones.Get(s.Apex())) {
				h.local = true
				undo := j.Settings.Workflows().Config.Apply("revert the configuration")
				j.warn(s.Apex(), "the configuration of "+cfg.ServerName(), h, undo)
			}
		}
	}, nil
}

// describeOpen returns a clause about the zones that a refused configuration would have made private.
func describeOpen(zones []string) string {
	slices.Sort(zones)
	switch len(zones) {
	case 0:
		return ""
	case 1:
		return "; " + zones[0] + " is still open to everyone"
	}
	return "; " + plain.List(zones, 3) + " are still open to everyone"
}

// repairWindow is how long after its opening a zone is closed again without a warning.
const repairWindow = 24 * time.Hour

// restoresPrivacy reports whether a new query-allow only follows the served version, or undoes a recent opening.
func (j *Judge) restoresPrivacy(s *world.Served, next *world.Access) bool {
	if s.Access.IsPublic() {
		return time.Since(j.Publisher.Audiences.Memory(s.Apex()).Opened) < repairWindow
	}
	return j.Settings.Zones().Zone(s.Apex()).Access.IsPublic() || next.Equal(publish.CarriedList(s.Zone))
}

// rollbackHarm returns how the list that a rollback restores turns the zone's clients away, or nil.
func (j *Judge) rollbackHarm(p *publish.Proposal) *harm {
	const text = "restores private records with their query-allow, which refuses the zone's clients"
	was := j.World.Load().Zones.Get(p.After.Zone.Apex()).Restriction()
	if p.Kind != publish.KindRollback || !shutsOut(was, publish.CarriedList(p.After.Zone)) {
		return nil
	}
	return &harm{id: text, text: text, summary: "closes the zone", good: p.Before.Zone.Serial(), lasts: staysShut(was)}
}

func staysShut(was *world.Access) func(*world.Served) bool {
	return func(s *world.Served) bool { return s != nil && shutsOut(was, s.Access) }
}

// closes returns how new settings turn a zone's clients away, or nil.
func (j *Judge) closes(s *world.Served, next *settings.Zones, files func() map[string]bool) *harm {
	const text = "sets a query-allow that refuses the zone's clients"
	apex := s.Apex()
	was := s.Access
	isCatalog := was != nil && was.Catalog
	if s.Zone == nil || isCatalog {
		return nil
	}
	now := j.Settings.Zones()
	secondaryRemoved := now.Secondary(apex) && now.Lists(string(apex)) && !next.Lists(string(apex))
	if secondaryRemoved && !files()[string(apex)] { // with a file, it stays as a local zone
		return &harm{id: removesZone, text: removesZone, lasts: func(s *world.Served) bool { return s == nil }}
	}
	if is := next.Zone(apex).Access; shutsOut(was, is) && !j.restoresPrivacy(s, is) {
		return &harm{id: text, text: text, lasts: staysShut(was)}
	}
	return nil
}

// shutsOut reports whether a public zone becomes private, or a private one loses all of its networks.
func shutsOut(was, is *world.Access) bool {
	if is.Covers(was) {
		return false
	}
	return !slices.ContainsFunc(is.Networks, func(n netip.Prefix) bool {
		return n.Bits() == 0 || (was != nil && slices.ContainsFunc(was.Networks, n.Overlaps))
	})
}
