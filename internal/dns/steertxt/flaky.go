package steertxt

import (
	"fmt"
	"strconv"
	"strings"
)

// Flaky is the value of flaky=: what happens to a node that fails many of its probes. With the zero value it is
// only reported.
type Flaky struct {
	// Out is set if the node is also left out.
	Out bool
	// Own holds the check's own thresholds, or is zero for the standard ones.
	Own FlakyThresholds
}

// FlakyThresholds has the fields of health.FlakyRule.
type FlakyThresholds struct{ Failures, Reset, Recover int }

// Thresholds returns the thresholds in force. The standard ones find a node that fails 40 % of its probes within
// 30 probes, nine times in ten, and take one that fails 3 % for flaky about once in a million probes.
func (f Flaky) Thresholds() FlakyThresholds {
	if f.Own != (FlakyThresholds{}) {
		return f.Own
	}
	return FlakyThresholds{Failures: 8, Reset: 9, Recover: 30}
}

func (p *parser) flaky(t *Tag) Flaky {
	switch strings.ToLower(t.Value) {
	case "report":
		return Flaky{}
	case "out":
		return Flaky{Out: true}
	}
	var numbers []int
	for part := range strings.SplitSeq(t.Value, "/") {
		n, err := strconv.ParseUint(trim(part), 10, 16)
		if err != nil || n < 1 || n > maxTurns {
			numbers = nil
			break
		}
		numbers = append(numbers, int(n))
	}
	if len(numbers) != 3 || numbers[0] < 2 {
		p.bad(t, "flaky="+quote(t.Value)+" is not a valid value",
			fmt.Sprintf("use out, report, or three numbers up to %d as in 8/9/30, of which the first is at least 2", maxTurns))
		return Flaky{}
	}
	return Flaky{Out: true, Own: FlakyThresholds{Failures: numbers[0], Reset: numbers[1], Recover: numbers[2]}}
}

// String returns the value for flaky=.
func (f Flaky) String() string {
	switch {
	case f.Own != FlakyThresholds{}:
		return fmt.Sprintf("%d/%d/%d", f.Own.Failures, f.Own.Reset, f.Own.Recover)
	case f.Out:
		return "out"
	}
	return "report"
}
