package bind

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/egress"
	"geodns/internal/geo/country"
)

// client stands for those that a prefix or a selector matches, apart from the more specific ones.
type client struct {
	prefix            netip.Prefix
	selector, comment string
	// within lists the prefixes around it, longest first and including its own. has lists the selectors
	// that match it, most specific first.
	within []netip.Prefix
	has    []string
	// uncertain is set once a verdict depends on where its prefix or autonomous system is located.
	uncertain bool
}

func (c *client) String() string {
	switch {
	case c.prefix.IsSingleIP():
		return c.prefix.Addr().String()
	case c.prefix.IsValid():
		return c.prefix.String()
	}
	return cmp.Or(strings.Replace(c.selector, "key=", "key:", 1), "any")
}

func (c *client) isPublic() bool {
	return c.prefix.Addr().IsGlobalUnicast() && !egress.IsInternal(c.prefix.Addr())
}

// stranger returns the client that no list names.
func stranger() *client {
	return &client{within: []netip.Prefix{netip.PrefixFrom(netip.IPv4Unspecified(), 0)}}
}

// clients returns the stranger, followed by a client for each prefix and selector in the lists.
func clients(lists ...*acl) []*client {
	all := []*client{stranger()}
	seen := map[*acl]bool{nil: true}
	prefixes := map[netip.Prefix]bool{}
	selectors := map[string]bool{"": true}
	var lengths []int
	var walk func(*acl)
	walk = func(l *acl) {
		if seen[l] {
			return
		}
		seen[l] = true
		for _, e := range l.elements {
			walk(e.nested)
			if (e.prefix.IsValid() && !prefixes[e.prefix]) || !selectors[e.selector] {
				prefixes[e.prefix], selectors[e.selector] = true, true
				all = append(all, &client{prefix: e.prefix, selector: e.selector, comment: e.comment})
				lengths = append(lengths, e.prefix.Bits())
			}
		}
	}
	for _, l := range lists {
		walk(l)
	}
	if slices.Contains(lengths, 0) { // the stranger has only one of the families
		walk(&acl{elements: []element{{prefix: parsePrefix("0/0")}, {prefix: parsePrefix("::/0")}}})
	}
	slices.Sort(lengths)
	lengths = slices.Compact(lengths)
	for _, c := range all[1:] {
		if c.selector == "" {
			for _, bits := range slices.Backward(lengths) {
				if p, err := c.prefix.Addr().Prefix(bits); err == nil && bits <= c.prefix.Bits() && prefixes[p] {
					c.within = append(c.within, p)
				}
			}
			continue
		}
		c.within, c.has = all[0].within, []string{c.selector}
		if tag, code, _ := strings.Cut(c.selector, "="); tag == "subdivision" || tag == "country" {
			c.has = append(c.has, "country="+code[:2], "continent="+country.Continent(code[:2]))
		}
	}
	return all
}

// signed returns the client as it would be with a key.
func (c *client) signed(key string) *client {
	return &client{prefix: c.prefix, selector: c.selector, within: c.within, has: append(slices.Clone(c.has), key)}
}

func (c *client) isKey() bool { return strings.HasPrefix(c.selector, "key=") }

// isPlace reports whether the client stands for a continent, a country or a region.
func (c *client) isPlace() bool {
	return c.selector != "" && !c.isKey() && !strings.HasPrefix(c.selector, "asn=")
}

// clientAt returns the client with one address.
func clientAt(a netip.Addr) *client {
	a = a.WithZone("")
	c := &client{prefix: netip.PrefixFrom(a, a.BitLen())}
	for bits := a.BitLen(); bits >= 0; bits-- {
		c.within = append(c.within, netip.PrefixFrom(a, bits).Masked())
	}
	return c
}
