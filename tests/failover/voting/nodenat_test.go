package voting

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// natSites is the number of sites behind NAT. A further site has only a name server, with a routed address.
const natSites = 2

// natWorld is a world whose first sites are NAT gateways without hairpin. Behind each are a node and a name server,
// on separate machines that share one public address.
type natWorld struct{ *world }

func privateNet(site int) string  { return fmt.Sprintf("192.168.%d", site+1) }
func privateNode(site int) string { return privateNet(site) + ".10" }

// newNATWorld starts one member at each site, all with the same geodns.yaml and zone.
func newNATWorld(t *testing.T, sites int) *natWorld {
	w := &natWorld{newWorld(t, sites)}
	for site := range sites {
		w.must(w.nodes[site].Close()) // the gateway itself serves nothing
		w.add(site)
	}
	for site, s := range w.servers[:natSites] {
		w.sites[site].IP("link add lan type bridge", "address add "+privateNet(site)+".1/24 dev lan", "link set lan up")
		w.sites[site].Within(func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) })
		w.gateway(site, w.portForward(site))
		w.nodes[site] = w.listen(w.machine(site, privateNode(site)), ":80")
		s.site = w.machine(site, privateNet(site)+".53")
		s.Addr = w.node(site)
	}
	for _, s := range w.servers {
		s.serve(w.natZone())
		s.Write("shared.yaml", w.sharedConfig())
		s.flags = []string{"--config", s.Path("shared.yaml"), "--name", s.Name}
		s.start()
	}
	w.awaitHeard()
	w.await("ns0 is the primary", func() error { return w.servers[0].run("promote") })
	return w
}

// machine connects a new machine to a gateway's private network, and returns its index in w.sites.
func (w *natWorld) machine(site int, address string) int {
	n := len(w.sites)
	m := harness.NewSite(w.T, w.prefix(n), w.link(n), "unused")
	w.sites = append(w.sites, m)
	port := fmt.Sprint("port", n)
	w.sites[site].IP(fmt.Sprintf("link add %s type veth peer name lan netns %d", port, m.PID), "link set "+port+" master lan up")
	m.IP("address flush dev unused", "link set unused down",
		"address add "+address+"/24 dev lan", "link set lan up", "route add 10.0.0.0/8 via "+privateNet(site)+".1")
	return n
}

// gateway replaces a gateway's rules. It always forwards the name server's ports, and adds the given rule for the node.
func (w *natWorld) gateway(site int, forward string) {
	w.sites[site].Run("nft", fmt.Sprintf(`flush ruleset
table ip gateway {
	chain inbound {
		type nat hook prerouting priority -100
		iifname uplink meta l4proto { tcp, udp } th dport { 53, 7946 } dnat to %[1]s.53
		%[2]s
	}
	chain outbound {
		type nat hook postrouting priority 100
		oifname uplink snat to %[3]s
		ip saddr %[1]s.0/24 ct status dnat masquerade
	}
}`, privateNet(site), forward, w.node(site)))
}

// hairpin returns the rule that forwards the node's port for clients on both sides of the gateway.
func (w *natWorld) hairpin(site int) string {
	return "ip daddr " + w.node(site) + " tcp dport 80 dnat to " + privateNode(site)
}

// portForward returns the rule that forwards the node's port only for clients outside.
func (w *natWorld) portForward(site int) string { return "iifname uplink " + w.hairpin(site) }

// sharedConfig allows no probes of the private networks, which the recipe must not need.
func (w *natWorld) sharedConfig() string {
	text := `listen: ["0.0.0.0:53"]
http: ""
workers: 1
zones: zones
store: geodns.db
control: socket
geo: {database: world.mmdb}
probe-allow: [10.0.0.0/8]
fleet:
  listen: "0.0.0.0:7946"
  key-file: fleet.key
  servers:
`
	for site, s := range w.servers {
		text += fmt.Sprintf("    - {name: %s, address: %s, site: s%d}\n", s.Name, s.Addr, site)
	}
	return text
}

// client returns the address of an outside client that belongs to a site.
func (w *natWorld) client(site int) string { return w.prefix(site) + ".1" }

func (w *natWorld) natZone() string {
	text := fmt.Sprintf(`$TTL 60
@ SOA ns0 hostmaster 1 3600 600 604800 60
@ NS ns0
ns0 A %s
web._check TXT "v=check2; type=tcp; port=80; %s"
www._steer TXT "v=steer2; policy=nearest; map=clients; check=web"
`, w.node(0), timing)
	for site := range natSites {
		text += fmt.Sprintf(`www A %[2]s
s%[1]d._site TXT "v=site1; net=%[2]s/32; at=50,%[1]d"
clients._map TXT "v=map1; order=s%[1]d; net=%[3]s/32"
`, site, w.node(site), w.client(site))
	}
	return text
}

var natRecipe = regexp.MustCompile("(?s)\n## Nodes behind NAT\n.*?```nft\n(.*?)```.*?```sh\n(.*?)```")

