package member

import (
	"errors"
	"strings"
	"testing"
)

func TestLostPromotionNamesTheNextStep(t *testing.T) {
	failure := errors.New("failed")
	if got := adviseLoser(failure, "ns1", "ns2"); !strings.Contains(got.Error(), "failed; make changes on ns1, or run geodns promote here again") {
		t.Errorf("ns2 lost to ns1: got %q, want the next step", got)
	}
	for _, winner := range []string{"", "ns2"} {
		if got := adviseLoser(failure, winner, "ns2"); got.Error() != "failed" {
			t.Errorf("ns2 failed, and the primary is %q: got %q, want the error alone", winner, got)
		}
	}
}
