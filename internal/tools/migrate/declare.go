package migrate

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/egress"
	"geodns/internal/base/lists"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
)

// declared holds the sites, nodes and maps of all policies. One zone declares them, and the others
// refer to it, so that one drain takes a site out everywhere.
type declared struct {
	im    *Import
	home  *Zone
	specs map[*Policy]steertxt.Steer

	units  map[string]*unit
	sites  []*site
	byName map[string][]*site // by preferred label
	labels names              // of sites and nodes
	nodes  strings.Builder
	maps   strings.Builder
	mapped map[string]string // labels of maps, by preferred label and text

	lastResorts map[[2]string]wire.Domain // by apex and outside host

	// resources holds the names of the resources, and firstResources those that have their addresses.
	resources      map[resourceKey][]byte
	firstResources map[*Policy][]byte
	groupNodes     map[*Policy]bool  // see hasGroupNodes
	soleUsers      map[*Policy]*Zone // nil for a resource of several zones
	resourceText   map[*Zone]*strings.Builder
}

// unit is an address, or a host in one group: the smallest thing that belongs to a site.
type unit struct {
	Member
	// groups holds, for each policy that has the unit, the indexes of its groups there.
	groups map[*Policy][]int
	first  *Group // the first group that needs a site
	site   *site
	node   string // label, once it is declared
	// enabled and groupEnabled are set if some policy has not disabled it, or its group.
	enabled, groupEnabled bool
}

type site struct {
	label string
	spec  steertxt.Site
	// groups is the union of its units' groups, which agree.
	groups map[*Policy][]int
}

func declare(im *Import) *declared {
	d := &declared{
		im: im, specs: map[*Policy]steertxt.Steer{}, units: map[string]*unit{}, byName: map[string][]*site{},
		labels: names{}, mapped: map[string]string{}, lastResorts: map[[2]string]wire.Domain{},
		resources: map[resourceKey][]byte{}, firstResources: map[*Policy][]byte{}, groupNodes: map[*Policy]bool{},
		soleUsers: map[*Policy]*Zone{}, resourceText: map[*Zone]*strings.Builder{},
	}
	var policies []*Policy
	most := 0
	for _, z := range im.zones {
		n := 0
		z.steered(func(s *Steered) {
			for _, p := range s.Policies {
				if p.static() {
					continue
				}
				if p.declares() {
					n++
				}
				if _, ok := d.specs[p]; !ok {
					d.specs[p], policies = p.Steer, append(policies, p)
				}
			}
		})
		if n > most {
			d.home, most = z, n
		}
	}
	d.home = cmp.Or(d.findUsers(), d.home)
	for _, u := range d.collect(policies) {
		d.place(u)
	}
	special, probed := egress.New(nil), map[string]bool{}
	for _, p := range policies {
		d.dropDisabled(p)
		d.groupNodes[p] = d.hasGroupNodes(p)
		d.specs[p] = d.spec(p)
		for _, m := range p.members {
			if len(p.Steer.Check) > 0 && m.Host == "" && special.Check(m.Addr) != nil {
				probed[m.String()] = true
			}
		}
	}
	if len(probed) > 0 {
		im.Settings.Comment("A private address that is not listed counts as down only after it has once replied to a probe.", "probe-allow")
		im.Settings.Set(List(slices.Sorted(maps.Keys(probed))...), "probe-allow")
	}
	return d
}

func unitKey(g *Group, m *Member) string {
	if m.Host == "" {
		return m.String()
	}
	return g.Name + "\x00" + m.String()
}

