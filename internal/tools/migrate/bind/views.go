package bind

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// view is a view, or the whole configuration if it has none.
type view struct {
	*statement
	name   string
	zones  map[string]*zone // by apex
	apexes []string         // in the order of the configuration
	// clients is its match-clients. reach lacks those that an earlier view takes to another server.
	clients, reach *acl
	// destinations is its match-destinations, or nil if it is served on all addresses.
	destinations *acl
	hidden       bool // it is not served on the public address
	public       bool // see findPublicViews
	// sample is one of its clients, or nil if no unsigned query to the public address reaches it.
	sample *client
}

// views holds the views of one server: the public ones, or a single other one.
type views struct {
	c      *config
	list   []*view
	second bool // its files are in a folder of the output
	// fallback is the view of all clients that routes does not list, or nil.
	fallback *view
	routes   []route
	policies map[string]*migrate.Policy // by their addresses
}

type route struct {
	selector, comment string
	view              *view // nil if the clients are refused
}

func (c *config) readViews() {
	for _, s := range c.top.all("view") {
		if !isInternet(s) || s.get("match-recursive-only").value() == "yes" {
			c.im.Differs(s.at, "view %s is for another class or for recursive queries, and was not imported", s.word(1))
			s.block = nil
			continue
		}
		v := &view{statement: s, name: s.word(1), clients: c.acls.compile(s.get("match-clients"))}
		if to := c.acls.compile(s.get("match-destinations")); !c.acls.open(to) {
			v.destinations = to
		}
		c.views = append(c.views, v)
	}
	if c.views == nil {
		c.views = []*view{{statement: c.top}}
	}
	for _, v := range c.views {
		v.zones = map[string]*zone{}
		for _, s := range v.all("zone") {
			if z := c.zone(v, s); z != nil {
				v.zones[z.apex], v.apexes = z, append(v.apexes, z.apex)
			}
		}
	}
}

func isInternet(s *statement) bool { return strings.EqualFold(cmp.Or(s.word(2), "IN"), "IN") }

// zone returns the primary or secondary zone that a statement defines, or nil.
func (c *config) zone(v *view, s *statement) *zone {
	im := c.im
	apex, err := zonefile.ParseNameLower(strings.TrimSuffix(s.word(1), ".")+".", nil)
	z := &zone{statement: s, apex: string(apex), view: v, home: v, scope: scope{s, c.options}}
	if v.statement != c.top {
		z.scope = scope{s, v.statement, c.options}
	}
	switch kind, shared := s.get("type").value(), s.get("in-view"); {
	case err != nil:
		im.Differs(s.at, "%q is not a valid zone name%s", s.word(1), because(s.word(1)))
	case shared != nil:
		for _, other := range c.views {
			if other.name == shared.word(1) && other.zones[z.apex] != nil {
				*z = *other.zones[z.apex]
				z.view = v
				return z
			}
		}
		im.Differs(s.at, "zone %s was not imported: it is not in view %s", s.word(1), shared.word(1))
	case v.zones[z.apex] != nil:
		im.Differs(s.at, "zone %s is already defined at %s", s.word(1), v.zones[z.apex].at)
	case kind == "hint" || kind == "delegation-only":
		im.Note(s.at, "zone %s is only for resolving, and was not imported", s.word(1))
	case isInternet(s) && slices.Contains([]string{"primary", "master", "secondary", "slave"}, kind):
		z.secondary = kind[0] == 's'
		return z
	default:
		im.Differs(s.at, "zone %s (type %s, class %s) was not imported: geodns serves only primary and secondary zones of class IN",
			s.word(1), kind, cmp.Or(s.word(2), "IN"))
	}
	s.block = nil
	return nil
}

func because(text string) string {
	if cause := migrate.Template(text); cause != "" {
		return ": the file " + cause
	}
	return ""
}

