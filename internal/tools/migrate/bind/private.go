package bind

import (
	"fmt"
	"net/netip"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/tools/migrate"
)

// queryACL holds the clients that may query a zone that is not public.
type queryACL struct {
	networks []netip.Prefix
	// lost lists those that query-allow can't express.
	lost []string
}

// queryACLOf returns who may query a zone, or nil if that depends on the server's own address.
func (r *zoneReader) queryACLOf(apex string) *queryACL {
	var lists []*acl // each view's clients, and its allow-query for the zone
	for _, v := range r.views.list {
		query := &r.nobody
		if z := v.zones[apex]; z != nil && (v.hidden || !r.acls.public(r.acls.compile(z.scope.get("allow-query-on")))) {
			return nil
		} else if z != nil {
			query = r.acls.compile(z.scope.get("allow-query"))
		}
		if !v.hidden {
			lists = append(lists, v.clients, query)
		}
	}
	var key []byte
	for _, l := range lists {
		key = fmt.Appendf(key, "%p", l)
	}
	if r.queryACLs[string(key)] == nil {
		r.queryACLs[string(key)] = r.acls.queryACL(lists)
	}
	return r.queryACLs[string(key)]
}

// queryACL tries each client on the first view that matches it. lists is as in queryACLOf.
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

// restrict makes an imported zone private.
func (r *zoneReader) restrict(z *zone) {
	var list []string
	for _, p := range z.queryACL.networks {
		list = append(list, (&client{prefix: p}).String())
	}
	r.im.Settings.Set(migrate.List(list...), "zone", z.name(), "query-allow")
	if z.stock() {
		return
	}
	r.im.Note(z.at, "zone %s is private; others are answered as if it were not served here, so a parent zone here denies its names",
		z.name())
	if z.queryACL.lost != nil {
		r.im.Differs(z.at, "queries for %s are refused to %s: query-allow lists only networks; add theirs",
			z.name(), humanize.List(z.queryACL.lost, 10))
	}
}

// statement returns an address match list of the query ACL.
func (au *queryACL) statement(name string, at migrate.Pos) *statement {
	s := &statement{at: at, words: []string{name}, hasBlock: true}
	for _, p := range au.networks {
		s.block = append(s.block, &statement{at: at, words: []string{p.String()}})
	}
	return s
}
