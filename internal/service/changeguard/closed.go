package changeguard

import (
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
)

// A zone gets a warning when it closes if it has had queries, or is exempt from the gate. A refusal does not depend on
// queries, because all servers must come to the same decision, also after a restart.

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

// Closing is a zone whose clients a new configuration turns away.
type Closing struct {
	Zone wire.Domain
	Text string
	// Held is true if the configuration waits for a confirmation because of this zone.
	Held bool
	// BecomesPrivate is true for a public zone that gets a query-allow.
	BecomesPrivate bool

	// exempt is true if the zone was private before, so that closing it may end a leak.
	exempt bool
	served *snapshot.Served
	harm   *harm
}

// FindClosings returns those of the zones that cfg would close or remove.
func (j *Judge) FindClosings(cfg *config.Config, zones []*snapshot.Served) (list []Closing, err error) {
	next, err := settings.NewZones(cfg, cfg.Secondaries())
	if err != nil {
		return nil, err
	}
	// The directory is read, because a zone's file often arrives with the configuration, and followers load no files.
	files := sync.OnceValue(zonedir.NewFinder(j.Settings.Start.Zones, zonedir.Layout{Names: cfg.FileNames(), Detect: cfg.DetectZones}).Zones)
	// The configuration in force counts too, because the same mistake may have deleted the risky-changes setting.
	refuses := cfg.RefusesRisky() || j.Settings.Config().RefusesRisky()
	for _, s := range zones {
		h := j.closes(s, next, files)
		if h == nil {
			continue
		}
		c := Closing{Zone: s.Domain(), Text: "the new configuration " + h.text, served: s, harm: h}
		c.BecomesPrivate = h.id != removesZone && s.Access.IsPublic()
		c.exempt = c.BecomesPrivate && !j.Publisher.QueryACLs.Memory(s.Domain()).Opened.IsZero()
		c.Held = refuses && !c.exempt
		list = append(list, c)
	}
	return list, nil
}

// judgeConfig returns the closings of cfg among the zones that are answered. held describes those that need a
// confirmation, or is "". open lists those of them that are public.
func (j *Judge) judgeConfig(cfg *config.Config) (closings []Closing, held string, open []string, err error) {
	answering := slices.DeleteFunc(slices.Collect(j.Snapshot.Load().Zones.Each), func(s *snapshot.Served) bool { return s.Zone == nil })
	closings, err = j.FindClosings(cfg, answering)
	var texts []string
	for _, c := range closings {
		if c.Held {
			texts = append(texts, c.Zone.String()+": "+c.Text)
		}
		if c.Held && c.BecomesPrivate {
			open = append(open, c.Zone.String())
		}
	}
	if texts != nil {
		held = fmt.Sprintf("%s (%s in all)", slices.Min(texts), humanize.Count(len(texts), "zone"))
	}
	return closings, held, open, err
}

// HoldsConfig reports whether a reload of cfg needs a confirmation.
func (j *Judge) HoldsConfig(cfg *config.Config) bool {
	_, held, _, _ := j.judgeConfig(cfg) // an invalid configuration is refused, and not held
	return held != ""
}

// DescribeForcedConfig returns a warning if cfg needs a confirmation, for an upgrade that applies it without one.
func (j *Judge) DescribeForcedConfig(cfg *config.Config) []string {
	_, held, _, _ := j.judgeConfig(cfg) // the new process reports an invalid configuration
	if held == "" {
		return nil
	}
	return []string{"the upgrade has applied the held configuration: " + held + "; if that is a mistake, " + j.describeConfigRevert()}
}

// ReviewConfig is like Review for a configuration that is about to be reloaded.
func (j *Judge) ReviewConfig(cfg *config.Config) (reloaded func(), err error) {
	closings, held, open, err := j.judgeConfig(cfg)
	if err != nil {
		return nil, err
	}
	if held != "" {
		return nil, problem.HeldConfigError{Reason: held + describeOpen(open), Accept: j.Settings.Config().Mistakes().ForceHere()}
	}
	return func() {
		for _, c := range closings {
			s, h := c.served, c.harm
			needsWarning := s.QueryCount() > 0 || c.exempt
			if needsWarning && h.lasts(j.Snapshot.Load().Zones.Get(s.Apex())) {
				h.local = true
				j.warn(s.Domain(), "the configuration of "+cfg.ServerName(), h, j.describeConfigRevert())
			}
		}
	}, nil
}

func (j *Judge) describeConfigRevert() string {
	return j.Settings.Workflows().Config.Apply("revert the configuration")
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
	return "; " + humanize.List(zones, 3) + " are still open to everyone"
}

// repairWindow is how long after its opening a zone is closed again without a warning.
const repairWindow = 24 * time.Hour

func (j *Judge) wasJustOpened(apex wire.Domain) bool {
	return time.Since(j.Publisher.QueryACLs.Memory(apex).Opened) < repairWindow
}

// restoresPrivacy reports whether a new query-allow only follows the served version, or undoes a recent opening.
func (j *Judge) restoresPrivacy(s *snapshot.Served, next *snapshot.Access) bool {
	if s.Access.IsPublic() {
		return j.wasJustOpened(s.Domain())
	}
	return j.Settings.Zones().Zone(s.Domain()).Access.IsPublic() || next.Equal(publish.CarriedList(s.Zone))
}

// rollbackHarm returns how the list that a rollback restores turns the zone's clients away, or nil.
func (j *Judge) rollbackHarm(p *publish.Proposal) *harm {
	const text = "restores private records with their query-allow, which refuses the zone's clients"
	was := j.Snapshot.Load().Zones.Get(p.After.Zone.Apex()).Restriction()
	if p.Kind != publish.KindRollback || !shutsOut(was, publish.CarriedList(p.After.Zone)) {
		return nil
	}
	return &harm{id: text, text: text, summary: "closes the zone", good: p.Before.Zone.Serial(), lasts: staysShut(was)}
}

func staysShut(was *snapshot.Access) func(*snapshot.Served) bool {
	return func(s *snapshot.Served) bool { return s != nil && shutsOut(was, s.Access) }
}

// closes returns how new settings turn a zone's clients away, or nil.
func (j *Judge) closes(s *snapshot.Served, next *settings.Zones, files func() map[wire.Domain]bool) *harm {
	const text = "sets a query-allow that refuses the zone's clients"
	apex := s.Domain()
	was := s.Access
	if was != nil && was.Catalog {
		return nil
	}
	now := j.Settings.Zones()
	secondaryRemoved := now.Secondary(apex) && now.Lists(apex) && !next.Lists(apex)
	if secondaryRemoved && !files()[apex] { // with a file, it stays as a local zone
		return &harm{id: removesZone, text: removesZone, lasts: func(s *snapshot.Served) bool { return s == nil }}
	}
	if is := next.Zone(apex).Access; shutsOut(was, is) && !j.restoresPrivacy(s, is) {
		return &harm{id: text, text: text, lasts: staysShut(was)}
	}
	return nil
}

// shutsOut reports whether a public zone becomes private, or a private one loses all of its networks.
func shutsOut(was, is *snapshot.Access) bool {
	if is.Covers(was) {
		return false
	}
	return !slices.ContainsFunc(is.Networks, func(n netip.Prefix) bool {
		return n.Bits() == 0 || (was != nil && slices.ContainsFunc(was.Networks, n.Overlaps))
	})
}
