package check

import (
	"fmt"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// DNS message sizes, in bytes.
const (
	udpSize     = 1232 // avoids fragmentation; most resolvers advertise this size
	messageSize = 65535
	headerSize  = 12 + 4 + 11 // header + QTYPE and QCLASS + OPT record
	recordSize  = 2 + 10      // compressed owner + TYPE, CLASS, TTL and RDLENGTH
)

// sizes warns about RRsets that are too large for a UDP response or for any DNS message.
func (c *checker) sizes(n *node) {
	if n.cut {
		c.referral(n)
		return
	}
	for _, s := range n.sets {
		if s.typ == wire.TypeRRSIG || s.typ == wire.TypeNSEC3 {
			continue // never queried as a whole RRset
		}
		size := headerSize + len(n.owner)
		for _, r := range s.recs {
			size += recordSize + int(c.z.rec(r).length)
		}
		if size > udpSize && compresses(s.typ) {
			size = c.compressed(n, s.recs)
		}
		if size <= udpSize || (size <= messageSize && c.unserved(n, s.recs)) {
			continue
		}
		what := fmt.Sprintf("a response with all %d %s records for %s is %d bytes",
			len(s.recs), wire.TypeString(s.typ), text(n.owner), size)
		if size > messageSize {
			c.at("answer-impossible", s.recs[0], what+", which exceeds the maximum message size (65535)",
				"spread the records over several names")
		} else {
			c.at("answer-large", s.recs[0], what+", which exceeds the UDP limit (1232) and forces a retry over TCP",
				"remove unneeded records, or make sure the server is reachable over TCP")
		}
	}
}

// unserved reports whether all the records are steering records, which resolvers never get.
func (c *checker) unserved(n *node, recs []recID) bool {
	rel := c.z.zone.Relative(n.owner)
	return !slices.ContainsFunc(recs, func(r recID) bool { return !steer.HiddenRecord(rel, c.z.rec(r).typ, c.z.data(r)) })
}

// compresses reports whether names in a type's RDATA are compressed (RFC 3597 4: only RFC 1035
// types).
func compresses(t wire.Type) bool {
	return t == wire.TypeNS || t == wire.TypeCNAME || t == wire.TypePTR || t == wire.TypeMX
}

// compressor computes the compressed size of names (RFC 1035 4.1.4).
type compressor map[string]struct{}

func (m compressor) size(name []byte) int {
	name = lowered(name)
	for at := 0; name[at] != 0; at += 1 + int(name[at]) {
		if _, known := m[string(name[at:])]; known {
			return at + 2
		}
		m[string(name[at:])] = struct{}{}
	}
	return len(name)
}

// compressed returns the compressed size of a response with these records.
func (c *checker) compressed(n *node, recs []recID) int {
	m := compressor{}
	size := headerSize + m.size(n.owner)
	for _, r := range recs {
		data := c.z.data(r)
		target := wire.Target(c.z.rec(r).typ, data)
		size += recordSize + len(data) - len(target) + m.size(target)
	}
	return size
}

// referral checks that a referral fits in UDP with its required in-domain glue (RFC 9471 3.1).
func (c *checker) referral(n *node) {
	z := c.z
	recs := n.get(wire.TypeNS)
	size := c.compressed(n, recs)
	for _, r := range recs {
		if !wire.Below(z.data(r), n.owner) {
			continue
		}
		for a := range z.of(z.lookup(z.data(r)), wire.TypeA, wire.TypeAAAA) {
			size += recordSize + int(z.rec(a).length)
		}
	}
	if size > udpSize && len(recs) > 0 {
		c.at("referral-large", recs[0],
			fmt.Sprintf(
				"a referral to %s is %d bytes including required glue, which exceeds the UDP limit (1232) and forces a retry over TCP",
				text(n.owner), size), "use fewer name servers, or ones outside the delegated zone")
	}
}
