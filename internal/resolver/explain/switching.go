package explain

import (
	"strings"

	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// Probed reports whether a rule depends on any probe.
func Probed(r *steer.Rule) (probed bool) {
	r.EachTarget(func(uint32) { probed = true })
	return probed
}

// SwitchCondition is like report.SwitchCondition, but does not promise to notice a failure without probes.
func SwitchCondition(r *steer.Rule, s *steer.FailoverState) string {
	text := report.SwitchCondition(r, s)
	if Probed(r) {
		return text
	}
	return "not probed; " + strings.Replace(text, "when "+s.Step+" fails", "when "+s.Step+" is drained", 1)
}