// collect creates the units, and returns those that need a site.
func (d *declared) collect(policies []*Policy) (placed []*unit) {
	for _, p := range policies {
		for i := range p.Groups {
			g := &p.Groups[i]
			for _, m := range g.Members {
				u := d.units[unitKey(g, &m)]
				if u == nil {
					u = &unit{Member: m, groups: map[*Policy][]int{}}
					d.units[unitKey(g, &m)] = u
				}
				u.enabled = u.enabled || !m.Down
				u.groupEnabled = u.groupEnabled || !g.Down
				o := &u.Overrides
				o.Ports = union(o.Ports, m.Overrides.Ports)
				o.Hosts = union(o.Hosts, m.Overrides.Hosts)
				o.Paths = union(o.Paths, m.Overrides.Paths)
				if len(p.Groups) == 1 || p.Steer.Policy == steertxt.PolicyAll {
					continue
				}
				u.groups[p] = lists.AppendNew(u.groups[p], i)
				if u.first == nil && g.Name != "" {
					u.first = g
					placed = append(placed, u)
				}
			}
		}
	}
	// An address in only one group gives that group's name to its site.
	shared := func(u *unit) (n int) {
		for _, groups := range u.groups {
			n = max(n, len(groups))
		}
		return n
	}
	slices.SortStableFunc(placed, func(a, b *unit) int { return shared(a) - shared(b) })
	return placed
}

func union(list, more []steertxt.Override) []steertxt.Override {
	for _, o := range more {
		if !slices.Contains(list, o) {
			list = append(slices.Clip(list), o)
		}
	}
	return list
}

// place assigns a unit to a site. An address has one site in geodns, so a group is split into several
// sites where its addresses are in different groups elsewhere.
func (d *declared) place(u *unit) {
	name := Label(u.first.Name)
	i := slices.IndexFunc(d.byName[name], func(s *site) bool {
		for p, groups := range u.groups {
			if others, ok := s.groups[p]; ok && !slices.Equal(groups, others) {
				return false
			}
		}
		return true
	})
	if i < 0 {
		s := &site{label: d.labels.unique(name, ""), groups: map[*Policy][]int{}, spec: steertxt.Site{Drain: true}}
		i = len(d.byName[name])
		d.sites = append(d.sites, s)
		d.byName[name] = append(d.byName[name], s)
	}
	u.site = d.byName[name][i]
	maps.Copy(u.site.groups, u.groups)
	spec := &u.site.spec
	spec.Drain = spec.Drain && !u.groupEnabled
	if u.Host == "" {
		spec.Nets = append(spec.Nets, netip.PrefixFrom(u.Addr, u.Addr.BitLen()))
	}
}

// dropDisabled removes the members that only some policies have disabled. The others are drained.
func (d *declared) dropDisabled(p *Policy) {
	for i := range p.Groups {
		g := &p.Groups[i]
		kept := slices.DeleteFunc(slices.Clone(g.Members), func(m Member) bool {
			return m.Down && d.units[unitKey(g, &m)].enabled
		})
		if len(kept) == 0 {
			g.Down = true
		} else if len(kept) < len(g.Members) {
			g.Members = kept
			d.im.Differs(p.Pos,
				"some members are disabled here but not for other names; they were left out, and no longer count for thresholds")
		}
	}
}

// node declares a unit as a node, and returns its label.
func (d *declared) node(u *unit) string {
	if u.node == "" {
		first, _, _ := strings.Cut(u.Host.String(), ".")
		u.node = d.labels.unique(Label(cmp.Or(u.Label, first, u.Addr.String())), "")
		n := steertxt.Node{Target: u.Host, Weight: 1, Drain: !u.enabled, Overrides: u.Overrides}
		if u.Host == "" {
			n.Addrs = []netip.Addr{u.Addr}
		} else if u.site != nil {
			n.Site = u.site.label
		}
		d.nodes.WriteString(txt(u.node+"._node", n.String()))
	}
	return u.node
}

// member returns the word for a member in order= and weight=.
func (d *declared) member(g *Group, m *Member) string {
	if m.Host == "" {
		return m.String()
	}
	return d.node(d.units[unitKey(g, m)])
}

