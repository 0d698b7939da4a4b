//go:build linux

package main

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
)

// tally counts the tests of one part.
type tally struct {
	passed, failed, skipped int
	// leftOut counts the tests that did not fit, or were cut off in their first round.
	leftOut int
	rounds  int
	spent   time.Duration
}

// summarise returns a table of the parts, and the tests that need attention. The run has passed if no
// test has failed, and each part has passed some.
func summarise(queues []*queue) (text string, ok bool) {
	var table, notes strings.Builder
	columns := tabwriter.NewWriter(&table, 0, 0, 2, ' ', 0)
	fmt.Fprintln(columns, "part\ttests\tpassed\tfailed\tskipped\tleft out\trounds\ttheir time")
	ok = true
	for _, q := range queues {
		var n tally
		for _, t := range q.tests {
			n.add(t)
			notes.WriteString(noteOn(t))
		}
		fmt.Fprintf(columns, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%v\n",
			q.part.name, len(q.tests), n.passed, n.failed, n.skipped, n.leftOut, n.rounds, n.spent.Round(time.Second))
		switch {
		case q.broken != nil:
			fmt.Fprintf(&notes, "FAIL the part %s could not start: %v\n", q.part.name, q.broken)
		case n.passed+n.failed+q.omitted == 0:
			fmt.Fprintf(&notes, "FAIL no test of the part %s has finished; give a larger BUDGET, or choose fewer parts\n", q.part.name)
		}
		ok = ok && n.failed == 0 && n.passed+q.omitted > 0
	}
	_ = columns.Flush()
	return table.String() + notes.String(), ok
}

// describeProgress says how many fixed cases of the parts have passed since the record began, and how many remain.
func describeProgress(queues []*queue, r *record) (text string, remaining int) {
	all := 0
	var byPart []string
	for _, q := range queues {
		switch {
		case q.part.kind == rounds:
		case q.broken != nil:
			byPart = append(byPart, q.part.name+" unknown")
		default:
			left := len(q.remaining(r))
			byPart = append(byPart, fmt.Sprint(q.part.name, " ", left))
			remaining += left
			all += len(q.tests) + q.omitted
		}
	}
	if len(byPart) == 0 {
		return "", 0
	}
	text = fmt.Sprintf("%d of %d fixed cases have passed, and %d remain (%s)\n", all-remaining, all, remaining, strings.Join(byPart, ", "))
	if began := r.first; !began.Ended.IsZero() {
		text += fmt.Sprintf("the record began on %s UTC, at commit %s; to begin anew, delete %s\n",
			began.Ended.Format(time.DateTime), began.Commit, r.path)
	}
	return text, remaining
}

func (n *tally) add(t *test) {
	n.rounds += t.rounds
	n.spent += t.spent
	switch {
	case t.last != nil && t.last.outcome == failed:
		n.failed++
	case t.rounds > 0:
		n.passed++
	case t.last != nil && t.last.outcome == skipped:
		n.skipped++
	default:
		n.leftOut++
	}
}

// noteOn returns a line for a test whose last round did not pass. One that was cut off may have hung.
func noteOn(t *test) string {
	if t.last == nil {
		return ""
	}
	switch t.last.outcome {
	case failed:
		return fmt.Sprintf("FAIL %s\n", t.last.command())
	case cutOff:
		return fmt.Sprintf("cut off after %v: %s\n", t.last.took.Round(time.Second), t.last.command())
	case skipped:
		return fmt.Sprintf("skipped: %s\n", t.last.command())
	}
	return ""
}
