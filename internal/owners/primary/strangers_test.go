package primary

import (
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/transfer/fetch"
)

func TestRefusalMayHideCopy(t *testing.T) {
	returned := stranger{wasAway: true, met: time.Now()}
	for name, c := range map[string]struct {
		from  stranger
		zone  beginning
		rcode wire.Rcode
		want  bool
	}{
		"an expired copy":         {returned, beginning{}, wire.RcodeServFail, true},
		"an unknown zone":         {returned, beginning{}, wire.RcodeRefused, false},
		"a zone added since then": {returned, beginning{added: returned.met.Add(time.Hour)}, wire.RcodeServFail, false},
		"it was never away":       {stranger{}, beginning{}, wire.RcodeServFail, false},
	} {
		if got := c.from.mayHideCopy(c.zone, &fetch.Error{Cause: fetch.Denied, Rcode: c.rcode}); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
