package differential

import (
	"encoding/hex"
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// finding is a difference that no rule explains.
type finding struct {
	peer harness.Kind
	what string
	udp  bool
}

// findings compares the responses, and counts the comparisons and the rules that they needed.
func (x *exchange) findings(counts map[string]int) (found []finding) {
	for i := range x.peers {
		p := &x.peers[i]
		counts["compared with "+string(p.kind)]++
		if what := x.compareTCP(p, counts); what != "" {
			found = append(found, finding{p.kind, what, false})
		} else if x.fitsAt(p) {
			found = append(found, finding{p.kind, "compression", true})
		}
	}
	if what := x.checkUDP(); what != "" {
		found = append(found, finding{x.peers[0].kind, what, true})
	}
	if x.udp.flags&flagTC != 0 {
		counts["truncated"]++
	}
	return found
}

// compareTCP applies the peer's rules until the responses are equal, and returns what still differs.
func (x *exchange) compareTCP(p *answers, counts map[string]int) string {
	what := differs(&x.tcp, &p.tcp)
	if what == "" {
		counts["equal to "+string(p.kind)]++
		return ""
	}
	d := &difference{zone: x.zone, q: x.q, peer: p.kind, received: &x.tcp, ours: x.tcp, theirs: p.tcp}
	for _, r := range rules {
		if what != "" && strings.Contains(r.peers, string(p.kind)) && r.apply(d) {
			counts[r.name+" "+string(p.kind)]++
			what = differs(&d.ours, &d.theirs)
		}
	}
	return what
}

// differs names the first part in which two responses differ.
func differs(a, b *response) string {
	switch {
	case a.question != b.question:
		return "question"
	case a.rcode != b.rcode:
		return "rcode"
	case a.flags != b.flags:
		return "flags"
	case a.opt.class != b.opt.class || a.opt.ttl != b.opt.ttl:
		return "edns"
	case !a.answer.equal(b.answer):
		return "answer"
	case !slices.Equal(a.answer.of(dns.TypeCNAME), b.answer.of(dns.TypeCNAME)):
		return "order"
	case !a.authority.equal(b.authority):
		return "authority"
	case !a.additional.equal(b.additional):
		return "additional"
	}
	return ""
}

// room returns the octets that a UDP response from geodns has apart from its OPT.
func (x *exchange) room() int {
	if x.q.size == 0 {
		return x.q.limit()
	}
	return x.q.limit() - 11 - len(x.udp.opt.data)
}

// fitsAt reports whether a peer fits the records for which geodns sets TC.
func (x *exchange) fitsAt(p *answers) bool {
	return p.udp.raw != nil && p.udp.needed <= x.room() &&
		p.udp.answer.equal(x.tcp.answer) && p.udp.authority.equal(x.tcp.authority) &&
		p.udp.additional.where(x.tcp.requiredGlue).equal(x.tcp.additional.where(x.tcp.requiredGlue)) &&
		(p.kind != harness.BIND || p.udp.shortest() <= x.room())
}

// shortest returns the length of a response's required part with the best compression that points
// only to the question, to owners and to compressible RDATA (RFC 3597 4).
func (m *response) shortest() int {
	size, seen := 12+4, map[string]bool{}
	addName := func(at int) int {
		name, end, _ := dns.UnpackDomainName(m.raw, at) // parse has checked the message
		buf := make([]byte, 256)
		n, _ := dns.PackDomainName(strings.ToLower(name), buf, 0, nil, false)
		rest := string(buf[:n])
		for len(rest) > 1 && !seen[rest] {
			seen[rest] = true
			rest = rest[1+rest[0]:]
		}
		size += n - len(rest) + min(len(rest), 2)
		return end
	}
	for i, at := 0, addName(12)+4; at < m.needed; i++ {
		r, end, _ := parseRecord(m.raw, at)
		if i < len(m.answer)+len(m.authority) || m.requiredGlue(r) {
			offset, names := namesIn(r.typ)
			at = addName(at) + 10 + offset
			for ; names > 0 && r.typ <= dns.TypeMX; names-- {
				at = addName(at)
			}
			size += 10 + offset + end - at
		}
		at = end
	}
	return size
}

// checkUDP compares geodns's UDP response with its TCP response (RFC 2181 9, RFC 9471 3).
func (x *exchange) checkUDP() string {
	got, want := &x.udp, x.tcp
	omitted := func(from section) func(record) bool {
		return func(r record) bool {
			return !slices.ContainsFunc(from, func(o record) bool { return o.name == r.name && o.typ == r.typ && o.covered() == r.covered() })
		}
	}
	if x.q.typ == dns.TypeANY && got.flags&flagTC == 0 {
		reduceANY(&want, got, x.q.do)
	}
	switch {
	case len(got.raw) > x.q.limit():
		return "size"
	case x.q.cookie != strings.Contains(hex.EncodeToString([]byte(got.opt.data)), "000a0018"+clientCookie):
		return "cookie" // RFC 7873 5.2.3, RFC 9018 4
	case got.flags&flagTC != 0:
		if want.needed <= x.room() {
			return "truncation"
		}
		want.flags |= flagTC
		want.answer.drop(omitted(got.answer))
		want.authority.drop(omitted(got.authority))
		want.additional.drop(omitted(got.additional))
	case len(want.raw) > x.q.limit():
		want.additional.drop(func(r record) bool { return omitted(got.additional)(r) && !want.requiredGlue(r) })
	}
	return differs(got, &want)
}

// reduceANY reduces a complete response to ANY to the RRset that another response chose (RFC 8482
// 4.1), and reports whether that removed anything.
func reduceANY(all, one *response, do bool) bool {
	if len(one.answer) >= len(all.answer) {
		return false
	}
	// Knot puts all signatures last, so look for the last other record.
	records := one.answer.where(func(r record) bool { return r.typ != dns.TypeRRSIG })
	if len(records) == 0 {
		return false
	}
	chosen, complete := records[len(records)-1], all.answer
	// ANY follows a synthesised CNAME, but matches any other (RFC 1034 4.3.2, step 3a).
	synthesised := slices.ContainsFunc(records.of(dns.TypeDNAME), func(r record) bool {
		return r.name != chosen.name && dns.IsSubDomain(r.name, chosen.name)
	})
	for _, r := range records.of(dns.TypeDNAME) {
		if chosen.typ == dns.TypeCNAME && synthesised && chosen.target == r.name {
			chosen = r // it is not repeated
		}
	}
	if !all.answer.drop(func(r record) bool {
		followed := r.is(dns.TypeDNAME) && one.answer.contains(r)
		return r.name == chosen.name && !followed && (!r.is(chosen.covered()) || r.typ == dns.TypeRRSIG && !do)
	}) {
		return false
	}
	all.additional = slices.Concat(all.additional, complete.where(all.answer.lacks))
	all.additional.drop(one.additional.lacks)
	return true
}
