package steer_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"

	"pgregory.net/rapid"
)

// drawMap gives the policy a map in which no two records have the same selector.
func (m *model) drawMap(t *rapid.T) {
	m.steer.Map = "m"
	seen := map[string]bool{}
	free := func(selector any) bool {
		key := fmt.Sprintf("%T %[1]v", selector)
		defer func() { seen[key] = true }()
		return !seen[key]
	}
	var labels []string
	for i := range len(m.sites) {
		labels = append(labels, siteLabel(i))
	}
	for range rapid.IntRange(1, 6).Draw(t, "map records") {
		r := steertxt.Map{Only: chance(t, 2)}
		for _, s := range rapid.Permutation(labels).Draw(t, "order")[:rapid.IntRange(1, len(labels)).Draw(t, "listed")] {
			if n := len(r.Order); n > 0 && chance(t, 4) {
				r.Order[n-1] += "+" + s
			} else {
				r.Order = append(r.Order, s)
			}
		}
		add := func(list *[]string, kind string, of ...string) {
			if v := rapid.SampledFrom(of).Draw(t, kind); chance(t, 3) && free(kind+v) {
				*list = append(*list, v)
			}
		}
		add(&r.Subdivisions, "subdivision", "US-CA", "US-NY")
		add(&r.Countries, "country", countries...)
		add(&r.Groups, "group", "EU", "EEA")
		add(&r.Continents, "continent", continents...)
		if asn := rapid.Uint32Range(64500, 64502).Draw(t, "asn"); chance(t, 3) && free(asn) {
			r.ASNs = append(r.ASNs, asn)
		}
		for range rapid.IntRange(0, 2).Draw(t, "nets") {
			if p := drawPrefix(t); free(p) {
				r.Nets = append(r.Nets, p)
			}
		}
		if hasSelector(&r) || free("default") {
			m.maps = append(m.maps, r)
		}
	}
}

func hasSelector(r *steertxt.Map) bool {
	return len(r.Nets)+len(r.ASNs)+len(r.Subdivisions)+len(r.Countries)+len(r.Groups)+len(r.Continents) > 0
}

// netRecord returns the record with the longest net= that contains a, or nil.
func (m *model) netRecord(a netip.Addr) (best *steertxt.Map) {
	bits := -1
	for i := range m.maps {
		for _, n := range m.maps[i].Nets {
			if n.Contains(a) && n.Bits() > bits {
				best, bits = &m.maps[i], n.Bits()
			}
		}
	}
	return best
}

// mapRecord returns the most specific record that matches a client, or nil.
func (m *model) mapRecord(a netip.Addr) *steertxt.Map {
	if record := m.netRecord(a); record != nil {
		return record
	}
	r := m.plain(m.placeOf(a))
	for _, matches := range []func(steertxt.Map) bool{
		func(x steertxt.Map) bool { return slices.Contains(x.ASNs, r.asn) },
		func(x steertxt.Map) bool { return slices.Contains(x.Subdivisions, r.country+"-"+r.subdivision) },
		func(x steertxt.Map) bool { return slices.Contains(x.Countries, r.country) },
		func(x steertxt.Map) bool { return r.country == "DE" && slices.Contains(x.Groups, "EU") },
		func(x steertxt.Map) bool { return r.country == "DE" && slices.Contains(x.Groups, "EEA") },
		func(x steertxt.Map) bool { return slices.Contains(x.Continents, r.continent) },
		func(x steertxt.Map) bool { return !hasSelector(&x) },
	} {
		if i := slices.IndexFunc(m.maps, matches); i >= 0 {
			return &m.maps[i]
		}
	}
	return nil
}

// hostOf returns the host of a pool's node. Every other one is in the zone, where it has the address
// a; the name of an outside host spells a.
func hostOf(label string, a netip.Addr) wire.Domain {
	if a.As4()[3]%2 == 0 {
		return wire.Domain(relative(label+".example")) + "\x00"
	}
	return wire.Domain(relative("h"+strings.ReplaceAll(a.String(), ".", "-")+".test")) + "\x00"
}

// addrOf returns a target's address, or the one that its host spells.
func addrOf(t steer.Target) netip.Addr {
	if text, ok := strings.CutSuffix(t.Host, ".test."); ok {
		a, _ := netip.ParseAddr(strings.ReplaceAll(text[1:], "-", "."))
		return a
	}
	return t.Addr
}

