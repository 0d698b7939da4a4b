package steer_test

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/steer"

	"pgregory.net/rapid"
)

// model is the oracle's input: a zone, geolocation data and runtime state, as plain lists and maps.
type model struct {
	sites   map[string]steertxt.Site
	nodes   map[string]steertxt.Node
	checks  map[string]steertxt.Check
	steer   steertxt.Steer // the policy for www or cdn
	maps    []steertxt.Map // the records of the policy's map
	pool    bool           // each node stands for a host, and its one address for the host's name
	addrs   [2][]netip.Addr
	world   []region
	verdict map[probed]health.State
	reached map[probed]bool // down, but some name server reaches it
	drained map[string]bool // nodes and sites, by label
	active  int             // the active failover step, or -1
	forced  bool            // the active step is used regardless of health
	kept    []netip.Addr    // the last live addresses, for empty=hold
	pressure
}

type probed struct {
	addr  netip.Addr
	check string
}

// region is an operator-defined network with a location.
type region struct {
	net         netip.Prefix
	country     string
	subdivision string
	continent   string
	asn         uint32
	located     bool
	lat, lon    float64
}

var (
	countries  = []string{"US", "CA", "GB", "DE", "CN"}
	continents = []string{"NA", "EU", "AS"}
)

func chance(t *rapid.T, n int) bool { return rapid.IntRange(0, n-1).Draw(t, "chance") == n-1 }

func some[T any](t *rapid.T, of []T, most int) (out []T) {
	for _, x := range of {
		if len(out) < most && rapid.Bool().Draw(t, "some") {
			out = append(out, x)
		}
	}
	return out
}

// siteAddr returns an address in a site's network, or outside all sites if site is -1.
func siteAddr(f, site, host int) netip.Addr {
	if site < 0 {
		site = 200
	}
	if f == 0 {
		return netip.AddrFrom4([4]byte{10, byte(site), 1, byte(host)})
	}
	return netip.AddrFrom16([16]byte{0x20, 1, 0xd, 0xb8, 5: byte(site), 15: byte(host)})
}

func siteLabel(i int) string { return fmt.Sprintf("s%d", i) }

// degrees generates a scattered coordinate. The regular numbers that rapid prefers would make many
// points equidistant.
func degrees(t *rapid.T, most uint32) float64 {
	n := rapid.Uint32().Draw(t, "degrees")
	return float64((n*2654435761+0x5bd1e995)%(2*most*1e4))/1e4 - float64(most)
}

func (m *model) drawSites(t *rapid.T) {
	n := rapid.IntRange(1, 5).Draw(t, "sites")
	if chance(t, 6) {
		n = rapid.IntRange(9, 13).Draw(t, "many sites")
	}
	for i := range n {
		s := steertxt.Site{Drain: chance(t, 10)}
		if chance(t, 3) {
			s.Capacity = rapid.Uint64Range(1, 1000).Draw(t, "capacity")
		}
		for f := range 2 {
			s.Nets = append(s.Nets, netip.PrefixFrom(siteAddr(f, i, 0), []int{16, 48}[f]).Masked())
		}
		// Claim one host from the next site's network, to test longest-prefix matching.
		if chance(t, 3) {
			a := siteAddr(0, (i+1)%n, 1)
			s.Nets = append(s.Nets, netip.PrefixFrom(a, 32))
		}
		if !chance(t, 4) {
			s.Placed, s.Lat, s.Lon = true, degrees(t, 89), degrees(t, 179)
		}
		s.Countries = some(t, countries, 1)
		s.Continents = some(t, continents, 1)
		if chance(t, 3) {
			s.Subdivisions = []string{rapid.SampledFrom([]string{"US-CA", "US-NY"}).Draw(t, "subdivision")}
		}
		if chance(t, 3) {
			s.ASNs = []uint32{rapid.Uint32Range(64500, 64502).Draw(t, "asn")}
		}
		m.sites[siteLabel(i)] = s
	}
}

func (m *model) drawNodes(t *rapid.T, all []netip.Addr) {
	free := rapid.Permutation(all).Draw(t, "free")
	for i := range rapid.IntRange(0, 3).Draw(t, "nodes") {
		k := min(rapid.IntRange(1, 2).Draw(t, "addrs"), len(free))
		if k == 0 {
			return
		}
		n := steertxt.Node{Version: steertxt.Version2, Addrs: free[:k], Weight: rapid.IntRange(0, 4).Draw(t, "weight"), Drain: chance(t, 8)}
		free = free[k:]
		if chance(t, 2) {
			n.Capacity = rapid.Uint64Range(1, 1000).Draw(t, "capacity")
		}
		for p := range rapid.IntRange(0, 3).Draw(t, "probes") {
			n.Probes = append(n.Probes, netip.AddrFrom4([4]byte{172, 16, byte(i), byte(p)}))
		}
		if len(n.Probes) > 0 {
			n.Need = rapid.IntRange(1, len(n.Probes)).Draw(t, "need")
			n.ProbeAddr = chance(t, 3)
		}
		if chance(t, 3) {
			n.Site = siteLabel(rapid.IntRange(0, len(m.sites)-1).Draw(t, "site"))
		}
		m.nodes[fmt.Sprintf("n%d", i)] = n
	}
}

