// Package suite tells a test how much to do, and with which seed. make test runs every test briefly, with a fixed
// seed. The long parts add cases and rounds, and tests/harness/scheduler runs them within a budget.
//
// Invariant: a case that is left out is reported as skipped.
package suite

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// The environment variables that choose parts.
const (
	// EnvLong lists the long parts to run, such as "lab,slips".
	EnvLong = "GEODNS_TEST_LONG"
	// EnvList makes each case report itself with AttrPart, instead of running.
	EnvList = "GEODNS_TEST_LIST"
)

// The attributes by which a case reports itself.
const (
	AttrPart  = "part"
	AttrWaits = "waits"
	AttrBusy  = "busy"
)

// Part is a group of long tests.
type Part string

// The long parts. tests/README.md describes them.
const (
	Random   Part = "random"
	Lab      Part = "lab"
	Remedies Part = "remedies"
	Slips    Part = "slips"
	Outages  Part = "outages"
	Extra    Part = "extra"
	XDP      Part = "xdp"
	Timings  Part = "timings"
)

func all() []Part { return []Part{Random, Lab, Remedies, Slips, Outages, Extra, XDP, Timings} }

// parseParts refuses an unknown name, because the tests would pass without running.
func parseParts(list string) (parts []Part, err error) {
	for _, name := range strings.Fields(strings.ReplaceAll(list, ",", " ")) {
		if !slices.Contains(all(), Part(name)) {
			return nil, fmt.Errorf("%s has the unknown part %q; choose among %v", EnvLong, name, all())
		}
		parts = append(parts, Part(name))
	}
	return parts, nil
}

// Chosen reports whether the part runs.
func (p Part) Chosen() bool {
	parts, err := parseParts(os.Getenv(EnvLong))
	if err != nil {
		panic(err) // TestMain has no test to fail
	}
	return slices.Contains(parts, p)
}

// Only marks a test or subtest as a case of the part, and skips it unless the part runs. Call it before any set-up.
func (p Part) Only(t testing.TB) {
	t.Helper()
	p.Case(t, false)
}

// Case is like Only, but a quick case also runs in make test.
func (p Part) Case(t testing.TB, quick bool) {
	t.Helper()
	reportIfListing(t, p)
	if !quick && !p.Chosen() {
		t.Skipf("a long case; set %s=%s, or run make conformance PART=%[2]s", EnvLong, p)
	}
}

// Slow marks a test that takes over 0.3 s of CPU, or waits for seconds. make test runs it, but make test-quick does not.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("a slow test; run it without -short")
	}
}

// Measurement marks a test that only prints figures, and so is a case of no part. It returns the duration in EnvFor,
// and skips the test without one.
func Measurement(t testing.TB) time.Duration {
	t.Helper()
	reportIfListing(t, "none")
	length := Duration(t, 0)
	if length == 0 {
		t.Skipf("only a measurement; set its length in %s", EnvFor)
	}
	return length
}

func reportIfListing(t testing.TB, p Part) {
	t.Helper()
	if os.Getenv(EnvList) != "" {
		t.Attr(AttrPart, string(p))
		t.Skip("only listed")
	}
}

// Waits declares that a case waits for a long timer, so that it is started in time. Call it before Only or Case.
func Waits(t testing.TB, d time.Duration) {
	if d > 0 && os.Getenv(EnvList) != "" {
		t.Attr(AttrWaits, d.String())
	}
}

// Busy declares that a case keeps a CPU busy, unlike the others of its part. Call it before Only or Case.
func Busy(t testing.TB) {
	if os.Getenv(EnvList) != "" {
		t.Attr(AttrBusy, "true")
	}
}
