package aliases

import (
	"cmp"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// Without an "alias" key, a dead node leaves the bare domains at BIND, NSD and Knot. Only the part timings enforces the limit.
func TestDeadNodeLeavesSecondaries(t *testing.T) {
	suite.Timings.Case(t, true)
	const limit = 3 * time.Second
	www := steered{roundRobin, subzone}
	e := newEstate(t, layout{members: 2, outside: []harness.Kind{harness.BIND, harness.NSD, harness.Knot}, bare: [2]steered{www, www}})
	e.launch()
	awaitRemoval := func(m *harness.Machine, names ...string) (err error) {
		for _, name := range names {
			err = cmp.Or(err, harness.Retry(patience, 10*time.Millisecond, func() error { return m.Expect(name, e.nyc+" "+e.spare) }))
		}
		return err
	}
	e.stopNodes(e.lon)
	if err := awaitRemoval(e.primary, www.String()); err != nil {
		t.Fatal(err)
	}
	verdict := time.Now()
	var clocks sync.WaitGroup
	for _, m := range e.outside {
		clocks.Go(func() {
			err := awaitRemoval(m, domains...)
			switch delay := time.Since(verdict); {
			case err != nil:
				t.Error(err)
			case delay > limit && suite.Timings.Chosen():
				t.Errorf("the dead node left %s %.2f s after the verdict, want at most %v", m, delay.Seconds(), limit)
			default:
				t.Logf("the dead node left %s %.2f s after the verdict", m, delay.Seconds())
			}
		})
	}
	clocks.Wait()
	e.startNodes(e.lon)
	e.settle(0)
}
