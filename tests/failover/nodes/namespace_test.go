package nodes

import (
	"fmt"
	"net"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// Short names for the helpers that most scenarios use.
var (
	run             = harness.MustRun
	needsNamespaces = harness.NeedsNamespaces
)

// site is a data centre of a scenario.
type site struct {
	*harness.Site
	t       *testing.T
	prefix  string // the first three octets of its addresses
	outside string // the names of the link's two ends
	inside  string
}

// newSite creates a scenario's nth site. Its node addresses start at .10.
func newSite(t *testing.T, c *cluster, n int) *site {
	t.Helper()
	second, third, _ := strings.Cut(strings.TrimPrefix(c.prefix, "127."), ".")
	s := &site{
		t: t, prefix: fmt.Sprintf("10.%s.%d", second, n),
		outside: fmt.Sprintf("o%s-%s-%d", second, third, n), inside: fmt.Sprintf("i%s-%s-%d", second, third, n),
	}
	s.Site = harness.NewSite(t, s.prefix, s.outside, s.inside)
	return s
}

// cut disconnects the site, and mend reconnects it.
func (s *site) cut() { s.Run("ip", "link", "set", s.inside, "down") }

func (s *site) mend() { s.Run("ip", "link", "set", s.inside, "up") }

// filter applies an nftables rule to incoming packets for an address. An empty rule removes the
// filter.
func (s *site) filter(address, rule string) {
	s.t.Helper()
	s.Run("nft", "add table inet failover; flush table inet failover")
	if rule != "" {
		s.Run("nft", "add chain inet failover in { type filter hook input priority 0; }; add rule inet failover in ip daddr "+address+" tcp dport != 0 "+rule)
	}
}

// A socket that is still closing keeps the namespace of a finished scenario alive. Its route must
// not capture the traffic of the next scenario that draws the same addresses.
func TestSiteAddressesCanBeReused(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	c := newCluster(t)
	listen := func(s *site, port int) (l net.Listener) {
		s.Within(func() (err error) {
			l, err = net.Listen("tcp", fmt.Sprint(s.at(10), ":", port))
			return err
		})
		t.Cleanup(func() { _ = l.Close() })
		return l
	}
	t.Run("earlier scenario", func(t *testing.T) { listen(newSite(t, c, 1), c.port+1) })
	conn, err := net.DialTimeout("tcp", listen(newSite(t, c, 1), c.port).Addr().String(), patience)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}
