// Package privatezones tests that a private zone stays private, in whatever order commits reach real servers.
//
// An outsider asks all the time, and two insiders after each act. None may get a record that no commit has allowed it.
// Once all servers have pulled, and refused changes are confirmed, each server must follow the last commit.
//
// A failure prints its history for GEODNS_TEST_ACTS.
package privatezones

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	_ = flag.Set("test.parallel", "3") // the fleets mostly wait
	os.Exit(harness.Main(m, &target))
}

func forEachSize(t *testing.T, test func(t *testing.T, size int)) {
	for size := 1; size <= 3; size++ {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			test(t, size)
		})
	}
}

func TestRandomCommits(t *testing.T) {
	forEachSize(t, func(t *testing.T, size int) {
		r := suite.Rand(t, uint64(size))
		f := newFleet(t, size)
		f.start()
		if history := os.Getenv(envActs); history != "" {
			f.play(history)
			return
		}
		for _, zone := range zones {
			f.play(pick(r, "add ", "add ", "add-public ") + zone)
		}
		f.play("settle")
		for range suite.Count(t, 20, 100) {
			f.play(f.drawAct(r))
		}
		f.play("settle")
	})
}

// Random histories are short in make test, so these orders do not depend on the seed.
func TestDangerousOrders(t *testing.T) {
	for name, history := range map[string]string{
		"add-and-remove": "add plain; pull primary; settle-unforced; remove plain; pull second; pull primary; restart primary",
		"refused-file":   "add signed; settle; strip-and-open signed; pull second; pull primary; crash primary",
		"broken-file":    "add plain; settle; break plain; pull primary; reload-by-restart primary",
		"refused-list":   "add-public plain; settle; close plain; pull primary; confirm-zone plain; restart primary",
		"stale-takeover": "add-public dynamic; settle; offline second; offline third; close dynamic; pull primary; confirm primary; " +
			"takeover; pull primary; restart primary",
		"closing-on-successor": "add plain; add-public signed; settle; edit plain; pull primary; takeover; edit plain; close signed",
		"removal-on-successor": "add plain; add-public signed; add-public dynamic; settle; remove plain; reload-by-restart second; " +
			"takeover; close signed",
		"loss-on-successor": "add signed; settle; strip-and-open signed; pull second; pull third; takeover",
		"revert":            "add dynamic; update; open dynamic; settle; restart second; revert; edit dynamic; settle-unforced",
		"widen":             "add signed; narrow signed; settle-unforced; takeover; widen signed; settle-unforced; open signed; settle",
	} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, name == "add-and-remove")
			forEachSize(t, func(t *testing.T, size int) {
				f := newFleet(t, size)
				f.start()
				f.play(history + "; settle")
			})
		})
	}
}

// Regression: a list that needed more than one record was not carried, so the zone was public until the secondary had pulled.
func TestLongLists(t *testing.T) {
	suite.Extra.Only(t)
	for _, length := range []int{3000, 7000} {
		t.Run(fmt.Sprint(length), func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, 2)
			f.listLength = length
			f.start()
			f.play("add signed; add dynamic; pull primary; settle-unforced")
			f.play("update; narrow dynamic; pull second; settle-unforced; widen dynamic; settle-unforced; open dynamic; settle")
			f.play("remove signed; pull second; pull primary; restart primary; restart second; settle")
		})
	}
}

func TestPrivateZonesBesidePreviousRelease(t *testing.T) {
	previous := suite.Previous(t)
	suite.Extra.Case(t, previous != "") // TestRandomCommits stays
	for older, name := range []string{"old-primary", "old-secondary"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFleet(t, 2)
			f.Members[older].Binary = cmp.Or(previous, target.Binary)
			f.start()
			f.play("add plain; add signed; add dynamic; pull second; update; narrow dynamic; narrow signed; pull second; settle")
			f.play("switchover second; settle; edit plain; update; widen signed; edit signed; settle")
			f.play("open plain; settle")
			f.play("switchover second; restart second; open signed; settle")
			f.play("open dynamic; pull second; pull primary")
			f.Members[older].Binary = target.Binary
			f.Members[older].Restart()
			f.play("settle")
		})
	}
}