// followManual runs the manual's recipe on the name servers behind NAT.
func (w *natWorld) followManual() {
	page, err := os.ReadFile(project.Path("docs/networks.md"))
	w.must(err)
	recipe := natRecipe.FindStringSubmatch(string(page))
	if recipe == nil {
		w.Fatalf("docs/networks.md has no recipe, want a match for %q", natRecipe)
	}
	for site, s := range w.servers[:natSites] {
		local := strings.NewReplacer("192.0.2.10", w.node(site), "192.168.1.10", privateNode(site), "/etc/", s.Dir+"/")
		s.Write("geodns-nat.nft", local.Replace(recipe[1]))
		w.sites[s.site].Run("sh", "-ec", local.Replace(recipe[2]))
	}
}

// awaitSites waits until the given servers, or else all, send the client of each site to the site that want has for it.
func (w *natWorld) awaitSites(when string, want [natSites]int, servers ...*server) {
	w.Helper()
	w.await(fmt.Sprintf("the clients get the sites %v %s", want, when), w.each(func(s *server) error {
		for home, site := range want {
			from := &net.UDPAddr{IP: net.ParseIP(w.client(home))}
			client := dns.Client{Dialer: &net.Dialer{LocalAddr: from}}
			r, _, err := client.Exchange(question("www"), s.Addr+":53")
			if err != nil {
				return err
			}
			if len(r.Answer) != 1 || dns.Field(r.Answer[0], 1) != w.node(site) {
				return fmt.Errorf("the client of s%d got %v, want only %s", home, r.Answer, w.node(site))
			}
		}
		return nil
	}, servers...))
}

// awaitWell waits until each client gets its own site, and all servers find both nodes up with their own probes.
func (w *natWorld) awaitWell(when string) {
	w.Helper()
	w.awaitSites(when, [natSites]int{0, 1})
	w.awaitHeard()
	w.await("the servers agree "+when, w.each(func(s *server) error {
		status, err := s.status()
		if err != nil {
			return err
		}
		return cmp.Or(unless(status.Nodes.Counts.Up == natSites, status.Nodes.Counts),
			unless(len(status.Fleet.Disputes) == 0, status.Fleet.Disputes))
	}))
}

// awaitCrossed waits until each of two servers sends all clients to the other server's site.
func (w *natWorld) awaitCrossed() {
	w.Helper()
	w.awaitSites("without hairpin NAT", [natSites]int{1, 1}, w.servers[0])
	w.awaitSites("without hairpin NAT", [natSites]int{0, 0}, w.servers[1])
}

// Without hairpin NAT, each server answers with the other site. The status leads to the recipe, which ends that.
func TestNodesBehindNAT(t *testing.T) {
	w := newNATWorld(t, natSites)
	w.awaitCrossed()
	for _, s := range w.servers {
		s.awaitOutput("status", `hairpin`, `docs/networks\.md#nodes-behind-nat`)
	}
	w.followManual()
	w.awaitWell("with the recipe")
}

// Each fault is a row of the recipe's table. TestNodesBehindNAT stays in make test.
func TestFaultsBehindNAT(t *testing.T) {
	suite.Extra.Only(t)
	for name, play := range map[string]func(*natWorld){
		"a node dies": func(w *natWorld) {
			w.must(w.nodes[0].Close())
			w.awaitSites("after the death", [natSites]int{1, 1})
		},
		"an uplink is lost": func(w *natWorld) {
			w.firewall(w.cut(0)...)
			w.awaitSites("without the uplink", [natSites]int{1, 1}, w.servers[1])
			w.firewall()
			w.awaitWell("after the repair")
		},
		"a name server is down": func(w *natWorld) {
			survivor := w.servers[1]
			w.servers[0].Kill()
			w.await("the survivor has no votes left", func() error { return survivor.hears(1) })
			w.awaitSites("with one server", [natSites]int{0, 1}, survivor)
			w.must(w.nodes[1].Close())
			w.awaitSites("after the local node's death", [natSites]int{0, 0}, survivor)
		},
		"a port forward breaks": func(w *natWorld) {
			w.gateway(0, "")
			w.awaitSites("as seen from outside", [natSites]int{1, 1}, w.servers[1])
			for _, s := range w.servers {
				s.awaitOutput("status", `disagree about `+w.node(0))
			}
			w.awaitSites("as seen from inside", [natSites]int{0, 1}, w.servers[0])
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newNATWorld(t, natSites)
			w.followManual()
			w.awaitWell("before the fault")
			play(w)
		})
	}
}

// A third site outvotes the servers behind NAT, also when a port forward breaks. TestNodesBehindNAT stays in make test.
func TestThirdSiteBesideNAT(t *testing.T) {
	suite.Extra.Only(t)
	w := newNATWorld(t, natSites+1)
	for site, s := range w.servers[:natSites] {
		w.awaitOverruled(s, site)
	}
	w.awaitSites("by the vote", [natSites]int{0, 1})
	w.followManual()
	w.awaitWell("with the recipe")
	w.gateway(0, "")
	w.awaitSites("without the port forward", [natSites]int{1, 1})
}

// With hairpin NAT, the name servers need no rules. TestNodesBehindNAT stays in make test.
func TestHairpinNAT(t *testing.T) {
	suite.Extra.Only(t)
	w := newNATWorld(t, natSites)
	w.awaitCrossed()
	for site := range natSites {
		w.gateway(site, w.hairpin(site))
	}
	w.awaitWell("with hairpin NAT")
}
