package monitor

import (
	"cmp"
	"slices"
	"time"

	"geodns/internal/health"
)

// This file sums up the targets for the status. It only reads.

// Listed is a target as the status lists it.
type Listed struct {
	Target
	// Slot is the target's slot in the verdicts.
	Slot uint32
	// SentName is the name that steering has filled in as the default of host= and sni=, or "".
	SentName string
	// OtherNames counts the targets that this one stands for: they take turns with it, and fare alike.
	OtherNames int
}

// Listing returns up to limit targets, unhealthy ones first. With fold, one target stands for many names of a node.
func (m *Monitor) Listing(limit int, fold bool) (list []Listed, all Counts) {
	now := time.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	order, all := m.byUrgency(now)
	type group struct {
		probeGroup *probeGroup
		rank       int
		voted      health.State
		passes     bool
	}
	listedAt := map[group]int{}
	for _, t := range order {
		g := group{t.turn.probeGroup, t.rank(now), t.voted(), t.last.OK}
		if i, listed := listedAt[g]; listed {
			list[i].OtherNames++
			continue
		}
		if len(list) == limit {
			continue
		}
		if fold && g.probeGroup.isLarge() {
			listedAt[g] = len(list)
		}
		list = append(list, Listed{Target: t.snapshot(m.schedules, now), Slot: t.slot, SentName: t.sentName})
	}
	return list, all
}

// Redirected is a check whose probes of some node end at a redirect.
type Redirected struct {
	Check, Zone string
	// Follows is set if the check follows the redirects that stay on the node.
	Follows bool
	// Passes is set if those probes pass.
	Passes bool
}

// Redirects returns the checks whose last probe of a node ended at a redirect, sorted by zone and label.
func (m *Monitor) Redirects() (list []Redirected) {
	m.mu.Lock()
	defer m.mu.Unlock()
	seen := map[Redirected]bool{}
	for t := range m.targets.all {
		r := Redirected{Check: t.name, Zone: t.zone, Follows: t.check.Follows, Passes: t.last.OK}
		if t.last.Unfollowed && !seen[r] {
			seen[r] = true
			list = append(list, r)
		}
	}
	slices.SortFunc(list, func(a, b Redirected) int { return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Check, b.Check)) })
	return list
}
