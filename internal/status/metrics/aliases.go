package metrics

import (
	"cmp"
	"time"

	"geodns/internal/control"
)

var (
	aliasTargetsDesc = desc("alias_targets", "ALIAS targets that this server looks up, by state: ok, waiting, failing, gone.", "state")
	aliasTroubleDesc = desc("alias_trouble_seconds",
		"How long an ALIAS target has been failing or gone; only the first 300 such targets.", "target", "state")
	aliasLookupsDesc = desc("alias_lookups_total", "Look-ups of ALIAS targets, by result: answered or failed.", "result")
	aliasZonesDesc   = desc("alias_problem_zones",
		"Zones with an alias whose local target is empty or unusable, or whose new addresses cannot be published.")
)

func aliasMetrics(s sink, a *control.Aliases) {
	a = cmp.Or(a, &control.Aliases{})
	states := counts{}
	for _, state := range control.AliasStates() {
		states[state] = 0
	}
	for i, t := range a.Targets {
		states[t.State]++
		if !t.Since.IsZero() && i < MaxZones {
			s.gauge(aliasTroubleDesc, time.Since(t.Since).Seconds(), t.Target, t.State)
		}
	}
	s.gauges(aliasTargetsDesc, states)
	s.counters(aliasLookupsDesc, counts{"answered": a.Answered, "failed": a.Failed})
	s.gauge(aliasZonesDesc, float64(a.Problems))
}
