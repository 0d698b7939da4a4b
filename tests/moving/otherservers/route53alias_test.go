package otherservers

import (
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

// Aliases of outside hosts work at the apex, beside other records, and in weighted, failover and geolocation
// sets. The hosts' zone is served too, so that no resolver is needed.
func TestRoute53Aliases(t *testing.T) {
	t.Parallel()
	harness.NeedsNamespaces(t)
	own, err := net.Listen("tcp4", "127.0.3.1:0") // the kernel completes the few connections
	must(t, err)
	defer own.Close()
	dir := t.TempDir()
	source, out := filepath.Join(dir, "zone.json"), filepath.Join(dir, "out")
	text := read(t, project.Path("internal/tools/migrate/route53/testdata/aliases.json"))
	write(t, source, strings.Replace(text, "8080", fmt.Sprint(own.Addr().(*net.TCPAddr).Port), 1))
	harness.MustRun(t, target.Binary, "import", "route53", source, "--out", out)
	write(t, filepath.Join(out, "zones", "elb.example.zone"), "$TTL 5\n@ SOA ns h 1 2H 30M 2W 5\n@ NS ns.example.net.\n"+
		"one A 127.0.4.1\none AAAA 2001:db8::1\ntwo A 127.0.5.1\ntwo A 127.0.5.2\ntwo A 127.0.5.3\n")
	writeDatabase(t, filepath.Join(out, "City.mmdb"))
	write(t, filepath.Join(out, "geodns.yaml"), read(t, filepath.Join(out, "geodns.yaml"))+"geo: {database: City.mmdb}\nlisten: [\"127.0.0.1:53\"]\n")
	server := serve(t, out, "127.0.0.1:53").Addr()
	answer := func(q, place string) string {
		return ask(server, fromSubnet(question(q), netip.AddrFrom4([4]byte{20, byte(slices.Index(places, place)), 0, 1})), netip.Addr{}, true)
	}
	expect := func(q, place, data string, records int) {
		t.Helper()
		eventually(t, func() string {
			if got := answer(q, place); strings.Count(got, " 60 in "+data) != records || strings.Count(got, " in ") != records {
				return fmt.Sprintf("%s from %s: %s, want %d times %s", q, place, got, records, data)
			}
			return ""
		})
	}
	expect("example.org A", "EU DE", "a 127.0.4.1", 1)
	expect("example.org AAAA", "EU DE", "aaaa 2001:db8::1", 1)
	expect("near.example.org A", "EU DE", "a 127.0.4.1", 1)
	expect("near.example.org A", "AS JP", "a 127.0.5.", 3)
	expect("standby.example.org A", "EU DE", "a 127.0.3.1", 1)
	must(t, own.Close())
	expect("standby.example.org A", "EU DE", "a 127.0.5.", 3)
	blue := 0
	for range 360 {
		blue += strings.Count(answer("split.example.org A", "EU DE"), "127.0.4.1")
	}
	if blue < 270-60 || blue > 270+60 { // more than six standard deviations
		t.Errorf("the host with three quarters of the weight got %d of 360 answers", blue)
	}
}
