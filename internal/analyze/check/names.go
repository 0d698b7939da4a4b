package check

import (
	"bytes"
	"iter"

	"geodns/internal/dns/wire"
)

// labels iterates over the labels of a name and their indexes.
func labels(name []byte) iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		for i, at := 0, 0; at < len(name) && name[at] != 0; i++ {
			end := at + 1 + int(name[at])
			if !yield(i, name[at+1:end]) {
				return
			}
			at = end
		}
	}
}

// labelAt returns label i of a name, or nil if i is out of range.
func labelAt(name []byte, i int) []byte {
	for at, l := range labels(name) {
		if at == i {
			return l
		}
	}
	return nil
}

// anyLabel reports whether a label of name satisfies f.
func anyLabel(name []byte, f func(label []byte) bool) bool {
	for _, l := range labels(name) {
		if f(l) {
			return true
		}
	}
	return false
}

// hasOctet reports whether any label contains octet. It skips the length octets.
func hasOctet(name []byte, octet byte) bool {
	return anyLabel(name, func(l []byte) bool { return bytes.IndexByte(l, octet) >= 0 })
}

// isHostName reports whether name consists of letters, digits and interior hyphens (RFC 952, RFC
// 1123 2.1).
func isHostName(name []byte) bool {
	other := func(ch rune) bool {
		digit := '0' <= ch && ch <= '9'
		letter := 'a' <= ch|0x20 && ch|0x20 <= 'z'
		return !letter && !digit && ch != '-'
	}
	return !anyLabel(name, func(l []byte) bool { return l[0] == '-' || l[len(l)-1] == '-' || bytes.ContainsFunc(l, other) })
}

// exemptOwner reports whether owner is exempt from hostname rules because it belongs to Active
// Directory's global catalog or SPF's exists: mechanism.
func exemptOwner(owner []byte) bool {
	globalCatalog := wire.EqualFold(labelAt(owner, 0), []byte("gc")) && wire.EqualFold(labelAt(owner, 1), []byte("_msdcs"))
	return globalCatalog || anyLabel(owner, func(l []byte) bool { return bytes.HasPrefix(l, []byte("_spf")) })
}

// isWildcard reports whether the first label of a name is an asterisk
// (RFC 4592 2.1.1).
func isWildcard(name []byte) bool { return bytes.HasPrefix(name, []byte{1, '*'}) }

// hostNames checks that the owners of A, AAAA and MX records are valid hostnames.
func (c *checker) hostNames(n *node) {
	owner := n.owner
	if isWildcard(owner) {
		owner = wire.Parent(owner)
	}
	if bytes.Contains(owner, []byte("\x09_resource")) {
		return // only aliases refer to these names, which an import writes
	}
	if isHostName(owner) || exemptOwner(n.owner) || hasOctet(owner, '*') {
		return // ownerName reports misplaced asterisks
	}
	for _, t := range []wire.Type{wire.TypeA, wire.TypeAAAA, wire.TypeMX} {
		if recs := n.get(t); recs != nil {
			c.at("host-name", recs[0], "the owner of this "+wire.TypeString(t)+" record, "+text(n.owner)+", is not a valid hostname",
				"use only letters, digits and interior hyphens (RFC 1123 2.1): some programs reject other characters")
			return
		}
	}
}

// ownerName checks the owner for a missing trailing dot and for wildcard mistakes.
func (c *checker) ownerName(n *node) {
	rel := c.z.zone.Relative(n.owner)
	if c.isDoubled(n.owner) {
		c.doubledOwner(n)
		return
	}
	if n.get(wire.TypeNSEC3) != nil {
		return
	}
	for i, l := range labels(rel) {
		if bytes.IndexByte(l, '*') >= 0 && (i > 0 || len(l) > 1) {
			c.at("wildcard-shape", n.recs[0], "the asterisk in "+text(n.owner)+" is treated as a literal character, not a wildcard",
				"for a wildcard, use a single asterisk as the first label (RFC 4592 2.1.1)")
			break
		}
	}
	if !isWildcard(rel) {
		return
	}
	if recs := n.get(wire.TypeNS); recs != nil {
		c.at("wildcard-ns", recs[0], "wildcard NS records have undefined behaviour", "add NS records for each name (RFC 4592 4.2)")
	}
	if recs := n.get(wire.TypeDNAME); recs != nil {
		c.at("wildcard-dname", recs[0], "resolvers handle wildcard DNAME records inconsistently",
			"add a DNAME record for each name (RFC 6672 3.3)")
	}
}

// repeatsApex reports whether a name ends in the zone's name twice, as it does when
// a trailing dot is missing.
func (c *checker) repeatsApex(name []byte) bool {
	apex := c.z.apex
	if wire.Labels(apex) < 2 || len(name) < 2*len(apex)-1 || !wire.Below(name, apex) {
		return false
	}
	return wire.Below(append(bytes.Clone(name[:len(name)-len(apex)]), 0), apex)
}

// intendedName returns target without the appended zone name if it appears to be missing its
// trailing dot. k is the result of looking up target.
func (c *checker) intendedName(target []byte, k kind) (meant []byte, ok bool) {
	apex := c.z.apex
	if len(apex) == 1 || len(target) <= len(apex) || !wire.Below(target, apex) {
		return nil, false
	}
	meant = append(bytes.Clone(target[:len(target)-len(apex)]), 0)
	if c.repeatsApex(target) {
		return meant, true
	}
	n := wire.Labels(meant)
	absent := k == missing || (k == wildcard && inReverse(apex))
	return meant, absent && n > 1 && topLevel(labelAt(meant, n-1))
}

// topLevel reports whether label is a common top-level domain.
func topLevel(label []byte) bool {
	switch string(lowered(label)) {
	case "com", "net", "org", "edu", "gov", "mil", "int", "arpa", "info", "biz", "io", "app", "dev", "cloud",
		"eu", "de", "uk", "fr", "nl", "at", "ch", "it", "es", "pl", "se", "us", "ca", "au", "jp", "cn", "in", "br", "ru",
		"example", "test":
		return true
	}
	return false
}

// suggestDotOr suggests adding a trailing dot if target appears to be missing one. Otherwise it returns
// remedy.
func (c *checker) suggestDotOr(target []byte, k kind, remedy string) string {
	if meant, ok := c.intendedName(target, k); ok {
		return "use " + text(meant) + " (with the trailing dot)"
	}
	return remedy
}

// looksLikeAddress reports whether name is really an IPv4 or IPv6 address, written with or without
// a trailing dot.
func looksLikeAddress(name, apex []byte) bool {
	if hasOctet(name, ':') {
		return true
	}
	n := wire.Labels(name)
	if n != 4 && (n != 4+wire.Labels(apex) || !wire.Below(name, apex) || inReverse(apex)) {
		return false
	}
	for i, l := range labels(name) {
		if i < 4 && (!isNumber(l) || len(l) > 3) { // values over 255 count as mistyped addresses
			return false
		}
	}
	return true
}
