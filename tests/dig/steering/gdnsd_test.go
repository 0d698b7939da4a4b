package steering

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/maxmind/mmdbwriter"
	"github.com/maxmind/mmdbwriter/mmdbtype"
	"github.com/miekg/dns"

	"geodns/internal/geo/country"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

// twinMap is one generated map, written for both servers, with the database that locates its clients.
type twinMap struct {
	*rand.Rand
	zone, gdnsd strings.Builder
	records     int
	database    *mmdbwriter.Tree
	// clients lists the networks to draw clients from. They appear only as client subnets.
	clients []netip.Prefix
}

const twinSites = 7

// rule adds a random order of two or more sites. key is gdnsd's name for the selector.
func (m *twinMap) rule(key, selector string) {
	var sites []string
	for _, s := range m.Perm(twinSites)[:2+m.IntN(twinSites-1)] {
		sites = append(sites, fmt.Sprint("s", s))
	}
	m.records++
	fmt.Fprintf(&m.zone, "part%d.world._map TXT \"v=map1; order=%s; %s\"\n", m.records/50, strings.Join(sites, ","), selector)
	fmt.Fprintf(&m.gdnsd, "%s => [%s]\n", key, strings.Join(sites, ","))
}

// locate gives a place one IPv4 and one IPv6 network.
func (m *twinMap) locate(t *testing.T, c country.Country, subdivision string) {
	n := len(m.clients) / 2
	record := mmdbtype.Map{
		"continent": mmdbtype.Map{"code": mmdbtype.String(c.Continent)}, "country": mmdbtype.Map{"iso_code": mmdbtype.String(c.Code)},
	}
	if subdivision != "" {
		record["subdivisions"] = mmdbtype.Slice{mmdbtype.Map{"iso_code": mmdbtype.String(subdivision)}}
	}
	for _, text := range []string{fmt.Sprintf("%d.%d.0.0/16", 20+n/256, n%256), fmt.Sprintf("2a10:%x::/32", n)} {
		_, network, _ := net.ParseCIDR(text)
		if err := m.database.Insert(network, record); err != nil {
			t.Fatal(err)
		}
		m.clients = append(m.clients, netip.MustParsePrefix(text))
	}
}

// places maps 200 countries, and 60 subdivisions in 6 of them. The other countries and subdivisions
// fall back to their country, their continent or the default.
func (m *twinMap) places(t *testing.T) {
	all := slices.DeleteFunc(slices.Collect(country.All()), func(c country.Country) bool { return c.Code == "EU" })
	m.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	m.rule("default", "")
	for _, continent := range []string{"AF", "AN", "AS", "EU", "NA", "OC", "SA"} {
		fmt.Fprintf(&m.gdnsd, "%s => {\n", continent)
		if continent != "AF" {
			m.rule("default", "continent="+continent)
		}
		for i, c := range all {
			if c.Continent != continent {
				continue
			}
			if m.locate(t, c, ""); i >= 200 {
				continue
			}
			fmt.Fprintf(&m.gdnsd, "%s => {\n", c.Code)
			m.rule("default", "country="+c.Code)
			for k := 0; i < 6 && k < 12; k++ {
				if m.locate(t, c, fmt.Sprint("Z", k)); k < 10 {
					m.rule(fmt.Sprint("Z", k), fmt.Sprint("subdivision=", c.Code, "-Z", k))
				}
			}
			m.gdnsd.WriteString("}\n")
		}
		m.gdnsd.WriteString("}\n")
	}
}

// within returns a random prefix of the given length inside another.
func (m *twinMap) within(p netip.Prefix, bits int) netip.Prefix {
	a := p.Addr().AsSlice()
	for i := p.Bits(); i < bits; i++ {
		a[i/8] |= byte(m.IntN(2)) << (7 - i%8)
	}
	addr, _ := netip.AddrFromSlice(a)
	return netip.PrefixFrom(addr, bits)
}

// subnetBits returns the length of the client subnets that resolvers send.
func subnetBits(p netip.Prefix) int {
	if p.Addr().Is4() {
		return 24
	}
	return 56
}

// nets maps 800 networks, many of them inside each other.
func (m *twinMap) nets() {
	for seen := map[netip.Prefix]bool{}; len(seen) < 800; {
		outer := pick(m.Rand, m.clients...)
		if p := m.within(outer, min(subnetBits(outer), outer.Bits()+2+m.IntN(8))); !seen[p] {
			seen[p], m.clients = true, append(m.clients, p)
			m.rule(p.String(), "net="+p.String())
		}
	}
}

