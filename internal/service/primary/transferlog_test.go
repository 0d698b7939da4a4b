package primary

import (
	"net/netip"
	"testing"

	"geodns/internal/transfer/divergence"
)

// Regression: a secondary that was listed with two addresses seemed to have a foreign copy at the second one.
func TestVersionSentToAnotherAddress(t *testing.T) {
	pr, apex := (&surroundings{}).startPrimary(t)
	pr.Members = nil
	pr.transferLogs.edit(apex, func(x *divergence.TransferLog) {
		x.Beginning = divergence.Beginning{Start: divergence.Stored, Base: 9, HasBase: true}
	})
	for _, peer := range []netip.AddrPort{memberAddr, outsideAddr} {
		pr.failedLooks.add(lookKey{peer, memberAddr.Addr()}) // both are silent
	}
	pr.BeforeTransfer(pr.Publisher.Serving(apex), memberAddr.Addr(), "", nil)
	pr.judgeSighting(apex, divergence.Sighting{Peer: outsideAddr, Serial: 10})
	if got := pr.divergedProblems(); len(got) > 0 {
		t.Errorf("got the problems %v, want none", got)
	}
}