// route finds the public view of each client, and keeps the selectors that make a difference.
func (vs *views) route() {
	vs.policies = map[string]*migrate.Policy{}
	if !slices.ContainsFunc(vs.list, func(v *view) bool { return v.public }) {
		return
	}
	all := clientsOf(vs.list)
	bySelector, byPrefix := map[string]*view{}, map[netip.Prefix]*view{}
	for _, c := range all {
		v := vs.c.firstView(vs.list, c)
		if v != nil && c.uncertain {
			vs.c.im.Differs(v.at,
				"a geoip element may match some of this view's networks or autonomous systems first; "+
					"in a map, net= and then asn= always win")
		}
		if c.prefix.IsValid() {
			byPrefix[c.prefix] = v
		} else {
			bySelector[c.selector] = v
		}
	}
	vs.fallback = bySelector[""]
	located := len(bySelector) > 1
	for _, c := range all[1:] {
		r, around := route{c.selector, c.comment, bySelector[c.selector]}, vs.fallback
		needed := strings.HasPrefix(c.selector, "asn=")
		if c.prefix.IsValid() {
			r.selector, r.view = "net="+c.prefix.String(), byPrefix[c.prefix]
			needed = located && c.prefix.Bits() > 0
			if len(c.within) > 1 && c.within[1].Bits() > 0 {
				around, needed = byPrefix[c.within[1]], false
			}
		}
		for _, selector := range slices.Backward(c.has) {
			if v, ok := bySelector[selector]; ok && selector != c.selector {
				around = v
			}
		}
		if c.prefix.Bits() == 0 && (r.view == nil || located) {
			if r.view != nil && r.view != around {
				vs.c.im.Differs(r.view.at, "this view is the default for one address family only, but a map has one default")
			}
		} else if needed || r.view != around {
			vs.routes = append(vs.routes, r)
		}
	}
}

// database imports the geolocation databases that the routes need.
func (vs *views) database() {
	uses := func(tags ...string) bool {
		return slices.ContainsFunc(vs.routes, func(r route) bool {
			tag, _, _ := strings.Cut(r.selector, "=")
			return slices.Contains(tags, tag)
		})
	}
	option := vs.c.options.get("geoip-directory")
	at := cmp.Or(option, vs.list[0].statement).at
	add := func(kinds ...string) {
		var paths []string
		for _, kind := range kinds {
			for _, edition := range [...]string{"GeoLite2-", "GeoIP2-"} {
				paths = append(paths,
					vs.c.locate(filepath.ToSlash(filepath.Join(cmp.Or(option.word(1), "/usr/share/GeoIP"), edition+kind+".mmdb")), at))
			}
		}
		for _, path := range slices.Backward(paths) {
			if _, err := os.Stat(path); err == nil {
				vs.c.im.Database(path, at)
				return
			}
		}
		vs.c.im.Database(paths[0], at)
	}
	if uses("subdivision") {
		add("City")
	} else if uses("country", "continent") {
		add("City", "Country")
	}
	if uses("asn") {
		add("ASN")
	}
}

// version holds the records of a zone in one view, apart from the SOA and those of DNSSEC.
type version map[string]*name

type name struct {
	at      migrate.Pos
	ttl     uint32
	members []migrate.Member // addresses, or the target of a CNAME
	others  []string         // all other records
}

func (n *name) text() string {
	var list []string
	for _, m := range n.members {
		list = append(list, m.String())
	}
	slices.Sort(list)
	return strings.Join(slices.Compact(list), " ")
}

// kinds tells whether a name has IPv4 addresses, IPv6 addresses and a CNAME.
func (n *name) kinds() (has [3]bool) {
	for _, m := range n.members {
		has = [3]bool{has[0] || m.Addr.Is4(), has[1] || m.Addr.Is6(), m.Host != ""}
	}
	return has
}

func newVersion(z *migrate.Zone, lines map[string]migrate.Pos, file string) version {
	v := version{}
	z.Records(func(rr *wire.RR) {
		owner := string(wire.AppendLower(nil, rr.Owner))
		if kind := wire.TypeString(rr.Type); kind == "SOA" || slices.Contains(signing, kind) {
			return
		}
		n := v[owner]
		if n == nil {
			n = &name{at: cmp.Or(lines[owner], migrate.Pos{File: file})}
			v[owner] = n
		}
		a, _ := netip.AddrFromSlice(rr.Data)
		switch rr.Type {
		case wire.TypeA, wire.TypeAAAA:
			n.ttl, n.members = rr.TTL, append(n.members, migrate.Member{Addr: a})
		case wire.TypeCNAME:
			n.ttl, n.members = rr.TTL, append(n.members, migrate.Member{Host: wire.Domain(wire.AppendLower(nil, rr.Data))})
		default:
			n.others = append(n.others, fmt.Sprint(rr.Type, " ", string(rr.Data)))
		}
	})
	for _, n := range v {
		slices.Sort(n.others)
	}
	return v
}

