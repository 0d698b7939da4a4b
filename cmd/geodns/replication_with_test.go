package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// Regression: a primary could discover hidden node names in its secondary's other zones by guessing
// them in a failover (with=). It may now refer only to zones from the same primary and to shared
// zones.
func TestPrimaryGuessesForeignNodes(t *testing.T) {
	const node = "secret._node TXT \"v=node2; addr=10.20.30.40\"\n"
	primary := startSiteWith(t, "control: run/control.sock\nhttp: \"\"\ntransfer: {allow: [127.0.0.1]}\n",
		[2]string{"zones/victim.example.zone", pairText(1, node)}, [2]string{"zones/infra.example.zone", pairText(1, node)},
		[2]string{"zones/tenant.example.zone", pairText(10, `own A 10.20.30.40
own._steer TXT "v=steer2; policy=failover; order=secret; with=infra.example; check=none"
guess A 10.20.30.40
guess._steer TXT "v=steer2; policy=failover; order=secret; with=victim.example; check=none"
`)})
	s := newSite(t)
	s.write("zones/victim.example.zone", pairText(1, node))
	config := fmt.Sprintf("listen: [%q]\nstore: geodns.db\ncontrol: run/control.sock\nhttp: \"\"\nsecondary:\n  - {zone: infra.example, primaries: [%[2]q]}\n  - {zone: tenant.example, primaries: [%[2]q]}\n",
		harness.FreePort(t), primary.addr())
	s.write("geodns.yaml", config)
	s.begin()
	s.awaitSerial("infra.example", 1)
	s.awaitSerial("tenant.example", 10)
	want := func(name string, rcode int) {
		t.Helper()
		if r := s.ask(name+".tenant.example.", dns.TypeA); r.Rcode != rcode {
			t.Errorf("%s: %v, want %s", name, r, dns.RcodeToString[rcode])
		}
	}
	want("own", dns.RcodeSuccess)
	want("guess", dns.RcodeServerFailure)
	if why := strings.Join(s.status().Reasons, "\n"); !strings.Contains(why, "zone tenant.example. may not use zone victim.example.") {
		t.Errorf("status says %q, want that tenant.example. may not use victim.example.", why)
	}
	s.write("geodns.yaml", config+"zone: {victim.example: {shared: true}}\n")
	s.must("reload")
	want("own", dns.RcodeSuccess)
	want("guess", dns.RcodeSuccess)
}
