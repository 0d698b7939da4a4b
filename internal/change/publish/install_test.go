package publish

import (
	"fmt"
	"testing"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/zone"
	"geodns/internal/zonestore"
)

// A secondary compiles nothing for a drain, because one drain can change thousands of zones.
func TestTransferredDrainKeepsRules(t *testing.T) {
	for _, origin := range []string{"plain.test.", "signed.test."} {
		primary, secondary := newHostingServer(t, alias.KeepAll), newServer(t)
		primary.load(origin, clusterZone("policy=nearest"))
		secondary.Install(primary.served(origin).Zone, nil, zonestore.FromTransfer, "AXFR", nil)
		transfer := func() (keptRules bool) {
			before, next := secondary.served(origin), primary.served(origin).Zone
			secondary.Install(next, []*zone.Changeset{zone.Diff(before.Zone, next)}, zonestore.FromTransfer, "IXFR", nil)
			return secondary.served(origin).Program().HasRule(before.Program().Rule(0))
		}
		for step, name := range []string{"lon", "192.0.2.1", "lon", "192.0.2.1"} {
			primary.toggleDrain(name)
			primary.publishState()
			if !transfer() {
				t.Errorf("step %d: the secondary compiled %s again, want the served rules", step, origin)
			}
			secondary.compareWithCompiled(origin, fmt.Sprint("step ", step))
		}
		primary.load(origin, clusterZone("policy=all"))
		if transfer() {
			t.Errorf("the secondary kept the rules of %s after an edit of the policy", origin)
		}
	}
}

// Another program may publish its key first, and sign in a later version.
func TestTransferredSignaturesEndSteering(t *testing.T) {
	const key = "@ DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
	const signature = "@ RRSIG SOA 15 2 300 20990101000000 20200101000000 3613 a.test. AAAA\n@ NSEC a.test. SOA NS RRSIG NSEC DNSKEY\n"
	s, text := newServer(t), clusterZone("policy=all")+key
	unsigned := zoneOf(t, "a.test.", text)
	s.Install(unsigned, nil, zonestore.FromTransfer, "AXFR", nil)
	signed, changes, err := Advance(unsigned, zone.Diff(unsigned, zoneOf(t, "a.test.", text+signature)))
	if err != nil {
		t.Fatal(err)
	}
	s.Install(signed, []*zone.Changeset{changes}, zonestore.FromTransfer, "IXFR", nil)
	if s.served("a.test.").Steering != nil {
		t.Error("a zone that another program has signed is still steered, want whole sets")
	}
}
