package member

import (
	"strings"
	"testing"

	"geodns/internal/base/plain"
	"geodns/internal/change/risk"
)

func TestLongNoticeFits(t *testing.T) {
	p := plain.Problem{Text: strings.Repeat("ä", 400), Remedy: "undo it"}
	if got := string(encodeNotice(risk.Notice{Problem: p}, 500)); len(got) > 500 || !strings.Contains(got, p.Remedy) {
		t.Errorf("a long notice became %s, want at most 500 bytes with the remedy", got)
	}
}
