package steer

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	aliases "geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/ranking"
)

// declared holds the sites, nodes, checks and maps of one zone, by label.
type declared struct {
	apex   []byte
	sites  map[string]*item[steertxt.Site]
	nodes  map[string]*item[steertxt.Node]
	checks map[string]*item[steertxt.Check]
	maps   map[string]*item[*ranking.Map]
	// nets maps prefixes to sites. lengths lists their prefix lengths, longest first.
	nets    map[netip.Prefix]*item[steertxt.Site]
	lengths []int
	addrs   map[netip.Addr]*item[steertxt.Node]
	hosts   map[wire.Domain][]*item[steertxt.Node] // by target=
}

// item is a parsed site, node or check declaration.
type item[T any] struct {
	label string
	zone  string // apex, for display
	owner []byte // wire form
	data  []byte
	spec  T
	at    int // index in Program.Sites, Nodes or Checks, or -1 if unused
	uses  int
}

// newItem returns a declaration that no policy uses yet.
func newItem[T any](label, zone string, owner, data []byte, spec T) *item[T] {
	return &item[T]{label: label, zone: zone, owner: owner, data: data, spec: spec, at: -1}
}

// declarations reads a zone's steering subtrees. own is set for the zone being compiled; only then
// are problems reported and _steer records collected.
func (c *compiler) declarations(z *zone.Zone, own bool) *declared {
	d := &declared{
		apex:  z.Apex(),
		sites: map[string]*item[steertxt.Site]{}, nodes: map[string]*item[steertxt.Node]{}, checks: map[string]*item[steertxt.Check]{},
		maps: map[string]*item[*ranking.Map]{},
	}
	var inMaps []raw
	isSteering := func(rel []byte) bool { return (Hidden(rel) && !inSigs(rel)) || steertxt.InMaps(rel) }
	for _, r := range setsWhere(z, isSteering) {
		if steertxt.InMaps(r.owner[:r.rel]) {
			inMaps = append(inMaps, r)
		} else {
			c.declare(z, d, &r, own)
		}
	}
	d.index(c, own)
	c.declareMaps(d, inMaps, own)
	if own && inMaps != nil {
		c.p.belowMaps = withoutMaps(z, inMaps)
	}
	return d
}

func inSigs(rel []byte) bool { _, top := splitTop(rel); return top == dnssec.Label }

// setsWhere returns the RRsets whose relative names match. They are sorted by name, to keep the order
// of messages stable.
func setsWhere(z *zone.Zone, match func(rel []byte) bool) (found []raw) {
	z.EachNode(func(n zone.Node) {
		if rel := n.Rel(); match(rel) {
			for it := n.All(); it.Next(); {
				found = append(found, raw{slices.Concat(rel, z.Apex()), len(rel), it.Set.Type, it.Set.TTL, it.Set.Records})
			}
		}
	})
	slices.SortFunc(found, func(a, b raw) int { return slices.Compare(a.owner, b.owner) })
	return found
}

// raw is an unparsed RRset in a steering subtree.
type raw struct {
	owner   []byte
	rel     int // length of the part below the apex
	typ     wire.Type
	ttl     uint32
	records []byte
}

// subtree splits the relative name into its leading labels and the subtree's label.
func (r *raw) subtree() (head []byte, label string) {
	head, top := splitTop(r.owner[:r.rel])
	return head, top[1:]
}

