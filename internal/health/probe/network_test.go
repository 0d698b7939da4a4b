package probe

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
)

// everyNetworkCheck probes an address with every check that uses the network, concurrently.
func everyNetworkCheck(t *testing.T, wg *sync.WaitGroup, at netip.Addr, judge func(check string, res Result)) {
	for _, check := range append(slices.Clone(overTCP), "type=dns", "type=icmp") {
		to := target(t, netip.AddrPortFrom(at, 80), check)
		to.Entry = &Entry{Name: "db", User: "u"}
		timeout := plenty
		if !slices.Contains(overTCP, check) {
			timeout = time.Second // the kernel does not pass every ICMP error on to datagram sockets
		}
		wg.Go(func() { judge(check, ask(t, to, timeout)) })
	}
}

// Every kind of reject counts against the node. The test's namespace has no default route.
func TestRejects(t *testing.T) {
	harness.NeedsNamespaces(t)
	site := harness.NewSite(t, "10.9.0", "rejects0", "rejects1")
	harness.MustRun(t, "ip", "address", "add", "fd09::1/64", "dev", "rejects0", "nodad")
	site.Within(func() error {
		for _, file := range []string{"ipv4/icmp_ratemask", "ipv6/icmp/ratemask"} {
			if err := os.WriteFile("/proc/sys/net/"+file, []byte("0"), 0); err != nil {
				return err
			}
		}
		return nil
	})
	rules := "add table inet nodes; add chain inet nodes in { type filter hook input priority 0; }; add rule inet nodes in icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } accept"
	nodes := map[netip.Addr]string{}
	for i, kind := range strings.Fields("net-unreachable host-unreachable prot-unreachable port-unreachable net-prohibited host-prohibited admin-prohibited") {
		at := netip.MustParseAddr(fmt.Sprint("10.9.0.1", i))
		nodes[at] = kind
		rules += fmt.Sprintf("; add rule inet nodes in ip daddr %s reject with icmp type %s", at, kind)
	}
	for i, kind := range strings.Fields("no-route admin-prohibited addr-unreachable port-unreachable policy-fail reject-route") {
		at := netip.MustParseAddr(fmt.Sprint("fd09::1", i))
		nodes[at] = kind
		site.IP(fmt.Sprintf("address add %s/64 dev rejects1 nodad", at))
		rules += fmt.Sprintf("; add rule inet nodes in ip6 daddr %s reject with icmpv6 type %s", at, kind)
	}
	site.Run("nft", rules)
	var wg sync.WaitGroup
	for at, kind := range nodes {
		everyNetworkCheck(t, &wg, at, func(check string, res Result) {
			if res.OK || res.Local || res.Silent && slices.Contains(overTCP, check) || strings.Contains(res.Reason, "permission") {
				t.Errorf("%s, %s, %s: Probe = %+v, want a rejection that counts against the node", at, kind, check, res)
			}
		})
	}
	wg.Wait()
}

// A probe that this machine's routing table stops is local, unless a route declares the node
// unreachable.
func TestOwnRoutes(t *testing.T) {
	harness.NeedsNamespaces(t)
	for _, tt := range []struct {
		route string
		local bool
	}{{"", true}, {"prohibit", true}, {"unreachable", false}, {"blackhole", false}} {
		t.Run(tt.route, func(t *testing.T) {
			var wg sync.WaitGroup
			for _, at := range []string{"10.8.0.1", "fd08::1"} {
				if tt.route != "" {
					harness.MustRun(t, "ip", "route", "add", tt.route, at)
					t.Cleanup(func() { harness.MustRun(t, "ip", "route", "delete", tt.route, at) })
				}
				everyNetworkCheck(t, &wg, netip.MustParseAddr(at), func(check string, res Result) {
					if res.OK || res.Local != tt.local && !res.Silent {
						t.Errorf("%s, %s: Probe = %+v, want a failure with Local %t", at, check, res, tt.local)
					}
				})
			}
			wg.Wait()
		})
	}
}