// steer compares the versions of a zone with that of the base view. It returns the names whose
// addresses differ, and reports all other differences.
func (vs *views) steer(base *view, versions map[*view]version) map[string]*migrate.Steered {
	im := vs.c.im
	own := versions[base]
	order := slices.DeleteFunc(slices.Clone(vs.list), func(v *view) bool { return versions[v] == nil || v == base })
	differing := map[string]bool{}
	for _, v := range order {
		for owner, n := range versions[v] {
			n.reconcile(im, own[owner], wire.NameString([]byte(owner)), v.name, base.name)
			differing[owner] = differing[owner] || (own[owner].accepts(n) && own[owner].text() != n.text())
		}
		for owner, b := range own {
			if versions[v][owner] == nil {
				im.Differs(b.at, "%s is not in view %s; its clients get the records of view %s",
					wire.NameString([]byte(owner)), v.name, base.name)
			}
		}
	}
	steered := map[string]*migrate.Steered{}
	for _, owner := range slices.Sorted(maps.Keys(differing)) {
		if !differing[owner] {
			continue
		}
		var groups []*view
		var names []*name
		for _, v := range append(order, base) {
			if n := versions[v][owner]; own[owner].accepts(n) && (v == base || n.text() != own[owner].text()) {
				groups, names = append(groups, v), append(names, n)
			}
		}
		steered[owner] = &migrate.Steered{Owner: []byte(owner), TTL: own[owner].ttl, Policies: []*migrate.Policy{vs.policy(groups, names)}}
	}
	return steered
}

// reconcile reports the differences from b, the same name in the base view, that steering cannot express.
// It drops the address families that b lacks.
func (n *name) reconcile(im *migrate.Import, b *name, owner, view, base string) {
	if b.accepts(n) && n.keepFamiliesOf(b) {
		im.Differs(n.at, "%s has an address family in view %s but not in view %s; those addresses were not imported", owner, view, base)
	}
	switch {
	case b == nil:
		im.Differs(n.at, "%s is in view %s but not in view %s, and was not imported", owner, view, base)
	case !slices.Equal(b.others, n.others) || b.kinds()[2] != n.kinds()[2] || (b.members == nil) != (n.members == nil):
		im.Differs(n.at, "%s differs in more than addresses; apart from those, view %s gets the records of view %s", owner, view, base)
	case b.kinds() != n.kinds():
		im.Differs(n.at, "%s lacks an address family in view %s; its clients get those addresses from view %s", owner, view, base)
	case b.ttl != n.ttl:
		im.Differs(n.at, "%s gets the TTL of view %s for all clients", owner, base)
	}
}

// accepts reports whether one policy can choose between the members of two names.
func (n *name) accepts(other *name) bool {
	if n == nil || other == nil {
		return false
	}
	return n.members != nil && other.members != nil && n.kinds()[2] == other.kinds()[2]
}

// keepFamiliesOf removes the addresses of a family that base lacks, and reports whether there were any.
// The clients of base would otherwise get them, or SERVFAIL.
func (n *name) keepFamiliesOf(base *name) bool {
	has, all := base.kinds(), n.members
	n.members = nil
	for _, m := range all {
		if (has[0] || !m.Addr.Is4()) && (has[1] || !m.Addr.Is6()) {
			n.members = append(n.members, m)
		}
	}
	return len(n.members) < len(all)
}

// policy returns the policy that gives each view the members of its name. The last view is also for
// all other clients, who never get the addresses of another view.
func (vs *views) policy(groups []*view, names []*name) *migrate.Policy {
	p := &migrate.Policy{Pos: names[0].at, Map: "views", Steer: steertxt.Steer{Policy: steertxt.PolicyNearest}}
	key, last := "", len(groups)-1
	orders := map[*view][]int{}
	for i, v := range groups {
		key += fmt.Sprintf("%q %s\n", v.name, names[i].text())
		p.Groups, orders[v] = append(p.Groups, migrate.Group{Name: v.name, Members: names[i].members}), slices.Compact([]int{i, last})
	}
	if vs.policies[key] != nil {
		return vs.policies[key]
	}
	if len(vs.policies) == 0 {
		vs.database()
		vs.c.im.Note(vs.list[0].at,
			"the geoip views became maps: anyone can get another country's addresses by sending a client subnet, "+
				"and secondaries that are not geodns hand out the addresses of all countries")
	}
	vs.policies[key] = p
	for _, r := range append([]route{{view: vs.fallback}}, vs.routes...) {
		order := orders[r.view]
		if order == nil {
			order = orders[groups[last]]
		}
		p.Routes = append(p.Routes, migrate.Route{Selector: r.selector, Comment: r.comment, Order: order, Only: true})
	}
	return p
}
