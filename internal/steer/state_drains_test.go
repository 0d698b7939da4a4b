package steer_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
)

// The cost of applying drains must not depend on their number, which the zone's author controls.
func TestManyDrains(t *testing.T) {
	b, _ := bound(t, counted)
	at := time.UnixMilli(1_800_000_000_000)
	var many, foreign health.Drains
	for i := range 1000 {
		d := health.Drain{Name: "203.0.113.1", From: at.Add(time.Duration(i+1) * time.Minute), Until: at.Add(time.Duration(i+1)*time.Minute + time.Second)}
		many = append(many, d)
		d.Zone = "another.example."
		foreign = append(foreign, d)
	}
	cost := func(list health.Drains) float64 {
		x := steer.IndexDrains(list, at)
		return testing.AllocsPerRun(10, func() { b.DrainedBy(x) })
	}
	if one, all := cost(many[:1]), cost(many); one != all {
		t.Errorf("%v allocations for 1,000 drains, %v for one", all, one)
	}
	if n := cost(foreign); n != 0 {
		t.Errorf("%v allocations for drains of another zone, want none", n)
	}
}

// The number of drains in a zone is limited. Failover decisions do not count towards the limit.
func TestMaxDrains(t *testing.T) {
	text := strings.Builder{}
	text.WriteString(top + counted)
	for i := range steer.MaxDrains + 2 {
		fmt.Fprintf(&text, "d%04d._state TXT \"v=state1; drain; from=2026-01-01T00:00:00Z\"\n", i)
	}
	text.WriteString("order._state TXT \"v=state1; active=lon\"\n")
	p, problems := problemsOf(t, text.String(), steer.Options{Lenient: true, Rankings: noWorld(t)})
	drains, sides := 0, 0
	for _, c := range p.Commands {
		if c.Drain {
			drains++
		}
		if c.Active != "" {
			sides++
		}
	}
	if len(p.Commands) != steer.MaxDrains+3 || drains != steer.MaxDrains || sides != 1 {
		t.Errorf("%d commands, %d drains and %d sides obeyed, want %d, %d and 1", len(p.Commands), drains, sides, steer.MaxDrains+3, steer.MaxDrains)
	}
	if len(problems) != 1 || !strings.Contains(problems[0], "more than 1000 drains") {
		t.Errorf("Compile reports %q, want one problem about more than 1000 drains", problems)
	}
}
