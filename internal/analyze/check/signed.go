package check

import (
	"bytes"
	"cmp"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"maps"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/wire"
)

const expiryWarning = 3 * day // seconds

const reSign = "re-sign the zone"

// tally merges many records into one finding, so that expired signatures are not reported thousands
// of times.
type tally struct {
	count int
	first recID
	when  time.Time // earliest expiration or inception time
}

func (t *tally) add(r recID) {
	if t.count++; t.count == 1 || r < t.first {
		t.first = r
	}
}

// reportTally adds one finding for the whole tally, positioned at the first affected record.
func (c *checker) reportTally(rule string, t tally, noun, message, remedy string) {
	if t.count > 0 {
		c.at(rule, t.first, humanize.Count(t.count, noun)+" "+message, remedy)
	}
}

// signatures checks a pre-signed zone. It does not verify signatures cryptographically.
func (c *checker) signatures() {
	if c.apexNode.get(wire.TypeRRSIG) == nil || c.apexNode.get(wire.TypeDNSKEY) == nil {
		return
	}
	s := &signing{checker: c, tags: c.keyTags()}
	for i := range c.z.names {
		c.cur.load(c.z, nameID(i+1))
		s.name(&c.cur)
	}
	c.reportTally("rrsig-expired", s.expired, "signature", "expired, the earliest on "+stamp(s.expired.when)+
		": validating resolvers reject the covered records", reSign)
	c.reportTally("rrsig-expires", s.expires, "signature", "will expire within three days, the earliest on "+stamp(s.expires.when),
		reSign+" before then")
	c.reportTally("rrsig-future", s.future, "signature", "not valid yet; the earliest becomes valid on "+stamp(s.future.when),
		"check the clock on the signing machine")
	c.reportTally("rrsig-key", s.foreign, "signature", "generated with a key that has no DNSKEY at the apex", reSign+", or add the DNSKEY")
	c.reportTally("rrset-unsigned", s.unsigned, "unsigned RRset", "in a signed zone: records were added after signing", reSign)
	c.reportTally("rrsig-orphan", s.orphan, "signature", "for RRsets that do not exist: records were removed after signing", reSign)
	c.nsecs()
	c.nsec3s()
}

func stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04 UTC") }

// signing collects the findings about a zone's signatures.
type signing struct {
	*checker
	tags                                                map[uint16]bool
	expired, expires, future, foreign, unsigned, orphan tally
}

// name checks the RRSIG records at n and counts its unsigned RRsets.
func (s *signing) name(n *node) {
	z := s.z
	signed := map[wire.Type]bool{}
	for _, r := range n.get(wire.TypeRRSIG) {
		data := z.data(r)
		if len(data) < 19 {
			continue
		}
		covered := wire.Covered(wire.TypeRRSIG, data)
		signed[covered] = true
		s.signature(r, data)
		if n.get(covered) == nil {
			s.orphan.add(r)
		}
	}
	if n.hidden {
		return
	}
	for _, set := range n.sets {
		// RFC 4035 2.2: signatures and delegated data are not signed.
		delegatedData := n.cut && set.typ != wire.TypeDS && set.typ != wire.TypeNSEC
		if set.typ == wire.TypeRRSIG || delegatedData {
			continue
		}
		if !signed[set.typ] {
			s.unsigned.add(set.recs[0])
		}
	}
}

// signature checks the validity period and key tag of an RRSIG (RFC 4034 3.1).
func (s *signing) signature(r recID, data []byte) {
	expiration, inception := binary.BigEndian.Uint32(data[8:]), binary.BigEndian.Uint32(data[12:])
	now := uint32(s.o.Now.Unix())
	// RFC 4034 3.1.5: timestamps are compared using serial number arithmetic (RFC 1982).
	switch left := int32(expiration - now); {
	case left < 0:
		s.expired.timed(r, s.o.Now.Add(time.Duration(left)*time.Second))
	case left < expiryWarning:
		s.expires.timed(r, s.o.Now.Add(time.Duration(left)*time.Second))
	}
	if ahead := int32(inception - now); ahead > 0 {
		s.future.timed(r, s.o.Now.Add(time.Duration(ahead)*time.Second))
	}
	if !s.tags[binary.BigEndian.Uint16(data[16:])] {
		s.foreign.add(r)
	}
}

func (t *tally) timed(r recID, when time.Time) {
	t.add(r)
	if t.count == 1 || when.Before(t.when) {
		t.when = when
	}
}