// declare reads one RRset of a steering subtree. Of a with= zone, it reads only sites, nodes and checks.
func (c *compiler) declare(z *zone.Zone, d *declared, r *raw, own bool) {
	head, subtree := r.subtree()
	report := func(rule string, data []byte, text, remedy string, warning bool) {
		if own {
			c.problem(rule, r.owner, data, 0, text, remedy, warning)
			c.badDeclaration = c.badDeclaration || (!warning && subtree != "_steer")
		}
	}
	if !own && (subtree == "_steer" || subtree == "_state") {
		return
	}
	switch subtree {
	case "_steer":
		c.declareSteer(z, r, head, report)
	case "_state":
		c.command(d.apex, r, head)
		// The notes about an ALIAS are below _state too.
		if owner, ok := aliases.OwnerOf(r.owner[:r.rel], steertxt.NoteLabels); ok && r.typ == wire.TypeTXT {
			c.declareCopies(owner)
			c.noteUnresolved(owner)
		}
	default:
		if data, text, ok := r.soleText(report); ok {
			c.declareItem(d, r, data, text, own)
		}
	}
}

// reporter records a problem with one record of the RRset that is being read.
type reporter func(rule string, data []byte, text, remedy string, warning bool)

// soleText returns the RDATA and text of a site, node or check, which must be one TXT record under one label.
func (r *raw) soleText(report reporter) (data, text []byte, ok bool) {
	head, subtree := r.subtree()
	data, rest, _ := wire.NextRecord(r.records)
	if r.typ != wire.TypeTXT {
		report(RuleOtherType, data, "only TXT records are allowed here", "remove this record", true)
		return nil, nil, false
	}
	oneLabel := len(head) > 0 && 1+int(head[0]) == len(head)
	if !oneLabel {
		report(RuleName, data, "the name must be a single label followed by "+subtree, "rename it to NAME."+subtree, false)
		return nil, nil, false
	}
	if len(rest) > 0 {
		second, _, _ := wire.NextRecord(rest)
		report(RuleSeveral, second, "the name has several records", "merge them into one TXT record (multiple strings are allowed)", false)
		return nil, nil, false
	}
	text, ok = wire.JoinText(data)
	if !ok {
		report(steertxt.RuleValue, data, "the TXT record is malformed", "recreate it", false)
	}
	return data, text, ok
}

// declareItem parses a site, node or check, and adds it to d unless it has an error.
func (c *compiler) declareItem(d *declared, r *raw, data, text []byte, own bool) {
	head, subtree := r.subtree()
	o := steertxt.Origin{Apex: d.apex, Lenient: c.o.Lenient}
	label := string(head[1:])
	apex := wire.NameString(d.apex)
	switch subtree {
	case "_site":
		spec, ps := steertxt.ParseSite(text, o)
		if c.parsed(r, data, ps, own) {
			d.sites[label] = newItem(label, apex, r.owner, data, spec)
		}
	case "_node":
		spec, ps := steertxt.ParseNode(text, o)
		if c.parsed(r, data, ps, own) {
			d.nodes[label] = newItem(label, apex, r.owner, data, spec)
		}
	case "_check":
		spec, ps := steertxt.ParseCheck(text, o)
		if c.parsed(r, data, ps, own) {
			d.checks[label] = newItem(label, apex, r.owner, data, spec)
		}
	}
}

// parsed reports whether a record is usable. Another zone's problems are reported when that zone is
// compiled.
func (c *compiler) parsed(r *raw, data []byte, ps []steertxt.Problem, own bool) bool {
	if own {
		ok := c.found(r.owner, data, ps)
		c.badDeclaration = c.badDeclaration || !ok
		return ok
	}
	return !steertxt.Failed(ps)
}

// declareSteer collects an owner's policies, either its own or those shared through a CNAME.
func (c *compiler) declareSteer(z *zone.Zone, r *raw, head []byte, report reporter) {
	records := r.records
	first, _, _ := wire.NextRecord(records)
	switch r.typ {
	case wire.TypeTXT:
	case wire.TypeCNAME:
		var ok bool
		if records, ok = c.shared(z, r); !ok {
			report(RuleShared, first, "the CNAME does not point to a _steer record in this zone",
				"point it to NAME._steer."+wire.NameString(z.Apex())+", which must have a TXT record", false)
			return
		}
	default:
		report(RuleOtherType, first, "only TXT records or a single CNAME are allowed here", "remove this record", true)
		return
	}
	var all [][]byte
	for data := range wire.Records(records) {
		if steertxt.IsAlias(data) && isAliasRecord(head, data) {
			continue // an ALIAS record is stored below _steer, but is not a policy
		}
		if len(all) == maxPolicies {
			report(RuleTooMany, first, fmt.Sprintf("the name has more than %d policies", maxPolicies),
				"use at most one policy per record type", false)
			break
		}
		all = append(all, data)
	}
	for _, data := range all {
		if len(all) == 1 || !c.forOthers(z, r, head, data) {
			c.steers = append(c.steers, steering{name: r.owner, owner: head, data: data, all: all})
		}
	}
}