// outages adds names whose sites are up or down at random, and returns the addresses that are up.
func (m *twinMap) outages(t *testing.T, names int, port uint16) (records string, up map[string]bool) {
	up = map[string]bool{}
	for s := range twinSites {
		fmt.Fprintf(&m.zone, "s%d._site TXT \"v=site1; net=127.77.%d.0/24; at=%d,%d\"\n", s, s, 10*s-30, 40*s-120)
	}
	for n := range names {
		records += fmt.Sprintf("n%d 60 DYNA geoip!n%[1]d\n", n)
		fmt.Fprintf(&m.zone, "n%d._steer TXT \"v=steer2; policy=nearest; map=world; check=tcp\"\n", n)
		fmt.Fprintf(&m.gdnsd, "n%d => { map => world, service_types => tcp, dcmap => {\n", n)
		for i, s := range m.Perm(twinSites) {
			addr := fmt.Sprintf("127.77.%d.%d", s, n+1)
			fmt.Fprintf(&m.zone, "n%d 60 A %s\n", n, addr)
			fmt.Fprintf(&m.gdnsd, "s%d => %s\n", s, addr)
			if i < n%twinSites {
				continue // down
			}
			l, err := net.Listen("tcp", fmt.Sprint(addr, ":", port))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = l.Close() })
			up[addr] = true
		}
		m.gdnsd.WriteString("}}\n")
	}
	return records, up
}

// gdnsd and geodns send each client to the same site, while a site on the client's list is up.
func TestMapBesideGdnsd(t *testing.T) {
	const names = 14
	clients := suite.Count(t, 2000, 10_000)
	m, port := &twinMap{Rand: suite.Rand(t, 0)}, harness.FreePort(t).Port()
	m.database, _ = mmdbwriter.New(mmdbwriter.Options{DatabaseType: "GeoIP2-City", Languages: []string{"en"}, Description: map[string]string{"en": "generated"}})
	fmt.Fprintf(&m.zone, "tcp._check TXT \"v=check2; type=tcp; port=%d; every=1m; timeout=20s\"\n", port)
	fmt.Fprintf(&m.gdnsd, "service_types => { tcp => { plugin => tcp_connect, port => %d, interval => 60, timeout => 20 }}\n", port)
	m.gdnsd.WriteString("plugins => { geoip => { maps => { world => {\ngeoip2_db => db.mmdb, datacenters => [s0,s1,s2,s3,s4,s5,s6], map => {\n")
	m.places(t)
	m.gdnsd.WriteString("}, nets => {\n")
	m.nets()
	m.gdnsd.WriteString("}}}, resources => {\n")
	records, up := m.outages(t, names, port)
	m.gdnsd.WriteString("}}}\n")
	var database bytes.Buffer
	if _, err := m.database.WriteTo(&database); err != nil {
		t.Fatal(err)
	}
	files := map[string]string{"geoip/db.mmdb": database.String()}
	theirs := maps.Clone(files)
	theirs["zones/m.example"], files["zones/m.example.zone"] = harness.ZoneText(1, 3)+records, harness.ZoneText(1, 3)+m.zone.String()
	gdnsd, _ := serve(t, peer(t, harness.Gdnsd), m.gdnsd.String(), theirs)
	geodns, _ := serve(t, target, config("geo: {database: geoip/db.mmdb}\nprobe-allow: [127.77.0.0/16]\n"), files)
	await(t, geodns, "all nodes have a verdict", func() bool { return strings.Count(geodns.Log(), "node-health-changed") == names*twinSites })

	for compared, asked := 0, 0; compared < clients; asked++ {
		network := pick(m.Rand, m.clients...)
		name, client := fmt.Sprintf("n%d.m.example.", m.IntN(names)), m.within(network, subnetBits(network)).String()
		want := dns.Field(ask(t, gdnsd, name, dns.TypeA, client).Answer[0], 1)
		if asked > 2*clients {
			t.Fatalf("gdnsd found a live site for only %d of %d clients", compared, asked)
		}
		if !up[want] {
			continue // all listed sites are down
		}
		if got := ask(t, geodns, name, dns.TypeA, client).Answer; len(got) != 1 || dns.Field(got[0], 1) != want {
			t.Fatalf("%s for %s: %v, but gdnsd answers %s", name, client, got, want)
		}
		compared++
	}
}
