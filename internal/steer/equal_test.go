package steer_test

import (
	"fmt"
	"math"
	"net/netip"
	"os"
	"slices"
	"testing"

	"geodns/internal/base/paged"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"

	"pgregory.net/rapid"
)

// Address selection matches the oracle for random zones, locations, verdicts, drains and clients.
func TestEqualsOracle(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) { equalsOracle(t, dir) })
}

// FuzzEqualsOracle is the coverage-guided version of TestEqualsOracle.
func FuzzEqualsOracle(f *testing.F) {
	f.Fuzz(rapid.MakeFuzz(func(t *rapid.T) {
		dir, err := os.MkdirTemp("", "steer")
		if err != nil {
			t.Fatalf("making a folder for the networks file: %v", err)
		}
		defer func() { _ = os.RemoveAll(dir) }()
		equalsOracle(t, dir)
	}))
}

func equalsOracle(t *rapid.T, dir string) {
	m := drawModel(t)
	c := m.serve(t, dir, "www")
	for range 4 {
		for f := range m.addrs {
			if len(m.addrs[f]) == 0 {
				continue
			}
			if got := c.addrs(t, "www", steer.Family(f)); !slices.Equal(got, m.addrs[f]) {
				t.Fatalf("the zone has %v, not %v", got, m.addrs[f])
			}
			for range 8 {
				compare(t, m, c, f, drawClient(t))
			}
			compare(t, m, c, f, netip.Addr{})
		}
		m.drawMoment(t)
		m.drawPressure(t)
		m.bring(c)
	}
}

// serve compiles the model and applies its runtime state.
func (m *model) serve(t fataler, dir, owner string) *cluster {
	t.Helper()
	c := serve(t, m.text(owner), rankings(tableOf(t, dir, m.csv())))
	m.bring(c)
	return c
}

// bring applies the model's runtime state to a cluster.
func (m *model) bring(c *cluster) {
	c.judge(func(a netip.Addr, check string) health.State { return m.verdict[probed{a, check}] })
	c.drain(func(name string, _ bool) bool { return m.drained[name] })
	b := *c.moment.LiveProgram
	if len(m.drained) == 0 {
		b.Drained = nil
	}
	b.Now = paged.Of([]*steer.QueryState{{Active: uint8(m.active + 1), Forced: m.forced, Kept: m.keptBits()}}) // 0 means no active step
	c.moment.LiveProgram = &b
	m.press(c)
	c.reach(func(a netip.Addr, check string) bool { return m.reached[probed{a, check}] })
}

func (c *cluster) ask(a netip.Addr, draw uint64) {
	c.moment.Draw, c.moment.NoClient = draw, !a.IsValid()
	if a.IsValid() {
		c.moment.Client = clientOf(a)
	}
	c.chooser.Reset()
}

func compare(t *rapid.T, m *model, c *cluster, f int, a netip.Addr) {
	r := c.program.Rule(0)
	draw := rapid.Uint64().Draw(t, "draw")
	c.ask(a, draw)
	got := c.chooser.Address(&c.moment, r, steer.Family(f), nil)
	answer := picked(m.addrs[f], got)
	want := m.choose(f, a)
	site := c.program.SiteName(r, got.Site)
	if got.Stage != want.stage || site != want.site || int(got.Scope) != want.scope {
		t.Fatalf("client %v, family %d: %v at %q with scope %d; want %v at %q with scope %d\n%s\n%s",
			a, f, got.Stage, site, got.Scope, want.stage, want.site, want.scope, m.text("www"), m.csv())
	}
	if wrong := m.misordered(f, answer, &want, a); wrong != "" {
		t.Fatalf("client %v, family %d: %v of %v: %s\n%s", a, f, answer, want.candidates, wrong, m.text("www"))
	}
	c.ask(a, draw)
	var trace steer.Trace
	told := c.chooser.Address(&c.moment, r, steer.Family(f), &trace)
	if again := picked(m.addrs[f], told); !slices.Equal(again, answer) || told.Stage != got.Stage || told.Site != got.Site || told.Scope != got.Scope {
		t.Fatalf("with a trace, the answer is %v, %+v; want %v, %+v as without one", again, told, answer, got)
	}
	if got.Stage.HasOwnRecords() {
		var list []netip.Addr
		for _, i := range trace.Picked {
			list = append(list, m.addrs[f][i])
		}
		if !slices.Equal(list, answer) {
			t.Fatalf("the trace lists %v, but the answer is %v", list, answer)
		}
		if m.steer.Pick == steertxt.PickWeighted {
			if wrong := m.unlikely(f, want.candidates, r.Chances(steer.Family(f), trace.Candidates)); wrong != "" {
				t.Fatalf("family %d: %s\n%s", f, wrong, m.text("www"))
			}
		}
	}
}

