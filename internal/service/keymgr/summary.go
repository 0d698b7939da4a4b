package keymgr

import (
	"slices"
	"time"
	"weak"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/snapshot"
)

// summary is a result of Summary, and what it depends on.
type summary struct {
	sum      *control.SigningSummary
	warnings []problem.Problem
	zones    weak.Pointer[snapshot.Table]
	changes  uint64
	stale    time.Time
}

// Summary returns the totals for the server's status, or nil if no zone is signed, and the
// problems. They never affect readiness: signatures age equally on all name servers.
// With many zones, a problem that comes without a new version or key state may show a minute late.
func (k *KeyKeeper) Summary() (*control.SigningSummary, []problem.Problem) {
	const perZone, few = 10 * time.Millisecond, 100
	s := k.summary.Load()
	zones := k.Snapshot.Load().Zones
	changes := k.zones.changes.Load()
	if s == nil || s.zones.Value() != zones || s.changes != changes || !time.Now().Before(s.stale) {
		lag := min(time.Duration(zones.Len()-few)*perZone, time.Minute)
		s = &summary{zones: weak.Make(zones), changes: changes, stale: time.Now().Add(lag)}
		s.sum, s.warnings = k.summarise()
		k.summary.Store(s)
	}
	return s.sum, slices.Clone(s.warnings)
}

func (k *KeyKeeper) summarise() (sum *control.SigningSummary, warnings []problem.Problem) {
	for _, s := range k.Brief() {
		if sum == nil {
			sum = &control.SigningSummary{States: map[control.KeyPhase]int{}, Bogus: []string{}, Failing: []string{}}
		}
		sum.States[s.State]++
		sum.Expires = due.First(sum.Expires, s.Expires)
		if s.SignedBy != "" {
			sum.ByPrimary++
		}
		if s.Bogus && s.Overdue {
			sum.Bogus = append(sum.Bogus, s.Zone)
		} else if s.Bogus {
			sum.Misconfigured = append(sum.Misconfigured, s.Zone)
		}
		if s.KeyOnlyInMemory {
			sum.KeysOnlyInMemory = append(sum.KeysOnlyInMemory, s.Zone)
		}
		if !s.Bogus && (s.Overdue || s.State == control.KeysBlocked) {
			addFailing(sum, &s)
		}
		if s.State == control.KeysLeaving {
			warnings = append(warnings, k.warnOfDoubtedSetting(zonefile.Apex(s.Zone))...)
		}
		for _, text := range s.Problems {
			warnings = append(warnings, problem.Problem{Code: problem.DNSSEC, Zone: s.Zone, Text: warning(&s, text)})
		}
	}
	if sum != nil {
		sum.Bogus = append(sum.Bogus, sum.Misconfigured...)
		sum.Bogus = sum.Bogus[:min(len(sum.Bogus), humanize.MaxListed)]
	}
	return sum, warnings
}

// addFailing adds a zone whose signatures are not being renewed.
func addFailing(sum *control.SigningSummary, s *control.Signing) {
	if len(sum.Failing) < humanize.MaxListed {
		sum.Failing = append(sum.Failing, s.Zone)
	}
	if s.Expires.IsZero() {
		return
	}
	e := control.Expiry{Zone: s.Zone, At: s.Expires, Lifetime: s.Lifetime}
	if sum.MostUrgent.At.IsZero() || e.CriticalFrom().Before(sum.MostUrgent.CriticalFrom()) {
		sum.MostUrgent = e
	}
}
