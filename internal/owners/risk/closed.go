package risk

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"

	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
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
	var texts []string
	for s := range j.World.Load().Zones.Each {
		if h := j.closes(s, next, files); h != nil {
			closed[s] = h
			texts = append(texts, wire.NameString(s.Apex())+": the new configuration "+h.text)
		}
	}
	// The configuration in force counts too, because the same mistake may have deleted the risky-changes setting.
	if texts != nil && (cfg.RefusesRisky() || j.Settings.Config().RefusesRisky()) {
		return nil, fmt.Errorf("%s (%s in all); correct it before the next restart, or accept it with %s",
			slices.Min(texts), plain.Count(len(texts), "zone"), j.Settings.Config().Mistakes().ForceHere())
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

// closes returns how new settings turn a zone's clients away, or nil.
func (j *Judge) closes(s *world.Served, next *settings.Zones, files func() map[string]bool) *harm {
	const text = "sets a query-allow that refuses the zone's clients"
	apex := s.Apex()
	was := s.Access
	isCatalog := was != nil && was.Catalog
	if s.Zone == nil || isCatalog {
		return nil
	}
	if shutsOut(was, next.Zone(apex).Access) {
		return &harm{id: text, text: text, lasts: func(s *world.Served) bool { return s != nil && shutsOut(was, s.Access) }}
	}
	now := j.Settings.Zones()
	secondaryRemoved := now.Secondary(apex) && now.Lists(string(apex)) && !next.Lists(string(apex))
	if secondaryRemoved && !files()[string(apex)] { // with a file, it stays as a local zone
		return &harm{id: removesZone, text: removesZone, lasts: func(s *world.Served) bool { return s == nil }}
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
