package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// ask sends a query over UDP.
func (s *site) ask(name string, typ uint16) *dns.Msg {
	s.t.Helper()
	c := dns.Client{Timeout: harness.Patience}
	r, _, err := c.Exchange(new(dns.Msg).SetQuestion(name, typ), s.addr())
	if err != nil {
		s.t.Fatal(err)
	}
	return r
}

// address returns the server's answer to an A query, or the RCODE.
func (s *site) address(name string) string {
	s.t.Helper()
	r := s.ask(name, dns.TypeA)
	if len(r.Answer) != 1 {
		return dns.RcodeToString[r.Rcode]
	}
	return r.Answer[0].(*dns.A).A.String()
}

// Regression: removing a zone from the "secondary" setting deleted it from the store immediately.
// Promoting a secondary that way lost the zone, and zones that imported its sites (with=) returned
// SERVFAIL after the next restart.
func TestFormerCopyIsKept(t *testing.T) {
	const sites = "lon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\n"
	primary := startSiteWith(t, withStore, [2]string{"zones/infra.example.zone", harness.ZoneText(1, 4) + sites})
	s := withOthers(t, fmt.Sprintf("secondary: [{zone: infra.example, primaries: [%q]}]\n", primary.addr()),
		[2]string{"zones/db.example.zone", harness.ZoneText(1, 4) + takesFromInfra})
	answers := func(when, infra string) {
		t.Helper()
		if a, b := s.address("db.db.example."), s.address("ns1.infra.example."); a != "192.0.2.1" || b != infra {
			t.Fatalf("%s: %s from db.example, %s from infra.example, want 192.0.2.1 and %s\n%s", when, a, b, infra, s.log)
		}
	}
	await(t, "both are served", func() bool { return s.address("db.db.example.") == "192.0.2.1" })
	if err := primary.end(); err != nil {
		t.Fatal(err)
	}
	config, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	alone, _, _ := strings.Cut(string(config), "secondary:")

	s.write("geodns.yaml", alone)
	if out := s.must("reload", "--force"); !strings.Contains(out, "infra.example.: no longer served") {
		t.Errorf("reload prints %q, want infra.example. no longer served", out)
	}
	answers("without the copy", "REFUSED")
	s.write("geodns.yaml", string(config))
	s.must("reload")
	answers("after a change of mind", "192.0.2.53")
	s.write("geodns.yaml", alone)
	s.must("reload", "--force")
	s.restart()
	answers("after a restart", "REFUSED")
	s.must("zone", "restore", "infra.example")
	answers("made the primary", "192.0.2.53")
}

// Regression: a file rejected in favour of the zone's configured file took over after a restart if
// the newest version came from a drain.
func TestLeftoverFile(t *testing.T) {
	s := withOthers(t, "zone: {x.example: {file: db.x}}\n", [2]string{"zones/db.x", harness.ZoneText(10, 5) +
		"www 60 A 192.0.2.1\nlon._site 60 TXT \"v=site1; net=192.0.2.0/24\"\nwww._steer 60 TXT \"v=steer2; policy=failover; order=lon; check=none\"\n"})
	s.write("zones/x.example.zone", harness.ZoneText(9, 5)+"www 60 A 192.0.2.66\n")
	s.geodns("reload")
	s.geodns("drain", "lon", "--force")
	await(t, "the drain is in the zone", func() bool { return s.zone("x.example").Serial == 11 })
	s.restart()
	if a := s.address("www.x.example."); a != "192.0.2.1" {
		t.Errorf("after a restart the answer is %s, want 192.0.2.1", a)
	}
}
