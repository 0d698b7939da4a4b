package drill

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// tickText formats a drill's progress line.
func tickText(t *drill.Tick) string {
	var answers []string
	for _, a := range t.Answers {
		answers = append(answers, fmt.Sprintf("%s %d", cmp.Or(a.Site, "no site"), a.N))
	}
	state := fmt.Sprintf("%s elapsed, %s left: %d of %s failed over", term.FormatSeconds(t.Seconds),
		term.FormatSeconds(t.Left), t.Gone, humanize.Count(t.Names, "name"))
	if t.Over {
		state = fmt.Sprintf("outage ended %s ago: %d of %s recovered", term.FormatSeconds(t.Seconds), t.Back, humanize.Count(t.Names, "name"))
		if t.Back < t.Names {
			state += ", the others await enough successful probes"
		}
	}
	return fmt.Sprintf("%s; sampled answers: %s; %.0f queries per second", state, strings.Join(answers, ", "), t.PerSecond)
}

func millis(ms *float64) string {
	if ms == nil {
		return "-"
	}
	return fmt.Sprintf("%.0fms", *ms)
}

// shares formats each site's percentage of the answers.
func shares(list []drill.Answers) string {
	sum := uint64(0)
	for _, a := range list {
		sum += a.N
	}
	if sum == 0 {
		return "-"
	}
	var parts []string
	for _, a := range list {
		parts = append(parts, fmt.Sprintf("%s %.0f%%", cmp.Or(a.Site, "no site"), 100*float64(a.N)/float64(sum)))
	}
	return strings.Join(parts, " ")
}

// FormatState formats the drill line of geodns status.
func FormatState(s *control.DrillState, now time.Time) string {
	if s.Over {
		return "drill finished: waiting for the nodes at " + s.Site + " to recover"
	}
	return "drill in progress: simulating an outage of " + s.Site + " until " +
		term.FormatTime(time.UTC, s.Until, now) + term.FormatRemaining(s.Until, now) + "; run geodns drill stop to end it early"
}