// spec completes a policy's tags.
func (d *declared) spec(p *Policy) steertxt.Steer {
	s := p.Steer
	if len(p.Groups) == 1 {
		s.Policy, s.Floor = steertxt.PolicyAll, steertxt.Floor{}
	}
	var steps [][]string
	all := make([]int, len(p.Groups))
	for i := range p.Groups {
		all[i] = i
		if s.Policy != steertxt.PolicyAll {
			steps = append(steps, d.step(p, &p.Groups[i]))
		}
	}
	switch {
	case s.Policy == steertxt.PolicyFailover:
		s.Order = d.order(p, steps, all)
	case s.Policy == steertxt.PolicyNearest && len(p.Routes) > 0:
		s.Map = d.siteMap(p, steps)
	}
	for i := range p.Groups {
		// Without an order for all clients, the group cannot come last.
		if g := &p.Groups[i]; s.Policy == steertxt.PolicyNearest && p.fallback() == nil && d.undrained(p, g) {
			d.im.Differs(p.Pos,
				"%s is disabled here but not for all names, so its nearest clients still get it; "+
					"remove its records, or use geodns drain with --name", g.Name)
		}
	}
	d.addMembers(p, &s)
	return s
}

// addMembers adds the tags that name members: cname=, pool= and weight=.
func (d *declared) addMembers(p *Policy, s *steertxt.Steer) {
	perSite := s.Policy != steertxt.PolicyAll && !p.Flatten &&
		!slices.ContainsFunc(p.Groups, func(g Group) bool { return len(g.Members) > 1 || g.Name == "" })
	heaviest, lightest := 0, math.MaxInt
	weights := map[string]int{}
	for g, m := range p.members {
		// A weight does not matter where a member is alone.
		if first, ok := weights[unitKey(g, m)]; !ok && len(g.Members) > 1 {
			weights[unitKey(g, m)] = m.Weight
		} else if len(g.Members) > 1 && first != m.Weight && s.Pick == steertxt.PickWeighted {
			d.im.Differs(p.Pos, "some addresses have different weights in different places; geodns uses the first for all clients")
		}
		heaviest, lightest = max(heaviest, m.Weight), min(lightest, m.Weight)
		if u := d.units[unitKey(g, m)]; !u.enabled || !u.Overrides.Empty() {
			d.node(u)
			perSite = false
		}
	}
	seen := map[string]bool{}
	for g, m := range p.members {
		if m.Host != "" && perSite {
			s.CNAMEs = append(s.CNAMEs, steertxt.CNAME{Site: d.units[unitKey(g, m)].site.label, Target: m.Host})
			s.Pick, s.Answers = steertxt.PickRotate, 0
			continue
		}
		word := d.member(g, m)
		if seen[word] {
			continue
		}
		seen[word] = true
		if m.Host != "" && !p.Flatten {
			s.Pool, s.Answers = append(s.Pool, word), 0
		}
		if s.Pick == steertxt.PickWeighted && heaviest != lightest {
			written, ok := weights[unitKey(g, m)]
			if !ok {
				written = m.Weight
			}
			weight := math.Ceil(float64(written) * min(1, math.MaxUint16/float64(heaviest)))
			s.Weights = append(s.Weights, steertxt.Weight{What: word, Weight: min(int(weight), math.MaxUint16)})
		}
	}
}

// step returns the sites of a group, or its members if it has no name.
func (d *declared) step(p *Policy, g *Group) (words []string) {
	for _, m := range g.Members {
		if g.Name == "" {
			words = append(words, d.member(g, &m))
			continue
		}
		s := d.units[unitKey(g, &m)].site
		words = append(words, s.label)
		if g.At != nil && !s.spec.Placed {
			s.spec.Placed = true
			s.spec.Lat, s.spec.Lon = g.At[0], g.At[1]
		}
	}
	slices.Sort(words)
	words = slices.Compact(words)
	split := len(words) > 1 && g.Name != ""
	if split && len(p.Steer.Check) > 0 && (p.Steer.Floor != steertxt.Floor{} || g.mixesFamilies()) {
		d.im.Differs(p.Pos,
			"%q became the sites %s, because other names group its addresses differently; its threshold applies to each site, "+
				"so it may fail over later: name and group the addresses alike everywhere, and import again",
			g.Name, strings.Join(words, "+"))
	}
	return words
}

