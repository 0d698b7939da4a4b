package check

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"geodns/tests/harness/suite"
)

func repeatf(n int, line func(i int) string) string {
	var text strings.Builder
	for i := range n {
		text.WriteString(line(i))
	}
	return text.String()
}

func nthAddress(i int) string { return fmt.Sprintf("198.18.%d.%d", i/250, i%250+1) }

func manyAddresses(owner string, n int) string {
	return repeatf(n, func(i int) string { return owner + " A " + nthAddress(i) + "\n" })
}

// allocatedFor returns the bytes that the check of some records allocates. They grow with its work, and unlike
// its time, do not depend on the machine's load.
func allocatedFor(t *testing.T, records string) uint64 {
	path := write(t, "example.zone", adviceTop+records)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	Files([]string{path}, Options{})
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc
}

// Regression: each of these took quadratic time.
func TestWorkGrowsLinearly(t *testing.T) {
	suite.Slow(t)
	for name, records := range map[string]func(n int) string{
		"a chain of aliases": func(n int) string {
			return "a0 A 192.0.2.9\n" + repeatf(n, func(i int) string { return fmt.Sprintf("a%d ALIAS a%d\n", i+1, i) })
		},
		"hidden senders": func(n int) string {
			return manyAddresses("mail", n) + "mail._steer TXT \"v=steer2; check=none; answers=2\"\n@ MX 10 mail\n@ TXT \"v=spf1 mx -all\"\n"
		},
		"mx terms": func(n int) string {
			return manyAddresses("mail", n) + "mail._steer TXT \"v=steer2; check=none; answers=2\"\n@ MX 10 mail\n" +
				"@ TXT \"v=spf1\"" + strings.Repeat(` " mx"`, n) + "\n"
		},
	} {
		if small, large := allocatedFor(t, records(100)), allocatedFor(t, records(400)); large > 6*small {
			t.Errorf("%s: got %d and %d bytes, want at most 6 times as many for 4 times the records", name, small, large)
		}
	}
}

// Regression: each ALIAS copied and sorted all addresses of its target, although it keeps only a few.
func TestAliasesShareLargeTarget(t *testing.T) {
	suite.Slow(t)
	names := repeatf(300, func(i int) string { return fmt.Sprintf("a%d ALIAS big\n", i) })
	if small, large := allocatedFor(t, manyAddresses("big", 100)+names), allocatedFor(t, manyAddresses("big", 1000)+names); large > small*3/2 {
		t.Errorf("got %d bytes for 100 addresses and %d for 1,000, want nearly the same", small, large)
	}
}