// forOthers reports whether one of several shared policies is meant for another name, because it
// steers only MX or SRV records and this name has none. That lets the apex share a policy and also
// steer its MX records, although a CNAME can have no TXT record beside it.
func (c *compiler) forOthers(z *zone.Zone, r *raw, owner, data []byte) bool {
	types := c.typesOf(data)
	has := func(owner []byte) bool {
		n, ok := z.Find(slices.Concat(owner, z.Apex()))
		return ok && slices.ContainsFunc(types, func(t wire.Type) bool { _, ok := n.Set(t); return ok })
	}
	onlyTargets := len(types) > 0 && !slices.ContainsFunc(types, func(t wire.Type) bool { return t != wire.TypeMX && t != wire.TypeSRV })
	if !onlyTargets || has(owner) {
		return false
	}
	if r.typ == wire.TypeCNAME {
		return true
	}
	// The name that holds the policies must have the records, unless the apex is the one that does.
	c.read(owner, input{name: steerLabel})
	c.read(owner, input{})
	shares := z.Set(append([]byte(steerLabel), z.Apex()...), wire.TypeCNAME)
	return wire.EqualFold(shares.First(), r.owner) && has(nil)
}

// shared follows the CNAME of a _steer name and returns the target's TXT records.
func (c *compiler) shared(z *zone.Zone, r *raw) ([]byte, bool) {
	target, _, _ := wire.NextRecord(r.records)
	var name wire.Name
	if !name.Set(target) || !z.Contains(name.Bytes()) {
		return nil, false
	}
	lower := name.Bytes()
	if _, top := splitTop(z.Relative(lower)); top != steerLabel {
		return nil, false
	}
	owner, _ := r.subtree()
	c.read(owner, input{name: string(z.Relative(lower))})
	records := z.Set(lower, wire.TypeTXT).Records
	return records, records != nil
}

// index builds the lookup tables for networks and addresses, and reports duplicates and unknown
// sites.
func (d *declared) index(c *compiler, own bool) {
	d.nets = map[netip.Prefix]*item[steertxt.Site]{}
	d.addrs = map[netip.Addr]*item[steertxt.Node]{}
	lengths := map[int]bool{}
	for _, s := range sorted(d.sites) {
		for _, net := range s.spec.Nets {
			if o := d.nets[net]; o != nil && own {
				c.problem(RuleNetTwice, s.owner, s.data, s.spec.Tags.Find("net", net.String()),
					fmt.Sprintf("network %s is already assigned to site %q", net, o.label),
					"remove the network from one of the sites", false)
			}
			d.nets[net] = s
			lengths[netLength(net)] = true
		}
	}
	d.lengths = slices.Sorted(maps.Keys(lengths))
	slices.Reverse(d.lengths)
	d.hosts = map[wire.Domain][]*item[steertxt.Node]{}
	for _, n := range sorted(d.nodes) {
		if host := n.spec.Target; host != "" {
			d.hosts[host] = append(d.hosts[host], n)
		}
		for _, a := range n.spec.Addrs {
			if o := d.addrs[a]; o != nil && own {
				c.problem(RuleAddressTwice, n.owner, n.data, n.spec.Tags.Find("addr", a.String()),
					fmt.Sprintf("address %s is already assigned to node %q", a, o.label), "remove the address from one of the nodes", false)
			}
			d.addrs[a] = n
		}
		if site := n.spec.Site; site != "" && d.sites[site] == nil && own {
			c.problem(RuleSiteUnknown, n.owner, n.data, n.spec.Tags.Find("site", ""), fmt.Sprintf("site %q not found in this zone", site),
				"declare "+site+"._site, or remove site=", false)
		}
	}
}