// mixesFamilies reports whether a group has both IPv4 and IPv6 addresses.
func (g *Group) mixesFamilies() bool {
	return slices.ContainsFunc(g.Members, func(m Member) bool { return m.Addr.Is4() != g.Members[0].Addr.Is4() })
}

// undrained reports whether a group is disabled, but cannot be drained.
func (d *declared) undrained(p *Policy, g *Group) bool { return d.ownDrain(g) && !d.groupNodes[p] }

// ownDrain reports whether a group is disabled, but its sites are not, because other names use them.
func (d *declared) ownDrain(g *Group) bool {
	return g.Down && slices.ContainsFunc(g.Members, func(m Member) bool {
		s := d.units[unitKey(g, &m)].site
		return s == nil || !s.spec.Drain
	})
}

// order returns the value of order= for a list of groups. A group that is disabled without being
// drained comes last.
func (d *declared) order(p *Policy, steps [][]string, groups []int) (order []string) {
	var early, late []int
	for _, i := range groups {
		if g := &p.Groups[i]; d.undrained(p, g) {
			d.im.Note(p.Pos, "%s is disabled here but not for all names, so it comes last in order= instead of being drained",
				cmp.Or(g.Name, g.Members[0].String()))
			late = append(late, i)
		} else {
			early = append(early, i)
		}
	}
	seen := map[string]bool{}
	for _, i := range append(early, late...) {
		fresh := slices.DeleteFunc(slices.Clone(steps[i]), func(word string) bool { had := seen[word]; seen[word] = true; return had })
		if len(fresh) > 0 {
			order = append(order, strings.Join(fresh, "+"))
		}
	}
	return order
}

// A map is split so that the records of one name stay well below 64 KB.
const (
	selectorsPerRecord = 200
	octetsPerName      = 30_000
)

// siteMap declares the map of a policy, unless an equal one exists, and returns its label.
func (d *declared) siteMap(p *Policy, steps [][]string) string {
	type record struct {
		head, comment string
		tags          []tag
	}
	var records []*record
	open := map[string]*record{}
	heads := map[string]string{}
	for _, r := range p.Routes {
		key := fmt.Sprint(r.Order, r.Only)
		if heads[key] == "" {
			heads[key] = steertxt.Map{Order: d.order(p, steps, r.Order), Only: r.Only}.String()
		}
		head := heads[key]
		if r.Selector == "" {
			records = append(records, &record{head: head, comment: r.Comment})
			continue
		}
		if open[head] == nil || len(open[head].tags) == selectorsPerRecord {
			open[head] = &record{head: head}
			records = append(records, open[head])
		}
		open[head].tags = append(open[head].tags, tag{r.Selector, r.Comment})
	}
	format := func(label string) string {
		var b strings.Builder
		b.WriteString(commentLines(";", p.Comment))
		owner := label + "._map"
		part := 1
		size := 0
		for _, r := range records {
			if size > octetsPerName {
				part++
				size = 0
				owner = fmt.Sprintf("part%d.%s._map", part, label)
			}
			text := txt(owner, r.head, r.tags...)
			size += len(text)
			b.WriteString(commentLines(";", r.comment) + text)
		}
		return b.String()
	}
	key := format(Label(p.Map))
	if d.mapped[key] == "" {
		d.mapped[key] = d.labels.label(p.Map, "._map")
		d.maps.WriteString("\n" + format(d.mapped[key]))
	}
	return d.mapped[key]
}

// String returns the declarations, for the end of the home zone.
func (d *declared) String() string {
	var b strings.Builder
	b.WriteString("; Sites, nodes, checks and maps. Other zones refer to them by with=.\n")
	for _, s := range d.sites {
		b.WriteString(txt(s.label+"._site", s.spec.String()))
	}
	b.WriteString(d.nodes.String())
	for _, c := range d.im.checks {
		b.WriteString(commentLines(";", c.comment) + txt(c.label+"._check", c.text))
	}
	return b.String() + d.maps.String()
}
