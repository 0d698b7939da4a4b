package main

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// The metric that pages counts a site once it has no live node, until it is drained.
func TestSitesDownMetric(t *testing.T) {
	node, err := net.Listen("tcp", "127.0.91.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	http := harness.FreePort(t).String()
	s := startSiteWith(t, fmt.Sprintf("store: geodns.db\ncontrol: run/control.sock\nhttp: %q\nprobe-allow: [127.0.0.0/8]\n", http), [2]string{"zones/a.example.zone", fmt.Sprintf(`$TTL 60
@ SOA ns1 hostmaster 10 3600 600 604800 60
  NS ns1
ns1 A 127.0.0.1
www A 127.0.91.1
    A 127.0.91.2
    A 127.0.92.1
lon._site TXT "v=site1; net=127.0.91.0/24"
nyc._site TXT "v=site1; net=127.0.92.0/24"
web._check TXT "v=check2; type=tcp; port=%d; every=1s; timeout=1s; fall=3; rise=2"
www._steer TXT "v=steer2; check=web"
`, node.Addr().(*net.TCPAddr).Port)})
	s.http = http
	await := func(lines ...string) {
		t.Helper()
		for _, line := range lines {
			harness.Await(t, "the metrics have "+line, func() bool {
				_, text := s.get("/metrics")
				return strings.Contains(text, "\n"+line+"\n")
			})
		}
	}
	await(`geodns_targets{state="down"} 2`, "geodns_sites_down 1")
	s.must("drain", "nyc")
	await("geodns_sites_down 0")
}