func (c *checker) keyTags() map[uint16]bool {
	tags := map[uint16]bool{}
	for _, r := range c.apexNode.get(wire.TypeDNSKEY) {
		if key := c.z.data(r); len(key) >= 4 {
			tags[dnskey(c.z.apex, key).KeyTag()] = true
		}
	}
	return tags
}

// The NSEC or NSEC3 records must form a single closed chain (RFC 4034 4.1.1, RFC 5155 3.1.7).

// nsecs validates the NSEC chain.
func (c *checker) nsecs() {
	z := c.z
	total, without := 0, recID(0)
	for i := range z.names {
		n := nameID(i + 1)
		if z.nm(n).first == 0 || z.nm(n).hidden {
			continue
		}
		r := z.set(n, wire.TypeNSEC)
		if r == 0 {
			without = cmp.Or(without, z.nm(n).first)
			continue
		}
		total++
		c.bitmap(n, r)
	}
	if total == 0 {
		return
	}
	if without != 0 {
		c.at("nsec-chain", without, "the name "+text(z.owner(z.rec(without).owner))+" is missing from the NSEC chain", reSign)
	}
	c.walk(wire.TypeNSEC, z.find(z.apex), total, func(r recID) nameID { return z.lookup(z.data(r)[:wire.NameLen(z.data(r))]) })
}

// nsec3s validates the NSEC3 chain.
func (c *checker) nsec3s() {
	z := c.z
	total, first := 0, nameID(0)
	for i := range z.names {
		if n := nameID(i + 1); z.set(n, wire.TypeNSEC3) != 0 {
			total, first = total+1, cmp.Or(first, n)
		}
	}
	if total == 0 {
		return
	}
	c.walk(wire.TypeNSEC3, first, total, func(r recID) nameID {
		label := nextHash(z.data(r))
		if label == nil {
			return 0
		}
		return z.find(append(append([]byte{byte(len(label))}, label...), z.apex...))
	})
}

// nextHash returns the label of the next name in an NSEC3 chain (RFC 5155 3.2, 3.3).
func nextHash(data []byte) []byte {
	const salt = 4
	if len(data) <= salt || len(data) <= salt+1+int(data[salt]) {
		return nil
	}
	rest := data[salt+1+int(data[salt]):]
	if len(rest) <= int(rest[0]) {
		return nil
	}
	return bytes.ToLower(base32.HexEncoding.WithPadding(base32.NoPadding).AppendEncode(nil, rest[1:1+int(rest[0])]))
}

// walk checks that an NSEC or NSEC3 chain visits all of its records before returning to the start.
func (c *checker) walk(t wire.Type, from nameID, total int, next func(recID) nameID) {
	z := c.z
	steps := 0
	for at := from; ; {
		r := z.set(at, t)
		if r == 0 {
			return // the missing first record was already reported
		}
		steps++
		to := next(r)
		switch {
		case z.set(to, t) == 0:
			c.at("nsec-chain", r, "the "+wire.TypeString(t)+" chain is broken: the next name has no "+wire.TypeString(t)+" record", reSign)
			return
		case to == from && steps == total:
			return
		case to == from || steps > total:
			c.at("nsec-chain", r, fmt.Sprintf("the %s chain ends here after %d of %d records",
				wire.TypeString(t), min(steps, total), total), reSign)
			return
		}
		at = to
	}
}

// bitmap compares an NSEC type bitmap with the types present at the name (RFC 4034 4.1.2).
func (c *checker) bitmap(n nameID, r recID) {
	z := c.z
	data := z.data(r)
	listed := typesOf(data[wire.NameLen(data):])
	has := map[wire.Type]bool{}
	for at := z.nm(n).first; at != 0; at = z.rec(at).next {
		t := z.rec(at).typ
		glue := z.nm(n).cut && (t == wire.TypeA || t == wire.TypeAAAA)
		if !glue {
			has[t] = true
		}
	}
	if !maps.Equal(listed, has) {
		c.at("nsec-types", r, "the NSEC type bitmap does not match the records at "+text(z.owner(n)), reSign)
	}
}

// typesOf decodes an NSEC type bitmap.
func typesOf(b []byte) map[wire.Type]bool {
	out := map[wire.Type]bool{}
	for len(b) >= 2 && len(b) >= 2+int(b[1]) {
		for i, bits := range b[2 : 2+int(b[1])] {
			for j := range 8 {
				if bits&(0x80>>j) != 0 {
					out[wire.Type(b[0])<<8|wire.Type(i*8+j)] = true
				}
			}
		}
		b = b[2+int(b[1]):]
	}
	return out
}
