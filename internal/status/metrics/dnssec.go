package metrics

import (
	"slices"
	"time"

	"geodns/internal/control"
)

var (
	signedDesc   = desc("dnssec_zones", "Zones that are signed or have keys, by the state in geodns dnssec status.", "state")
	troubledDesc = desc("dnssec_problem_zones",
		"Zones with a DNSSEC problem, by kind: bogus (resolvers reject it), overdue (signatures were not renewed), other.", "kind")
	validityDesc = desc("dnssec_signatures_expire_seconds",
		"Time until a zone's first signature expires; negative once expired; only the zone that expires first if there are too many.",
		"zone")
	tablesDesc = desc("dnssec_tables_missing_total", "Steered answers that had no valid signature, and were sent unsteered or failed.")
)

func signing(s sink, zones []control.Signing) {
	states, problems := counts{}, counts{"bogus": 0, "overdue": 0, "other": 0}
	for _, p := range control.KeyPhases() {
		states[string(p)] = 0
	}
	var signed []*control.Signing
	for i := range zones {
		z := &zones[i]
		states[string(z.State)]++
		switch {
		case z.Bogus:
			problems["bogus"]++
		case z.Overdue:
			problems["overdue"]++
		case len(z.Problems) > 0:
			problems["other"]++
		}
		if !z.Expires.IsZero() {
			signed = append(signed, z)
		}
	}
	if len(signed) > MaxZones {
		signed = []*control.Signing{slices.MinFunc(signed, func(a, b *control.Signing) int { return a.Expires.Compare(b.Expires) })}
	}
	for _, z := range signed {
		s.gauge(validityDesc, time.Until(z.Expires).Seconds(), z.Zone)
	}
	s.gauges(signedDesc, states)
	s.gauges(troubledDesc, problems)
}
