package keys

import (
	"strings"
	"testing"
	"time"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

func TestSigningLine(t *testing.T) {
	type states = map[control.KeyPhase]int
	now := time.Now()
	for want, sum := range map[string]control.SigningSummary{
		"2 zones in state secure; signatures valid for 1h0m": {States: states{control.KeysSecure: 2}, Expires: now.Add(time.Hour)},
		"1 zone signed by the primary":                       {States: states{control.KeysElsewhere: 1}, ByPrimary: 1},
		"1 zone in state secure, 1 zone in state awaiting-ds; geodns dnssec status shows the next step": {
			States: states{control.KeysSecure: 1, control.KeysAwaitingDS: 1},
		},
	} {
		var out strings.Builder
		PrintSigningTotals(term.NewPrinter(&out), &sum, now)
		if got := strings.Join(strings.Fields(out.String()), " "); got != "DNSSEC "+want {
			t.Errorf("the line is %q, want %q", got, "DNSSEC "+want)
		}
	}
}
