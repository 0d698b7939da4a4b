package nodes

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// region is a full mesh of data centres, each with a name server.
type region struct {
	*cluster
	lon, nyc *site
	one, two *nameServer   // the primary in London, the secondary in New York
	servers  []*nameServer // all servers, including one and two
}

func newRegion(t *testing.T) *region {
	r := &region{cluster: newCluster(t)}
	r.one, r.two = r.addSite(), r.addSite()
	r.lon, r.nyc = r.one.site, r.two.site
	return r
}

// addSite adds a site and returns its name server. At every site, the link to site N is named toN.
func (r *region) addSite() *nameServer {
	n := len(r.servers) + 1
	s := newSite(r.t, r.cluster, n)
	for i, other := range r.servers {
		line := fmt.Sprint(s.prefix, i+1)
		connect := func(from, to *site, here, there int) {
			from.IP(fmt.Sprintf("address add %s.%d/24 dev to%d", line, here, there),
				fmt.Sprintf("link set to%d up", there),
				fmt.Sprintf("route add %s.0/24 via %s.%d", to.prefix, line, there))
		}
		s.IP(fmt.Sprintf("link add to%d type veth peer name to%d netns %d", i+1, n, other.site.PID))
		connect(s, other.site, n, i+1)
		connect(other.site, s, i+1, n)
	}
	r.servers = append(r.servers, newNameServer(r.t, s))
	return r.servers[n-1]
}

// cut drops all packets on London's links, and mend restores them. Both return their start time.
// The links stay up, because a server without a route would detect that the fault is local.
func (r *region) cut() time.Time {
	at := time.Now()
	for _, n := range r.servers {
		lines := `"to1"`
		if n == r.one {
			lines = `"to*"`
		}
		n.site.Run("nft", "add table inet cut; add chain inet cut in { type filter hook input priority 0; }; add rule inet cut in iifname "+lines+" drop")
	}
	return at
}

func (r *region) mend() time.Time {
	at := time.Now()
	for _, n := range slices.Backward(r.servers) { // London last, so that all links recover at once
		n.site.Run("nft", "delete table inet cut")
	}
	return at
}

func (r *region) id(n *nameServer) string { return fmt.Sprint("ns", slices.Index(r.servers, n)+1) }

// shows waits until the status of each server matches a regular expression.
func (r *region) shows(pattern string, servers ...*nameServer) {
	r.t.Helper()
	for _, n := range servers {
		r.eventuallyPrints(fmt.Sprintf("the status of %s matches %q", r.id(n), pattern), func() bool {
			status, _ := n.try("status", "--all")
			return regexp.MustCompile(pattern).Match(status)
		})
	}
}

// at returns the site's address with the given last octet.
func (s *site) at(last int) netip.Addr {
	return netip.MustParseAddr(fmt.Sprintf("%s.%d", s.prefix, last))
}

// all returns several addresses of a site.
func (s *site) all(lasts ...int) (list []netip.Addr) {
	for _, last := range lasts {
		list = append(list, s.at(last))
	}
	return list
}

// dial opens a UDP socket in the site's network namespace.
func (s *site) dial(to netip.AddrPort, from netip.Addr) net.Conn {
	s.t.Helper()
	d := net.Dialer{LocalAddr: net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0))}
	var conn net.Conn
	s.Within(func() (err error) {
		conn, err = d.Dial("udp", to.String())
		return err
	})
	return conn
}

// nameServer is a geodns process at a site.
type nameServer struct {
	t    *testing.T
	site *site
	addr netip.AddrPort
	*harness.Machine
}

func newNameServer(t *testing.T, at *site) *nameServer {
	t.Helper()
	n := &nameServer{t: t, site: at, addr: netip.AddrPortFrom(at.at(18), 5300)}
	n.Machine = harness.NewMachine(t, at.at(18).String(), target.Binary)
	n.Site = at.Site
	// Loading the built-in geolocation data would dominate the startup time.
	harness.WriteTinyDatabase(t, n.Path("world.mmdb"))
	t.Cleanup(func() {
		if t.Failed() {
			status, _ := n.try("status", "--all")
			t.Logf("the status of %s was\n%s", n.addr, status)
		}
	})
	return n
}

// configure writes the region's common configuration, followed by more.
func (n *nameServer) configure(r *region, more string) {
	n.t.Helper()
	write(n.t, n.Dir, "networks.csv", networks+fmt.Sprintf(`%s.0/24,GB,,London,51.51,-0.13,
%s.0/24,US,NY,New York,40.71,-74.01,
%s/32,GB,,London,51.51,-0.13,
`, r.lon.prefix, r.nyc.prefix, r.nyc.at(traveller)))
	write(n.t, n.Dir, "geodns.yaml", fmt.Sprintf(`listen: ["%s"]
zones: zones
store: geodns.db
control: socket
http: ""
geo: {database: world.mmdb, networks: networks.csv}
probe-allow: [10.0.0.0/8]
checks: {db: {user: geodns, password: secret, networks: [10.0.0.0/8]}}
keys: [{name: xfer., algorithm: hmac-sha256, secret: "bm90aGluZyB0aGF0IGFueWJvZHkgc2hvdWxkIGtub3c="}]
%s`, n.addr, more))
}

// traveller is the last octet of a client at the New York site that is geolocated in London.
const traveller = 19

func (n *nameServer) try(words ...string) ([]byte, error) {
	cmd := exec.Command(target.Binary, append(words, "--socket", n.Socket)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("geodns %s: %w\n%s%s", strings.Join(words, " "), err, out, &stderr)
	}
	return out, err
}

// drains returns the active drains by name. The value is true if the drain came from the primary.
func (n *nameServer) drains() map[string]bool {
	n.t.Helper()
	var s struct {
		Nodes struct {
			Drains []struct {
				Name    string `json:"name"`
				Active  bool   `json:"active"`
				Primary bool   `json:"by-primary"`
			} `json:"drains"`
		} `json:"nodes"`
	}
	out, err := n.try("status", "-o", "json")
	if err == nil {
		err = json.Unmarshal(out, &s)
	}
	if err != nil {
		n.t.Fatal(err)
	}
	list := map[string]bool{}
	for _, d := range s.Nodes.Drains {
		if _, twice := list[d.Name]; twice {
			n.t.Errorf("status lists the drain of %s twice", d.Name)
		}
		if d.Active {
			list[d.Name] = d.Primary
		}
	}
	return list
}

// watch starts querying the server from its own site.
func (n *nameServer) watch(name string, qtype uint16, last int) *watcher {
	n.t.Helper()
	return observe(n.t, n.site.dial(n.addr, n.site.at(last)), dns.Fqdn(name), qtype, siteGap)
}