// misordered describes any error in the choice, number or order of an answer's records.
func (m *model) misordered(f int, answer []netip.Addr, want *outcome, a netip.Addr) string {
	count, candidates := want.count, want.candidates
	if m.steer.Pick == steertxt.PickWeighted {
		// A record of weight 0 is used only if nothing else is left.
		heavy := slices.DeleteFunc(slices.Clone(want.candidates), func(x netip.Addr) bool { return m.share(f, x, want.candidates) == 0 })
		if len(heavy) > 0 {
			candidates, count = heavy, min(count, len(heavy))
		}
	}
	if len(answer) != count {
		return fmt.Sprintf("%d records, not %d", len(answer), count)
	}
	for i, x := range answer {
		if !slices.Contains(candidates, x) || slices.Contains(answer[:i], x) {
			return x.String() + " is no candidate, or stands twice"
		}
	}
	severalSites := func(list []netip.Addr) bool {
		return slices.ContainsFunc(list, func(x netip.Addr) bool { return m.siteOf(x) != m.siteOf(list[0]) })
	}
	switch {
	case m.steer.Pick == steertxt.PickWeighted:
	case count >= 2 && count < len(candidates) && severalSites(candidates):
		if !severalSites(answer) {
			return "they are all at one site"
		}
	case m.steer.Pick == steertxt.PickSticky && a.IsValid():
	default:
		for i := 1; i < len(answer); i++ {
			at := slices.Index(candidates, answer[i-1])
			if candidates[(at+1)%len(candidates)] != answer[i] {
				return "they don't follow each other in turn"
			}
		}
	}
	return ""
}

// share returns a record's weight relative to the other candidates. An explicit address or node
// weight applies directly. A site's weight is divided among its nodes and defaults to their number.
func (m *model) share(f int, x netip.Addr, found []netip.Addr) float64 {
	named := func(what string) (float64, bool) {
		for _, w := range m.steer.Weights {
			if what != "" && w.What == what {
				return float64(w.Weight), true
			}
		}
		return 0, false
	}
	if n, ok := named(x.String()); ok {
		return n
	}
	// A node's records share its weight, except those with an explicit weight.
	perNode := func(x netip.Addr, weight float64) float64 {
		if node := m.nodeOf(x); node != "" {
			records := 0
			for _, o := range m.addrs[f] {
				if _, alone := named(o.String()); !alone && m.nodeOf(o) == node {
					records++
				}
			}
			return weight / float64(records)
		}
		return weight
	}
	if n, ok := m.weightInOtherFamily(f, x, named); ok {
		return perNode(x, n)
	}
	if n, ok := named(m.nodeOf(x)); ok {
		return perNode(x, n)
	}
	own := func(x netip.Addr) float64 {
		if node := m.nodeOf(x); node != "" {
			return perNode(x, float64(m.nodes[node].Weight))
		}
		return 1
	}
	site := m.siteOf(x)
	sites := slices.ContainsFunc(m.steer.Weights, func(w steertxt.Weight) bool { _, ok := m.sites[w.What]; return ok })
	if site == "" || !sites || own(x) == 0 {
		return own(x)
	}
	whole, live, nodes := 0.0, 0.0, map[string]bool{}
	for _, o := range m.at(f, site) {
		_, alone := named(o.String())
		_, nodeAlone := named(m.nodeOf(o))
		_, twinAlone := m.weightInOtherFamily(f, o, named)
		if alone || nodeAlone || twinAlone || own(o) == 0 {
			continue
		}
		whole += own(o)
		if slices.Contains(found, o) {
			live += own(o)
		}
		if node := m.nodeOf(o); node != "" {
			nodes[node] = true
		} else {
			nodes[o.String()] = true
		}
	}
	if n, ok := named(site); ok {
		return n * own(x) / live
	}
	return float64(len(nodes)) * own(x) / whole
}

// weightInOtherFamily returns the IPv4 weight of the node of an IPv6 address x, if only IPv4 addresses
// are named.
func (m *model) weightInOtherFamily(f int, x netip.Addr, named func(string) (float64, bool)) (sum float64, ok bool) {
	node := m.nodeOf(x)
	isNamed := func(a netip.Addr) bool {
		_, ok := named(a.String())
		return ok && node != "" && m.nodeOf(a) == node
	}
	if x.Is4() || slices.ContainsFunc(m.addrs[f], isNamed) || !slices.ContainsFunc(m.addrs[1-f], isNamed) {
		return 0, false
	}
	for _, a := range m.addrs[1-f] {
		if m.nodeOf(a) != node {
			continue
		}
		if isNamed(a) {
			sum += m.share(1-f, a, nil)
		} else if n, listed := named(node); !ok && listed {
			sum, ok = sum+n, true
		} else if !ok {
			sum, ok = sum+float64(m.nodes[node].Weight), true
		}
	}
	return sum, true
}

