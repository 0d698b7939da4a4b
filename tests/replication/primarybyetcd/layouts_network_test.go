package primarybyetcd

import (
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

// uplink is how a name server is connected to the internet.
type uplink int

const (
	// behindNAT has a private address on its interface, and a stub resolver. It cannot reach its own public address.
	behindNAT uplink = iota
	dualStack
	onlyIPv6
	// withAnycast has its own IPv4 address on its interface, and the shared address on the loopback interface.
	withAnycast
)

// internet connects the name servers, the web nodes and the test, which is both the router and the client.
// Its addresses contain id, because all tests of this package share the router.
type internet struct {
	testing.TB
	id int
}

// host is a site in the internet.
type host struct {
	site   *harness.Site
	link   string // the router's interface
	public []netip.Addr
}

func (n internet) anycast() netip.Addr { return netip.MustParseAddr(fmt.Sprintf("198.19.%d.53", n.id)) }

// client returns the IPv4 address from which the test sends its queries.
func (n internet) client() string { return fmt.Sprintf("198.19.%d.1", n.id) }

// gateway returns the router's IPv4 address at a site.
func (n internet) gateway(number int) string { return fmt.Sprintf("10.%d.%d.1", n.id, number) }

func (n internet) ipv6(number, last int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("2001:db8:%d:%d::%d", n.id, number, last))
}

// ip runs ip(8) on the router.
func (n internet) ip(command string) {
	n.Helper()
	harness.MustRun(n, "ip", strings.Fields(command)...)
}

// newHost creates a site without addresses.
func (n internet) newHost(number int) *host {
	h := &host{site: harness.NewRoutedSite(n, n.id, number), link: fmt.Sprintf("c%dns%d", n.id, number)}
	h.site.IP("address flush dev uplink scope global")
	n.ip(fmt.Sprintf("address add %s/32 dev %s", n.client(), h.link))
	return h
}

// addIPv4 gives a site public addresses on its interface.
func (n internet) addIPv4(h *host, number int, addrs ...netip.Addr) {
	var commands []string
	for _, a := range addrs {
		commands = append(commands, fmt.Sprintf("address add %s/32 dev uplink", a))
		n.ip(fmt.Sprintf("route add %s dev %s src %s", a, h.link, n.client()))
	}
	h.site.IP(append(commands, fmt.Sprintf("route add default via %s dev uplink onlink", n.gateway(number)))...)
	h.public = append(h.public, addrs...)
}

// addIPv6 is like addIPv4.
func (n internet) addIPv6(h *host, number int, addrs ...netip.Addr) {
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0); err != nil {
		n.Fatal(err)
	}
	router := n.ipv6(number, 1)
	n.ip(fmt.Sprintf("address add %s/64 dev %s nodad", router, h.link))
	// The router needs a link-local address to forward, and the automatic address is tentative for up to 2 s.
	n.ip(fmt.Sprintf("address add fe80::1/64 dev %s nodad", h.link))
	var commands []string
	for _, a := range addrs {
		commands = append(commands, fmt.Sprintf("address add %s/64 dev uplink nodad", a))
	}
	h.site.IP(append(commands, fmt.Sprintf("route add ::/0 via %s", router))...)
	h.public = append(h.public, addrs...)
}

// connect creates the site of name server number 1, 2 or 3.
func (n internet) connect(number int, kind uplink) *host {
	h := n.newHost(number)
	network := []string{"192.0.2", "198.51.100", "203.0.113"}[number-1]
	ipv4, ipv6 := netip.MustParseAddr(fmt.Sprintf("%s.%d", network, n.id)), n.ipv6(number, 53)
	var translation string
	switch kind {
	case behindNAT:
		translation = n.addNAT(h, number, ipv4)
		n.startStubResolver(h)
	case dualStack:
		n.addIPv4(h, number, ipv4)
		n.addIPv6(h, number, ipv6)
	case onlyIPv6:
		n.addIPv6(h, number, ipv6)
	case withAnycast:
		n.addIPv4(h, number, ipv4)
		h.site.IP(fmt.Sprintf("address add %s/32 dev lo", n.anycast()))
	}
	// The router forwards only what comes from the site's own public addresses, and nothing back to the same site.
	harness.MustRun(n, "nft", fmt.Sprintf(`table inet %[1]s {
		chain filter {
			type filter hook forward priority 0
			iifname %[1]s oifname %[1]s drop
			iifname %[1]s ip saddr != %[2]s drop
			iifname %[1]s ip6 saddr != %[3]s drop
			iifname %[1]s ip daddr 10.0.0.0/8 drop
		}
		%[4]s
	}`, h.link, ipv4, ipv6, translation))
	n.Cleanup(func() { harness.MustRun(n, "nft", "delete table inet "+h.link) })
	return h
}

