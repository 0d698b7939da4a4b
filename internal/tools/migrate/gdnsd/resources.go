package gdnsd

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/tools/migrate"
)

// node is a resource. It has either branches or sets, or neither if it could not be imported.
type node struct {
	at migrate.Pos
	// branches are tried in this order, unless geo is set.
	branches  []*branch
	geo       *geoMap
	skipFirst *value
	// meta is set for geoip and metafo. The other plugins treat each address family by itself.
	meta bool
	sets []*set // one for each family
}

// branch is a data centre, or the primary or secondary of simplefo.
type branch struct {
	name string
	*node
	forced *value // a line of admin_state
	down   bool
}

// set holds the addresses of one family, or hosts.
type set struct {
	at      migrate.Pos
	members []migrate.Member
	checks  []string
	// ttl is the shortest that its service types give an answer while all is well, or 0.
	ttl uint32
	// share is the part of the weight that must be up.
	share float64
	// single is set if an answer has one member, drawn by weight.
	single       bool
	ignoreHealth bool
}

// need returns how many members must be up, and whether it is irrelevant which ones.
func (s *set) need() (n int, exact bool) {
	var weights []int
	total := 0
	for _, m := range s.members {
		weights, total = append(weights, m.Weight), total+m.Weight
	}
	slices.Sort(weights)
	count := func() (n int) {
		for left := int(math.Ceil(float64(total) * s.share)); left > 0; n++ {
			left -= weights[n]
		}
		return n
	}
	lightest := count()
	slices.Reverse(weights)
	return count(), count() == lightest
}

// resources translates resources when they are first used.
type resources struct {
	im       *migrate.Import
	plugins  *value
	services *services
	states   *states
	maps     *geoMaps
	known    map[string]*node
}

// find returns the resource for PLUGIN!NAME.
func (r *resources) find(reference string, at migrate.Pos, depth int) *node {
	if n := r.known[reference]; n != nil {
		return n
	}
	n := &node{at: at}
	if r.tooDeep(at, depth) {
		return n
	}
	plugin, name, _ := strings.Cut(reference, "!")
	top := r.plugins.get(plugin)
	config := top.get(name)
	if plugin == "geoip" || plugin == "metafo" {
		config = top.get("resources").get(name)
		if whole, dc, ok := strings.Cut(name, "/"); ok {
			if b := r.find(plugin+"!"+whole, at, depth+1).branch(dc); b != nil {
				return &node{at: b.at, meta: true, branches: []*branch{b}}
			}
		}
	}
	switch {
	case plugin == "null":
		n.sets = []*set{
			{members: []migrate.Member{{Addr: netip.IPv4Unspecified(), Weight: 1}}},
			{members: []migrate.Member{{Addr: netip.IPv6Unspecified(), Weight: 1}}},
		}
	case plugin == "reflect":
		r.im.Differs(at, "the plugin reflect has no counterpart, so this name or data centre was left out")
		return n
	case config == nil:
		r.im.Differs(at, "the resource %q is not in the configuration", reference)
		return n
	default:
		n = r.build(plugin, name, scope{config, top}, depth)
	}
	r.known[reference] = n
	return n
}

// tooDeep ends the import if resources are nested too deeply, and reports whether it has ended.
func (r *resources) tooDeep(at migrate.Pos, depth int) bool {
	if depth > migrate.MaxNesting {
		_ = r.im.Source.Fail(at.Errorf("resources are nested more than %d deep; check whether one refers to itself", migrate.MaxNesting))
	}
	return r.im.Source.Err() != nil
}

func (n *node) branch(name string) *branch {
	if i := slices.IndexFunc(n.branches, func(b *branch) bool { return b.name == name }); i >= 0 {
		return n.branches[i]
	}
	return nil
}

// build translates the resource s[0].
func (r *resources) build(plugin, name string, s scope, depth int) *node {
	n := &node{at: s[0].at}
	if r.tooDeep(n.at, depth) {
		return n
	}
	switch plugin {
	case "geoip", "metafo":
		r.meta(n, plugin, name, s, depth)
	case "static":
		n.sets = r.keep(nil, r.set(s[0], 1, s[0]))
	case "multifo":
		for _, s := range families(s) {
			t := r.set(s[0], s.get("up_thresh").number(0.5, 0, 1), members(s[0])...)
			t.ignoreHealth = s.get("ignore_health").isTrue()
			r.services.apply(s.get("service_types"), t)
			n.sets = r.keep(n.sets, t)
		}
	case "weighted":
		for _, s := range families(s) {
			n.sets = r.keep(n.sets, r.weighted(s))
		}
	case "simplefo":
		for _, role := range [...]string{"primary", "secondary"} {
			b := &branch{name: role, node: &node{at: n.at}}
			for _, s := range families(s) {
				t := r.set(s[0], 1, s[0].get(role).list()...)
				r.services.apply(s.get("service_types"), t)
				b.sets = r.keep(b.sets, t)
			}
			n.branches = append(n.branches, b)
		}
	default:
		r.im.Differs(n.at, "the plugin %s has no counterpart", plugin)
	}
	return n
}

// keep appends a set to a list, if it can be used.
func (r *resources) keep(list []*set, t *set) []*set {
	if len(t.members) == 0 || slices.ContainsFunc(t.members, func(m migrate.Member) bool { return kindOf(m) != kindOf(t.members[0]) }) {
		r.im.Differs(t.at, "expected only IPv4 addresses, only IPv6 addresses or only names; this list was not imported")
		return list
	}
	return append(list, t)
}

// kind is a set of the kinds of member.
type kind uint8

const (
	ipv4 kind = 1 << iota
	ipv6
	hosts
)