func (m *model) drawAddrs(t *rapid.T) {
	for f := range 2 {
		for i := range rapid.IntRange(1-f, 7).Draw(t, "records") {
			site := rapid.IntRange(0, len(m.sites)-1).Draw(t, "site")
			if chance(t, 10) {
				site = -1
			}
			m.addrs[f] = append(m.addrs[f], siteAddr(f, site, i+1))
		}
	}
}

// anySite returns the label of a random site.
func (m *model) anySite(t *rapid.T) string {
	return siteLabel(rapid.IntRange(0, len(m.sites)-1).Draw(t, "site"))
}

// thing returns a random site label, node label or address.
func (m *model) thing(t *rapid.T) string {
	switch rapid.IntRange(0, 3).Draw(t, "thing") {
	case 0:
		if n := len(m.nodes); n > 0 {
			return fmt.Sprintf("n%d", rapid.IntRange(0, n-1).Draw(t, "node"))
		}
	case 1:
		if m.pool {
			return "n0"
		}
		all := append(append([]netip.Addr(nil), m.addrs[0]...), m.addrs[1]...)
		return rapid.SampledFrom(all).Draw(t, "address").String()
	}
	return m.anySite(t)
}

func (m *model) drawChecks(t *rapid.T) {
	m.checks["c0"] = steertxt.Check{Type: steertxt.CheckTCP, Port: 80}
	m.checks["c1"] = steertxt.Check{Type: steertxt.CheckMySQL, Use: "db"}
	if chance(t, 3) {
		c := m.checks["c1"]
		c.Role = steertxt.RoleWritable
		m.checks["c1"] = c
	}
	if chance(t, 3) {
		m.checks["c0"] = steertxt.Check{Type: steertxt.CheckAgent, Port: 80}
	}
	m.steer.Check = some(t, []string{"c0", "c1"}, 2)
}

func (m *model) drawSteer(t *rapid.T) {
	s := &m.steer
	s.Policy = steertxt.Policy(rapid.IntRange(0, 2).Draw(t, "policy"))
	s.Pick = steertxt.Pick(rapid.IntRange(0, 2).Draw(t, "pick"))
	s.Answers = rapid.SampledFrom([]int{0, 1, 2, 3, 7}).Draw(t, "answers")
	if chance(t, 3) {
		s.Ramp = time.Minute
	}
	switch rapid.IntRange(0, 3).Draw(t, "floor") {
	case 0:
		s.Floor.Percent = rapid.IntRange(1, 100).Draw(t, "percent")
	case 1:
		s.Floor.Count = rapid.IntRange(1, 4).Draw(t, "count")
	}
	switch rapid.IntRange(0, 4).Draw(t, "empty") {
	case 0:
		s.Empty = steertxt.EmptyNone
	case 1:
		s.Empty, s.EmptyAddrs = steertxt.EmptyAddress, []netip.Addr{netip.MustParseAddr("203.0.113.1")}
	case 2:
		s.Empty = steertxt.EmptyHold
	default:
		if s.Policy == steertxt.PolicyFailover {
			s.Empty = steertxt.EmptyHold
		}
	}
	seen := map[string]bool{}
	if s.Pick == steertxt.PickWeighted {
		for range rapid.IntRange(0, 3).Draw(t, "weights") {
			if what := m.thing(t); !seen[what] {
				seen[what] = true
				s.Weights = append(s.Weights, steertxt.Weight{What: what, Weight: rapid.IntRange(0, 5).Draw(t, "weight")})
			}
		}
	}
	m.drawPolicy(t)
}

