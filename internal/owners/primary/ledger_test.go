package primary

import (
	"net/netip"
	"testing"
)

// Regression: a secondary that was listed with two addresses seemed to have a foreign copy at the second one.
func TestVersionSentToAnotherAddress(t *testing.T) {
	pr, apex := (&surroundings{}).startPrimary(t)
	pr.Members = nil
	pr.ledger.edit(apex, func(x *zoneLedger) { x.beginning = beginning{known: true, base: optionalSerial{9, true}} })
	for _, peer := range []netip.AddrPort{memberAddr, outsideAddr} {
		pr.failedLooks.add(lookKey{peer, memberAddr.Addr()}) // both are silent
	}
	pr.BeforeTransfer(pr.Publisher.Serving(apex), memberAddr.Addr(), "", nil)
	pr.judgeSighting(apex, sighting{peer: outsideAddr, serial: 10})
	if got := pr.divergedProblems(); len(got) > 0 {
		t.Errorf("got the problems %v, want none", got)
	}
}

// A secondary that runs geodns shows a digest. After a rebuild, a matching one may only mean that its copy was just replaced.
func TestDigestAfterRebuild(t *testing.T) {
	for from, want := range map[stranger]origin{{}: explained, {wasAway: true}: doubtful} {
		x := zoneLedger{beginning: beginning{known: true, newZone: true}}
		if got := x.recordSerial(sighting{serial: 5, sameRecords: true}, 5, from).origin; got != want {
			t.Errorf("from %+v: got origin %d, want %d", from, got, want)
		}
	}
}
