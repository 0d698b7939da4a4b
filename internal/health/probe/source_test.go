package probe

import (
	"net/netip"
	"strings"
	"sync"
	"testing"

	"geodns/tests/harness"
)

// A firewall that rejects all but the source address must not affect any type of check.
func TestSource(t *testing.T) {
	harness.NeedsNamespaces(t)
	for _, tt := range []struct{ family, node, source, missing string }{
		{"ip", "10.7.0.1", "10.7.0.2", "10.7.0.3"},
		{"ip6", "fd07::1", "fd07::2", "fd07::3"},
	} {
		node := netip.MustParseAddr(tt.node)
		for _, a := range []string{tt.node, tt.source} {
			harness.MustRun(t, "ip", "address", "add", a, "dev", "lo", "nodad")
			t.Cleanup(func() { harness.MustRun(t, "ip", "address", "del", a, "dev", "lo") })
		}
		table := tt.family + " sources"
		harness.MustRun(t, "nft", "add table "+table+"; add chain "+table+" out { type filter hook output priority 0; }; add rule "+table+" out "+
			tt.family+" saddr "+tt.node+" "+tt.family+" daddr "+tt.node+" drop")
		t.Cleanup(func() { harness.MustRun(t, "nft", "delete table "+table) })
		var wg sync.WaitGroup
		for _, check := range append([]string{"type=dns", "type=icmp"}, overTCP...) {
			to := target(t, netip.AddrPortFrom(node, 80), check)
			to.Entry = &Entry{Name: "db", User: "u"}
			wg.Go(func() {
				to.Source = netip.MustParseAddr(tt.source)
				if res := ask(t, to, plenty); res.Reason != "connection refused" && res.Reason != "echo reply" {
					t.Errorf("%s from %s = %+v, want a refused connection or an echo reply", check, to.Source, res)
				}
				to.Source = netip.MustParseAddr(tt.missing)
				if res := ask(t, to, plenty); !res.Local || !strings.Contains(res.Reason, "source address "+tt.missing+" is not an address of this machine") {
					t.Errorf("%s from %s = %+v, want a local failure that names the missing source", check, to.Source, res)
				}
			})
		}
		wg.Wait()
	}
}