func kindOf(m migrate.Member) kind {
	if m.Host != "" {
		return hosts
	} else if m.Addr.Is4() {
		return ipv4
	}
	return ipv6
}

// families returns the scopes of addrs_v4 and addrs_v6, or else the resource's own.
func families(s scope) (list []scope) {
	for _, key := range [...]string{"addrs_v4", "addrs_v6"} {
		if v := s[0].get(key); v != nil {
			list = append(list, s.with(v))
		}
	}
	if list == nil {
		return []scope{s}
	}
	return list
}

// members returns the items of a list that are not settings.
func members(v *value) []*value {
	return slices.DeleteFunc(slices.Clone(v.list()), func(item *value) bool {
		return v.isHash() && slices.Contains([]string{"plugin", "service_types", "up_thresh", "ignore_health", "multi"}, item.key)
	})
}

// set parses members, each of which is an address, a name, or one of these with a weight.
func (r *resources) set(v *value, share float64, items ...*value) *set {
	t := &set{at: v.at, share: share}
	for _, item := range items {
		m := migrate.Member{Weight: 1}
		if item != v {
			m.Label, m.Comment = item.key, item.comment
		}
		text := item.text
		if pair := item.list(); item.array && len(pair) == 2 {
			text, m.Weight = pair[0].text, int(pair[1].number(1, 1, 1<<20))
		}
		if a, err := netip.ParseAddr(text); err == nil {
			m.Addr = a.WithZone("")
		} else if name, err := zonefile.ParseNameLower(text, nil); err == nil {
			m.Host = wire.Domain(name)
		} else {
			r.im.Differs(item.at, "%q is neither an address nor a name that ends with a dot, and was left out", text)
			continue
		}
		t.members = append(t.members, m)
	}
	return t
}

func (r *resources) weighted(s scope) *set {
	var items []*value
	grouped := false
	for _, item := range members(s[0]) {
		if item.isHash() {
			items = append(items, item.list()...)
			grouped = grouped || len(item.items) > 1
		} else {
			items = append(items, item)
		}
	}
	t := r.set(s[0], s.get("up_thresh").number(0.5, 0, 1), items...)
	var merged []migrate.Member // an answer cannot have an address twice
	index := map[string]int{}
	for _, m := range t.members {
		if i, ok := index[m.String()]; ok {
			merged[i].Weight += m.Weight
		} else {
			index[m.String()] = len(merged)
			merged = append(merged, m)
		}
	}
	t.members = merged
	t.single = !s.get("multi").isTrue() || (len(merged) > 0 && merged[0].Host != "")
	r.services.apply(s.get("service_types"), t)
	if grouped {
		r.im.Differs(t.at, "geodns has no weighted groups, and draws from all their addresses together")
	} else if !t.single && t.uneven() {
		r.im.Differs(t.at, "with multi, gdnsd leaves light addresses out of some answers; geodns returns all, so they get equal shares")
	}
	return t
}

func (s *set) uneven() bool {
	return slices.ContainsFunc(s.members, func(m migrate.Member) bool { return m.Weight != s.members[0].Weight })
}

// meta translates a resource of geoip or metafo.
func (r *resources) meta(n *node, plugin, name string, s scope, depth int) {
	n.meta = true
	if skip := s.get("skip_first"); skip.isTrue() {
		n.skipFirst = skip
	}
	dcmap := s.get("dcmap")
	list := s.get("datacenters").strings()
	if plugin == "geoip" {
		s.get("undefined_datacenters_ok")
		m := r.plugins.get(plugin).get("maps").get(s.get("map").String())
		if m == nil {
			r.im.Differs(n.at, "map %q not found", s.get("map").String())
			return
		}
		n.geo, list = r.maps.find(m), m.get("datacenters").strings()
	}
	if len(list) > maxDatacenters {
		r.im.Differs(n.at, "the resource has more than %d data centres, which gdnsd does not allow", maxDatacenters)
		return
	}
	for _, dc := range list {
		v := dcmap.get(dc)
		if v == nil {
			continue
		}
		b := &branch{name: dc, node: r.datacenter(v, plugin+"_"+name+"_"+dc, s, depth+1)}
		keys := []string{plugin + "/" + name + "/" + dc}
		if n.geo != nil {
			keys = append(keys, "geoip/"+n.geo.name+"/"+dc)
		}
		b.forced, b.down = r.states.forced(keys...)
		n.branches = append(n.branches, b)
	}
}

const maxDatacenters = 254

// datacenter translates a value of dcmap. name is what gdnsd calls the resource that it stands for.
func (r *resources) datacenter(v *value, name string, s scope, depth int) *node {
	plugin := cmp.Or(s.with(v).get("plugin").String(), "multifo")
	_, notAddress := netip.ParseAddr(v.text)
	switch {
	case strings.HasPrefix(v.text, "%"):
		return r.find(v.text[1:], v.at, depth)
	case strings.HasPrefix(v.text, "!"):
		return r.find(plugin+v.text, v.at, depth)
	case v.isString() && notAddress != nil:
		t := r.set(v, 1, v)
		r.services.apply(s.get("service_types"), t)
		return &node{at: v.at, sets: r.keep(nil, t)}
	case !v.isHash():
		plugin = "multifo"
	}
	// The inner resource inherits everything but the keys that describe the outer one.
	inherited := &value{keys: map[string]*value{}}
	for _, key := range [...]string{"service_types", "up_thresh", "ignore_health", "multi"} {
		if setting := s.get(key); setting != nil {
			inherited.keys[key] = setting
		}
	}
	return r.build(plugin, name, scope{v, inherited, r.plugins.get(plugin)}, depth)
}