// addNAT gives a site a private address, and returns the chains that translate it. They keep no state, because
// connection tracking can change a port when two members send their first datagrams to each other at once.
func (n internet) addNAT(h *host, number int, public netip.Addr) (chains string) {
	private := fmt.Sprintf("10.%d.%d.10", n.id, number)
	h.site.IP("address add "+private+"/24 dev uplink", "route add default via "+n.gateway(number))
	n.ip(fmt.Sprintf("route add %s via %s src %s", public, private, n.client()))
	h.public = append(h.public, public)
	return fmt.Sprintf(`chain outbound {
			type filter hook prerouting priority 0
			iifname %[1]s ip saddr %[2]s ip saddr set %[3]s
		}
		chain inbound {
			type filter hook postrouting priority 0
			oifname %[1]s ip daddr %[3]s ip daddr set %[2]s
		}`, h.link, private, public)
}

// startStubResolver holds the ports of systemd-resolved, so that a server cannot listen on 0.0.0.0:53.
func (n internet) startStubResolver(h *host) {
	const stub = "127.0.0.53:53"
	h.site.Within(func() error {
		udp, err := net.ListenPacket("udp", stub)
		if err != nil {
			return err
		}
		n.Cleanup(func() { _ = udp.Close() })
		tcp, err := net.Listen("tcp", stub)
		if err != nil {
			return err
		}
		n.Cleanup(func() { _ = tcp.Close() })
		return nil
	})
}

// routeAnycast sends the test's queries for the shared address to a site.
func (n internet) routeAnycast(h *host) {
	n.ip(fmt.Sprintf("route replace %s via %s dev %s onlink src %s", n.anycast(), h.public[0], h.link, n.client()))
}

// webSite has three web nodes. Each node is a list of addresses.
type webSite struct {
	*host
	healthy, hidden, dying []netip.Addr
}

func (n internet) startWebSite(withIPv6 bool) webSite {
	const number = 4
	var ipv4, ipv6 []netip.Addr
	for last := 10; last < 13; last++ {
		ipv4 = append(ipv4, netip.MustParseAddr(fmt.Sprintf("198.18.%d.%d", n.id, last)))
		ipv6 = append(ipv6, n.ipv6(number, last))
	}
	h := n.newHost(number)
	n.addIPv4(h, number, ipv4...)
	node := func(i int) []netip.Addr { return []netip.Addr{ipv4[i]} }
	if withIPv6 {
		n.addIPv6(h, number, ipv6...)
		node = func(i int) []netip.Addr { return []netip.Addr{ipv4[i], ipv6[i]} }
	}
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ReadHeaderTimeout: patience}
	n.Cleanup(func() { _ = server.Close() })
	for _, a := range h.public {
		n.awaitAt(h, "a web node listens", func() error {
			l, err := net.Listen("tcp", netip.AddrPortFrom(a, 80).String())
			if err == nil {
				go func() { _ = server.Serve(l) }()
			}
			return err
		})
	}
	h.site.Run("nft", "add table inet web; add chain inet web in { type filter hook input priority 0; }")
	return webSite{host: h, healthy: node(0), hidden: node(1), dying: node(2)}
}

// awaitAt repeats try at a site until it succeeds. A new link or IPv6 address needs a moment before it works.
func (n internet) awaitAt(h *host, what string, try func() error) {
	n.Helper()
	h.site.Within(func() error {
		if err := harness.Retry(patience, 20*time.Millisecond, try); err != nil {
			return fmt.Errorf("timed out waiting until %s: %w", what, err)
		}
		return nil
	})
}

// awaitRoutes waits until a site reaches the web nodes in each of its families, so that no early probe fails.
func (n internet) awaitRoutes(h *host, w webSite) {
	for _, a := range w.public {
		if !h.reaches(a) {
			continue
		}
		n.awaitAt(h, "a name server's site reaches a web node", func() error {
			c, err := net.DialTimeout("tcp", netip.AddrPortFrom(a, 80).String(), time.Second)
			if err != nil {
				return err
			}
			return c.Close()
		})
	}
}

// reaches reports whether the host has an address in the family of a.
func (h *host) reaches(a netip.Addr) bool {
	return slices.ContainsFunc(h.public, func(own netip.Addr) bool { return own.Is4() == a.Is4() })
}

// refuse makes an address of a web node refuse the connections of some name servers.
func (w webSite) refuse(node netip.Addr, from ...*host) {
	family := "ip6"
	if node.Is4() {
		family = "ip"
	}
	var rules []string
	for _, h := range from {
		for _, source := range h.public {
			if source.Is4() == node.Is4() {
				rules = append(rules, fmt.Sprintf("add rule inet web in %[1]s saddr %s %[1]s daddr %[3]s tcp dport 80 reject with tcp reset", family, source, node))
			}
		}
	}
	w.site.Run("nft", strings.Join(rules, "; "))
}
