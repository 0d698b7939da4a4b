package prepublish

import (
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/moves"
)

// The unsigned file replaces a version that another server has signed.
func TestForeignSignaturesAreNoLoss(t *testing.T) {
	r := serveZone(t, hosts(1, 20), "", true)
	plain := r.Publisher.Serving(wire.Domain(apex))
	const rest = " 13 2 60 20300101000000 20200101000000 1 example. AAAA\n"
	var proofs strings.Builder
	for _, rr := range r.records(hosts(1, 20)) {
		name := wire.NameString(rr.Owner)
		proofs.WriteString(name + " NSEC ns A RRSIG NSEC\n" + name + " RRSIG A" + rest + name + " RRSIG NSEC" + rest)
	}
	signed, err := plain.Apply(&zone.Changeset{Add: r.records(proofs.String())})
	must(t, err)
	p := &publish.Proposal{Kind: publish.KindFile, Before: r.Publisher.Candidate(signed), After: r.Publisher.Candidate(plain), By: []string{"example.zone"}}
	p.Former = func() *moves.Version { return moves.NewVersion(r.Snapshot.Load().Zones, r.Conditions.RuleStates) }
	if _, err := r.judge.Review(p); err != nil {
		t.Errorf("dropping only signatures: got %v, want no refusal", err)
	}
}
