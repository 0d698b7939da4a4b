package prepublish

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/moves"
)

// One commit removes a secondary entry and adds the zone's file, which the server has not read yet.
func TestSecondaryMovesToFile(t *testing.T) {
	z := serveZone(t, "", "", true).Publisher.Serving(wire.Domain(apex))
	for file, detect := range map[string]bool{"example.zone": false, "db.main": true} {
		cfg := config.Default()
		cfg.Zones = t.TempDir()
		cfg.RiskyChanges = riskychange.Refuse
		cfg.DetectZones = detect
		next := *cfg
		cfg.Secondary = []config.Secondary{{Zone: "example.", Primaries: []config.Primary{{Addr: netip.MustParseAddrPort("127.0.0.1:1")}}}}
		r := serve(t, cfg)
		r.Publisher.Publish([]publish.Change{{Apex: z.Domain(), Zone: z}})
		if _, err := r.judge.ReviewConfig(&next); err == nil {
			t.Errorf("removing the entry without %s was accepted, want a refusal", file)
		}
		must(t, os.WriteFile(filepath.Join(cfg.Zones, file), []byte("example. 60 SOA ns h 2 3600 600 604800 60\n"), 0o600))
		if _, err := r.judge.ReviewConfig(&next); err != nil {
			t.Errorf("replacing the entry with %s: got %v, want no refusal", file, err)
		}
	}
}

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