// drawPool draws a pool. The oracle treats it as a name with one address for each node.
func drawPool(t *rapid.T) *model {
	m := newModel()
	m.pool = true
	m.drawSites(t)
	for i := range rapid.IntRange(1, 7).Draw(t, "hosts") {
		n := steertxt.Node{
			Version: steertxt.Version2, Addrs: []netip.Addr{siteAddr(0, -1, i+1)},
			Weight: rapid.IntRange(0, 4).Draw(t, "weight"), Drain: chance(t, 8),
		}
		if i == 0 || !chance(t, 8) {
			n.Site = m.anySite(t)
		}
		if chance(t, 3) {
			n.Capacity = rapid.Uint64Range(1, 1000).Draw(t, "capacity")
		}
		label := fmt.Sprintf("n%d", i)
		m.nodes[label], m.addrs[0], m.steer.Pool = n, append(m.addrs[0], n.Addrs...), append(m.steer.Pool, label)
	}
	m.drawChecks(t)
	m.drawSteer(t)
	if m.steer.Answers = 1; m.steer.Empty == steertxt.EmptyAddress {
		m.steer.Empty, m.steer.EmptyAddrs, m.steer.EmptyHost = steertxt.EmptyHost, nil, "\x05sorry\x04test\x00"
	}
	m.drawWorld(t)
	m.drawMoment(t)
	m.drawPressure(t)
	return m
}

// A pool gives the host whose address the oracle would choose.
func TestPoolEqualsOracle(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		m := drawPool(t)
		c := m.serve(t, dir, "www")
		for range 3 {
			for range 6 {
				a := drawClient(t)
				compare(t, m, c, 0, a)
				records, res := c.chooser.Alias(&c.moment, c.rule(t, "www", wire.TypeCNAME), nil)
				var want wire.Domain
				if res.Stage == steer.LastResort {
					want = m.steer.EmptyHost
				} else if res.Stage.HasOwnRecords() {
					want = hostOf(m.steer.Pool[res.Pick[0]], m.addrs[0][res.Pick[0]])
				}
				if got, _, _ := wire.NextRecord(records); string(got) != string(want) {
					t.Fatalf("client %v at stage %v: %q, want %q\n%s", a, res.Stage, got, want, m.text("www"))
				}
			}
			m.drawMoment(t)
			m.drawPressure(t)
			m.bring(c)
		}
	})
}

// No state of health, drain, spill or ramp takes a client with only=yes outside its sites, or gives it
// a NODATA that another client does not get.
func TestOnlyConfines(t *testing.T) {
	dir, confined := t.TempDir(), 0
	rapid.Check(t, func(t *rapid.T) {
		m := drawModel(t)
		m.steer.Policy, m.steer.Order, m.steer.Default, m.steer.CountryOverrides, m.maps = steertxt.PolicyNearest, nil, "", nil, nil
		m.drawMap(t)
		if !slices.ContainsFunc(slices.Concat(m.addrs[:]...), func(a netip.Addr) bool { return m.siteOf(a) != "" }) {
			return
		}
		c := m.serve(t, dir, "www")
		for range 8 {
			m.drawMoment(t)
			m.drawPressure(t)
			m.bring(c)
			for range 8 {
				a, f := drawClient(t), rapid.IntRange(0, 1).Draw(t, "family")
				record := m.mapRecord(a)
				if record == nil || !record.Only || m.addrs[f] == nil {
					continue
				}
				confined++
				c.ask(a, rapid.Uint64().Draw(t, "draw"))
				res := c.chooser.Address(&c.moment, c.program.Rule(0), steer.Family(f), nil)
				for _, got := range picked(m.addrs[f], res) {
					if !slices.Contains(steertxt.Parts(strings.Join(record.Order, "+")), m.siteOf(got)) {
						t.Fatalf("client %v gets %v at stage %v\n%s", a, got, res.Stage, m.text("www"))
					}
				}
				if res.Stage == steer.Nothing && m.these(m.addrs[f], asIs) != nil {
					t.Fatalf("client %v gets NODATA, but others do not\n%s", a, m.text("www"))
				}
			}
		}
	})
	if confined == 0 {
		t.Error("no client had only=yes")
	}
}