// netLength encodes a prefix length so that both families fit in one sorted list.
func netLength(p netip.Prefix) int {
	if p.Addr().Is4() {
		return p.Bits()
	}
	return 1000 + p.Bits()
}

// siteOf returns the site with the longest prefix that contains a.
func (d *declared) siteOf(a netip.Addr) *item[steertxt.Site] {
	for _, n := range d.lengths {
		if a.Is4() != (n < 1000) {
			continue
		}
		if p, err := a.Prefix(n % 1000); err == nil && d.nets[p] != nil {
			return d.nets[p]
		}
	}
	return nil
}

func sorted[T any](m map[string]*item[T]) []*item[T] {
	return slices.SortedFunc(maps.Values(m), func(a, b *item[T]) int { return cmp.Compare(a.label, b.label) })
}

// scopeOf resolves a policy's names, first in its own zone and then in the with= zone.
type scopeOf struct{ own, with *declared }

// other returns the declarations of the with= zone, or the own ones again if there is none.
func (s *scopeOf) other() *declared { return cmp.Or(s.with, s.own) }

func (s *scopeOf) site(label string) *item[steertxt.Site] {
	return cmp.Or(s.own.sites[label], s.other().sites[label])
}

func (s *scopeOf) check(label string) *item[steertxt.Check] {
	return cmp.Or(s.own.checks[label], s.other().checks[label])
}

func (s *scopeOf) node(label string) *item[steertxt.Node] {
	return cmp.Or(s.own.nodes[label], s.other().nodes[label])
}

func (s *scopeOf) siteMap(label string) *item[*ranking.Map] {
	return cmp.Or(s.own.maps[label], s.other().maps[label])
}

func (s *scopeOf) nodeOf(a netip.Addr) *item[steertxt.Node] {
	return cmp.Or(s.own.addrs[a], s.other().addrs[a])
}

// siteOf returns the site in the node's site=, or else the site whose network contains a. An IPv6 address
// outside all networks is at the site of its node's IPv4 address.
func (s *scopeOf) siteOf(a netip.Addr, n *item[steertxt.Node]) *item[steertxt.Site] {
	found := s.ownSiteOf(a, n)
	if found != nil || n == nil || a.Is4() {
		return found
	}
	if i := slices.IndexFunc(n.spec.Addrs, netip.Addr.Is4); i >= 0 {
		return s.ownSiteOf(n.spec.Addrs[i], n)
	}
	return nil
}

// ownSiteOf is like siteOf, but ignores the node's other addresses.
func (s *scopeOf) ownSiteOf(a netip.Addr, n *item[steertxt.Node]) (found *item[steertxt.Site]) {
	if n != nil && n.spec.Site != "" {
		return s.site(n.spec.Site)
	}
	if found = s.own.siteOf(a); found == nil && s.with != nil {
		found = s.with.siteOf(a)
	}
	return found
}

// maxSuggested limits the declarations that are compared with a mistyped label.
const maxSuggested = 1000

// orMeant returns a remedy that suggests the declaration most like label, or else the given one.
func orMeant[T any](label string, s *scopeOf, of func(*declared) map[string]*item[T], remedy string) string {
	for _, d := range [...]*declared{s.own, s.with} {
		if d == nil || len(of(d)) > maxSuggested {
			continue
		}
		if near := steertxt.Nearest(label, slices.Sorted(maps.Keys(of(d)))); near != "" {
			return "did you mean " + near + "?"
		}
	}
	return remedy
}