func (m *model) drawPolicy(t *rapid.T) {
	s := &m.steer
	seen := map[string]bool{}
	switch s.Policy {
	case steertxt.PolicyNearest:
		if s.CNAMEs == nil && chance(t, 2) {
			m.drawMap(t)
		} else if chance(t, 2) {
			s.Default = m.anySite(t)
		}
		for _, c := range some(t, countries, 2) {
			s.CountryOverrides = append(s.CountryOverrides, steertxt.CountryOverride{Country: c, Site: m.anySite(t)})
		}
	case steertxt.PolicyFailover:
		for range rapid.IntRange(1, 4).Draw(t, "steps") {
			if what := m.thing(t); !seen[what] && m.matches(what) {
				seen[what] = true
				if n := len(s.Order); n > 0 && !m.writers() && chance(t, 3) {
					s.Order[n-1] += "+" + what
				} else {
					s.Order = append(s.Order, what)
				}
			}
		}
		if s.Order == nil {
			s.Order = []string{map[bool]string{false: m.addrs[0][0].String(), true: "n0"}[m.pool]}
		}
	}
}

// matches reports whether what names a site or identifies a record.
func (m *model) matches(what string) bool {
	if _, ok := m.sites[what]; ok {
		return true
	}
	for f := range 2 {
		for _, a := range m.addrs[f] {
			if a.String() == what && !m.pool || m.nodeOf(a) == what {
				return true
			}
		}
	}
	return false
}

func (m *model) drawWorld(t *rapid.T) {
	seen := map[netip.Prefix]bool{}
	// The oracle does not unwrap Teredo, 6to4 or NAT64, so cover them with operator-defined
	// networks.
	for _, text := range []string{"2001::/32", "2002::/16", "64:ff9b::/96"} {
		r := region{net: netip.MustParsePrefix(text), asn: 64999}
		m.world, seen[r.net] = append(m.world, r), true
	}
	for range rapid.IntRange(0, 12).Draw(t, "regions") {
		r := region{net: drawPrefix(t)}
		if seen[r.net] {
			continue
		}
		seen[r.net] = true
		if chance(t, 2) {
			r.country = rapid.SampledFrom(countries).Draw(t, "country")
			if r.country == "US" && chance(t, 2) {
				r.subdivision = rapid.SampledFrom([]string{"CA", "NY"}).Draw(t, "subdivision")
			}
		}
		if chance(t, 2) {
			r.continent = rapid.SampledFrom(continents).Draw(t, "continent")
		}
		if chance(t, 2) {
			r.asn = rapid.Uint32Range(64500, 64502).Draw(t, "asn")
		}
		if !chance(t, 3) {
			r.located, r.lat, r.lon = true, degrees(t, 89), degrees(t, 179)
		}
		m.world = append(m.world, r)
	}
}

// drawPrefix draws from a small set, so that prefixes are often nested or adjacent.
func drawPrefix(t *rapid.T) netip.Prefix {
	a := drawClient(t)
	bits := rapid.IntRange(0, a.BitLen()).Draw(t, "bits")
	p, _ := a.Prefix(bits)
	return p
}

func drawClient(t *rapid.T) netip.Addr {
	few := rapid.SampledFrom([]byte{0, 1, 0x80, 0x81, 0xff})
	if rapid.Bool().Draw(t, "v4") {
		return netip.AddrFrom4([4]byte{few.Draw(t, "a"), few.Draw(t, "b"), few.Draw(t, "c"), few.Draw(t, "d")})
	}
	b := [16]byte{0x20, few.Draw(t, "b"), few.Draw(t, "c")}
	b[7], b[8], b[15] = few.Draw(t, "h"), few.Draw(t, "i"), few.Draw(t, "p")
	return netip.AddrFrom16(b)
}

func (m *model) drawMoment(t *rapid.T) {
	clear(m.drained)
	m.forced, m.kept = false, nil
	if m.active = -1; chance(t, 3) {
		// Everything is up.
		for p := range m.verdict {
			m.verdict[p] = health.Up
			m.reached[p] = false
		}
		if len(m.verdict) > 0 {
			return
		}
	}
	likely := rapid.SampledFrom([]health.State{health.Up, health.Unknown, health.Down}).Draw(t, "likely")
	probe := func(addrs []netip.Addr) {
		for _, a := range addrs {
			for _, c := range []string{"c0", "c1"} {
				v := likely
				if chance(t, 3) {
					v = health.State(rapid.IntRange(0, 3).Draw(t, "verdict"))
				}
				m.verdict[probed{a, c}] = v
				m.reached[probed{a, c}] = v == health.Down && chance(t, 4)
			}
		}
	}
	probe(m.addrs[0])
	probe(m.addrs[1])
	for i := range 3 {
		probe(m.nodes[fmt.Sprintf("n%d", i)].Probes)
		if chance(t, 8) {
			m.drained[fmt.Sprintf("n%d", i)] = true
		}
	}
	drains := rapid.SampledFrom([]int{2, 8}).Draw(t, "drains")
	for i := range len(m.sites) {
		if chance(t, drains) {
			m.drained[siteLabel(i)] = true
		}
	}
	if n := len(m.steer.Order); n > 0 && chance(t, 3) {
		m.active = rapid.IntRange(0, n-1).Draw(t, "active")
		m.forced = chance(t, 3)
	}
	if m.steer.Empty == steertxt.EmptyHold && m.steer.Policy != steertxt.PolicyFailover && !chance(t, 4) {
		m.kept = append(some(t, m.addrs[0], 7), some(t, m.addrs[1], 7)...)
	}
}

