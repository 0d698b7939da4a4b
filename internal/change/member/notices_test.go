package member

import (
	"strings"
	"testing"

	"geodns/internal/base/plain"
	"geodns/internal/change/risk"
	"geodns/internal/steer/fleet"
)

func TestLongNoticeFits(t *testing.T) {
	p := risk.Notice{Problem: plain.Problem{Text: strings.Repeat("ä", 400), Remedy: "undo it"}}
	if got := string(fleet.Fit("0", &p, &p.Text)); len(got) >= fleet.MaxSharedSize || !strings.Contains(got, p.Remedy) {
		t.Errorf("a long notice became %s, want less than %d bytes with the remedy", got, fleet.MaxSharedSize)
	}
}
