package zonestore

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"math"
	"net/netip"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// The verdicts that FitVerdicts keeps can be stored, and those it drops have the longest checks.
func TestFitVerdicts(t *testing.T) {
	suite.Slow(t)
	s, err := Open(filepath.Join(t.TempDir(), "geodns.db"), slog.New(slog.DiscardHandler))
	must(t, err)
	defer s.Close()
	addr, late := netip.MustParseAddr("2001:db8::1"), time.UnixMicro(math.MaxInt64/2)
	verdicts := func(n int, check func(i int) string) (all []Verdict) {
		for i := range n {
			all = append(all, Verdict{Addr: addr, Check: check(i), Since: late, Seen: late, LastTransition: late, Fails: math.MaxInt, Successes: math.MaxInt})
		}
		return all
	}
	long := strings.Repeat("x", 1<<20)
	for _, tt := range []struct {
		name string
		all  []Verdict
		left int
	}{
		{"none", nil, 0},
		{"one long check of many nodes", verdicts(100, func(int) string { return long }), 0},
		{"many long checks", verdicts(40, func(i int) string { return fmt.Sprint(long, 10+i) }), 9},
		{"too many verdicts", verdicts(maxVerdicts+5, func(i int) string { return strings.Repeat("x", i%2) }), 5},
	} {
		fit, left := FitVerdicts(tt.all)
		if len(left) != tt.left || len(fit)+len(left) != len(tt.all) {
			t.Errorf("%s: %d fit and %d are left out, want %d left out", tt.name, len(fit), len(left), tt.left)
		}
		if len(left) > 0 && len(left[0].Check) < len(fit[len(fit)-1].Check) {
			t.Errorf("%s: a shorter check is left out", tt.name)
		}
		if err := s.SetVerdicts(fit, []byte("memory")); err != nil {
			t.Errorf("%s: SetVerdicts refused what FitVerdicts chose: %v", tt.name, err)
		}
	}
	one, err := encodeVerdicts(verdicts(1, func(int) string { return "" }))
	must(t, err)
	if most := maxVerdictSize + binary.MaxVarintLen32; len(one) > most {
		t.Errorf("a verdict takes %d octets, more than %d", len(one), most)
	}
}