// keptBits returns the last live records as bitsets.
func (m *model) keptBits() (k steer.LastLiveSet) {
	mark := func(of, i int) {
		if k[of] == nil {
			k[of] = make([]uint64, 1)
		}
		k[of][0] |= 1 << i
	}
	for f := range m.addrs {
		for i, a := range m.addrs[f] {
			if slices.Contains(m.kept, a) {
				mark(f, i)
			}
		}
	}
	return k
}

func newModel() *model {
	return &model{
		steer: steertxt.Steer{Version: steertxt.Version2},
		sites: map[string]steertxt.Site{}, nodes: map[string]steertxt.Node{}, checks: map[string]steertxt.Check{},
		verdict: map[probed]health.State{}, reached: map[probed]bool{}, drained: map[string]bool{}, active: -1,
	}
}

// drawModel draws a name with addresses.
func drawModel(t *rapid.T) *model {
	m := newModel()
	m.drawSites(t)
	m.drawAddrs(t)
	m.drawNodes(t, append(append([]netip.Addr(nil), m.addrs[0]...), m.addrs[1]...))
	m.drawChecks(t)
	m.drawSteer(t)
	if m.steer.Policy == steertxt.PolicyNearest && len(m.used()) == 0 {
		t.Skip("policy=nearest needs a site") // rapid draws another case instead
	}
	m.drawWorld(t)
	m.drawMoment(t)
	m.drawPressure(t)
	return m
}

// csv returns the regions as a networks file.
func (m *model) csv() string {
	var b strings.Builder
	b.WriteString("prefix,country,subdivision,lat,lon,asn,continent\n")
	for _, r := range m.world {
		lat, lon, asn := "", "", ""
		if r.located {
			lat, lon = fmt.Sprintf("%.4f", r.lat), fmt.Sprintf("%.4f", r.lon)
		}
		if r.asn != 0 {
			asn = fmt.Sprint(r.asn)
		}
		fmt.Fprintf(&b, "%s,%s,%s,%s,%s,%s,%s\n", r.net, r.country, r.subdivision, lat, lon, asn, r.continent)
	}
	return b.String()
}

// text returns the zone file.
func (m *model) text(owner string) string {
	var b strings.Builder
	b.WriteString(top)
	for i := range len(m.sites) {
		fmt.Fprintf(&b, "%s._site TXT %s\n", siteLabel(i), txt(m.sites[siteLabel(i)].String()))
	}
	for label, n := range m.nodes {
		if m.pool {
			fmt.Fprintf(&b, "%s A %s\n", label, n.Addrs[0])
			n.Target, n.Addrs = hostOf(label, n.Addrs[0]), nil
		}
		fmt.Fprintf(&b, "%s._node TXT %q\n", label, n.String())
	}
	for i, record := range m.maps {
		fmt.Fprintf(&b, "%sm._map TXT %s\n", []string{"", "more."}[i%2], txt(record.String()))
	}
	fmt.Fprintf(&b, "c0._check TXT \"v=check2; type=%s; port=80\"\n", cmp.Or(m.checks["c0"].Type, steertxt.CheckTCP))
	role := ""
	if m.checks["c1"].Role == steertxt.RoleWritable {
		role = "; role=writable"
	}
	fmt.Fprintf(&b, "c1._check TXT \"v=check2; type=mysql; use=db%s\"\n", role)
	for f, typ := range []string{"A", "AAAA"} {
		for _, a := range m.addrs[f] {
			if !m.pool {
				fmt.Fprintf(&b, "%s %s %s\n", owner, typ, a)
			}
		}
	}
	if len(m.steer.CNAMEs) > 0 || m.pool {
		fmt.Fprintf(&b, "%s CNAME elsewhere.test.\n", owner)
	}
	fmt.Fprintf(&b, "%s._steer TXT %s\n", owner, txt(m.steer.String()))
	return b.String()
}

// txt formats s as the strings of a TXT record.
func txt(s string) string {
	var parts []string
	for part := range slices.Chunk([]byte(s), 200) {
		parts = append(parts, fmt.Sprintf("%q", part))
	}
	return strings.Join(parts, " ")
}
