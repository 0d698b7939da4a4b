package bind

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
	"geodns/internal/tools/migrate"
)

// queryACL holds the clients that may query a zone that is not public.
type queryACL struct {
	networks []netip.Prefix
	// lost lists those that query-allow can't express.
	lost []string
}

// queryList returns the clients of a view that may query a zone with the given settings. geodns answers alike
// on all its addresses, so a zone that is only for the server's private addresses is only for private networks.
func (c *config) queryList(s scope) *acl {
	allow := c.acls.compile(s.get("allow-query"))
	on := s.get("allow-query-on")
	if c.acls.public(c.acls.compile(on)) {
		return allow
	}
	c.im.Differs(on.at, "geodns has no allow-query-on, so only private networks may query these zones; correct their query-allow")
	return c.acls.both(c.acls.privateNetworks(), allow)
}

// answers reports whether a zone answers a client that has reached its view.
func (c *config) answers(z *zone, from *client) bool {
	return c.acls.allows(c.queryList(z.scope), from)
}

// queryACLOf returns who may query a version of a zone.
func (r *zoneReader) queryACLOf(z *zone) *queryACL {
	var lists []*acl
	for _, v := range r.views.list {
		query := &r.nobody
		if other := v.zones[z.apex]; other != nil && (other == z || r.sameSource(other, z)) {
			query = r.queryList(other.scope)
		}
		lists = append(lists, v.reach, query)
	}
	return r.cachedQueryACL(lists)
}

// defaultQueryACL returns who may query the zones without an entry of their own, or nil for everyone.
// Those are the members of catalogs, and the zones that the operator adds to an internal view's server.
func (r *zoneReader) defaultQueryACL() *queryACL {
	for _, v := range r.views.list {
		settings := scope{v.statement, r.options}
		if !r.views.second && settings.get("catalog-zones") == nil {
			continue
		}
		if query := r.queryList(settings); v != r.views.fallback || !r.acls.allows(query, stranger()) {
			return r.cachedQueryACL([]*acl{v.reach, query})
		}
	}
	return nil
}

// cachedQueryACL returns the same result for the same lists: each view's clients, followed by those that may query.
func (r *zoneReader) cachedQueryACL(lists []*acl) *queryACL {
	var key []byte
	for _, l := range lists {
		key = fmt.Appendf(key, "%p", l)
	}
	if r.queryACLs[string(key)] == nil {
		r.queryACLs[string(key)] = r.acls.queryACL(lists)
	}
	return r.queryACLs[string(key)]
}

// queryACL tries each client on the first view that matches it. lists is as in cachedQueryACL.
func (a *acls) queryACL(lists []*acl) *queryACL {
	admits := func(c *client) bool {
		for pair := range slices.Chunk(lists, 2) {
			if a.allows(pair[0], c) {
				return a.allows(pair[1], c)
			}
		}
		return false
	}
	out := &queryACL{}
	var rules []networkRule
	for _, c := range clients(lists...)[1:] {
		ok := admits(c)
		if c.prefix.IsValid() {
			rules = append(rules, networkRule{c.prefix, ok && !c.uncertain})
		}
		if ok && (c.uncertain || !c.prefix.IsValid()) {
			out.lost = append(out.lost, c.String())
		}
	}
	for _, all := range []string{"0/0", "::/0"} {
		out.networks = appendAllowed(out.networks, networkRule{prefix: parsePrefix(all)}, rules)
	}
	return out
}

// networkRule decides about the addresses of a prefix, apart from those of longer ones.
type networkRule struct {
	prefix  netip.Prefix
	allowed bool
}

// appendAllowed appends prefixes for the allowed addresses of in. It halves in until no rule makes an exception.
func appendAllowed(list []netip.Prefix, in networkRule, rules []networkRule) []netip.Prefix {
	var inner []networkRule
	for _, r := range rules {
		if r.prefix == in.prefix {
			in = r
		} else if r.prefix.Bits() > in.prefix.Bits() && in.prefix.Overlaps(r.prefix) {
			inner = append(inner, r)
		}
	}
	if !slices.ContainsFunc(inner, func(r networkRule) bool { return r.allowed != in.allowed }) {
		if in.allowed {
			list = append(list, in.prefix)
		}
		return list
	}
	bits, octets := in.prefix.Bits(), in.prefix.Addr().AsSlice()
	octets[bits/8] |= 0x80 >> (bits % 8)
	upper, _ := netip.AddrFromSlice(octets)
	for _, half := range []netip.Addr{in.prefix.Addr(), upper} {
		list = appendAllowed(list, networkRule{netip.PrefixFrom(half, bits+1), in.allowed}, inner)
	}
	return list
}

// restrict writes the query-allow of the zones that need one.
func (r *zoneReader) restrict(served []*zone) {
	standard := r.defaultQueryACL()
	if standard != nil {
		r.setQueryAllow("*", standard)
		r.reportRefused(r.views.list[0].at, "the zones of view "+cmp.Or(r.views.list[0].name, "_default"), standard)
	}
	listed := map[string]bool{}
	for _, z := range served {
		listed[z.apex] = z.queryACL != standard
	}
	for _, z := range served {
		// A zone without a list of its own would inherit that of a zone above it.
		needed := false
		for name := []byte(z.apex); !needed && len(name) > 1; name = wire.Parent(name) {
			needed = listed[string(name)]
		}
		if needed || listed["\x00"] {
			r.setQueryAllow(z.name(), z.queryACL)
		}
		if z.queryACL == nil || z.queryACL == standard || z.stock() {
			continue
		}
		r.reportRefused(z.at, z.name(), z.queryACL)
		if z.view.public {
			r.im.Note(z.at, "zone %s is private; others are answered as if it were not served here, so a parent zone here denies its names",
				z.name())
		}
	}
}

// setQueryAllow sets the query-allow of an entry under zone. A nil list allows everyone.
func (r *zoneReader) setQueryAllow(entry string, allow *queryACL) {
	list := []string{"0.0.0.0/0", "::/0"}
	if allow != nil {
		list = nil
		for _, p := range allow.networks {
			list = append(list, (&client{prefix: p}).String())
		}
	}
	r.im.Settings.Set(migrate.List(list...), "zone", entry, "query-allow")
}

// reportRefused reports the clients that query-allow cannot list.
func (r *zoneReader) reportRefused(at migrate.Pos, zones string, allow *queryACL) {
	if allow.lost != nil {
		r.im.Differs(at, "queries for %s are refused to %s: query-allow lists only networks; add theirs", zones, humanize.List(allow.lost, 10))
	}
}