// unlikely describes any probability that does not match the record's weight.
func (m *model) unlikely(f int, found []netip.Addr, chances []float64) string {
	sum := 0.0
	for _, x := range found {
		sum += m.share(f, x, found)
	}
	if sum == 0 && chances == nil {
		return ""
	}
	for i, x := range found {
		if want := m.share(f, x, found) / sum; math.Abs(chances[i]-want) > 1e-6 {
			return fmt.Sprintf("%v comes first in %v of all, not in %v", x, chances[i], want)
		}
	}
	return ""
}

// CNAME selection matches the oracle.
func TestAliasEqualsOracle(t *testing.T) {
	dir := t.TempDir()
	rapid.Check(t, func(t *rapid.T) {
		m := newModel()
		m.drawSites(t)
		m.drawWorld(t)
		s := &m.steer
		for i := range len(m.sites) {
			if chance(t, 2) || len(s.CNAMEs) == 0 {
				s.CNAMEs = append(s.CNAMEs, steertxt.CNAME{Site: siteLabel(i), Target: wire.Domain(relative(siteLabel(i)+".test")) + "\x00"})
			}
		}
		s.Policy = steertxt.PolicyNearest
		if chance(t, 3) {
			s.Policy, s.Empty = steertxt.PolicyFailover, steertxt.EmptyHold
			for _, n := range s.CNAMEs {
				s.Order = append(s.Order, n.Site)
			}
		} else {
			m.drawPolicy(t)
		}
		m.drawMoment(t)
		m.active, m.forced = -1, false
		c := m.serve(t, dir, "cdn")
		r := c.rule(t, "cdn", wire.TypeCNAME)
		for range 8 {
			a := drawClient(t)
			c.ask(a, rapid.Uint64().Draw(t, "draw"))
			got, res := c.chooser.Alias(&c.moment, r, nil)
			site, target, scope := m.alias(a)
			if name := c.program.SiteName(r, res.Site); name != site || int(res.Scope) != scope || (got == nil) != (target == "") {
				t.Fatalf("client %v: %q, scope %d, %q; want %q, scope %d\n%s\n%s", a, name, res.Scope, got, site, scope, m.text("cdn"), m.csv())
			}
			if got != nil && string(got[2:]) != target {
				t.Fatalf("client %v: %q; want %q", a, got, target)
			}
		}
	})
}

// alias returns the chosen site, its CNAME target and the scope.
func (m *model) alias(a netip.Addr) (site, target string, scope int) {
	steps := m.steer.Order
	if m.steer.Policy == steertxt.PolicyNearest {
		scope = m.scope(a, m.nearKey)
		steps, _ = m.order(a)
		serves := func(s string) bool {
			return !m.sites[s].Drain && !m.drained[s] && slices.ContainsFunc(m.steer.CNAMEs, func(n steertxt.CNAME) bool { return n.Site == s })
		}
		if len(steps) > nearSteps && !slices.ContainsFunc(steps[:nearSteps], serves) {
			scope = m.scope(a, m.placeKey)
		}
		if steps == nil && m.steer.Default != "" {
			steps = []string{m.steer.Default}
		}
	}
	for _, s := range steps {
		for _, n := range m.steer.CNAMEs {
			if n.Site == s && !m.sites[s].Drain && !m.drained[s] {
				return s, string(n.Target), scope
			}
		}
	}
	return "", "", scope
}

// Within a priority, answers= selects SRV records by weight (RFC 2782), and rarely one of weight 0.
// MX records are equally likely.
func TestFewTargetsByWeight(t *testing.T) {
	c := serve(t, top+`_sip._tcp SRV 10 30 5060 a.elsewhere.test.
_sip._tcp SRV 10 10 5060 b.elsewhere.test.
_sip._tcp SRV 10 0 5060 c.elsewhere.test.
_sip._tcp SRV 20 9 5060 d.elsewhere.test.
_sip._tcp._steer TXT "v=steer2; type=SRV; answers=1; check=none"
mail MX 10 a.elsewhere.test.
mail MX 10 b.elsewhere.test.
mail._steer TXT "v=steer2; type=MX; answers=1; check=none"
`, noWorld(t))
	for _, tt := range []struct {
		name  string
		typ   wire.Type
		wants []float64
	}{
		{"_sip._tcp", wire.TypeSRV, []float64{0.75, 0.25, 0, 1}},
		{"mail", wire.TypeMX, []float64{0.5, 0.5}},
	} {
		const n = 20_000
		counts := make([]float64, len(tt.wants))
		for i := range uint64(n) {
			c.ask(netip.Addr{}, i*0x9e3779b97f4a7c15)
			for _, at := range c.chooser.FilterHosts(&c.moment, c.rule(t, tt.name, tt.typ), nil).Pick {
				counts[at]++
			}
		}
		for i, want := range tt.wants {
			if got := counts[i] / n; math.Abs(got-want) > 0.02 {
				t.Errorf("%s: record %d is in %.3f of the answers, want %.3f", tt.name, i, got, want)
			}
		}
	}
}
