package resolver_test

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness/zonegen"
)

// The oracle is a literal implementation of RFC 1034 4.3.2 that uses linear searches over lists of
// records. Names are in the text form that miekg/dns produces.

type plainZone = zonegen.Zone

// oracleZone answers from one zone.
type oracleZone struct{ *plainZone }

// owned returns copies of rrs with the owner set to name.
func owned(rrs []dns.RR, name string) (copies []dns.RR) {
	for _, rr := range rrs {
		c := dns.Copy(rr)
		c.Header().Name = name
		copies = append(copies, c)
	}
	return copies
}

// expected is the response that the oracle predicts.
type expected struct {
	rcode int
	aa    bool
	// The sections of the response, assuming no size limit.
	answer, authority, additional []dns.RR
	// required holds the additional records whose omission must set TC.
	required []dns.RR
}

// oracle is the reference resolver.
type oracle struct {
	zones []*plainZone
	// most is the maximum number of aliases in an answer.
	most int
}

// asked holds a question and the other inputs that determine its answer.
type asked struct {
	name       string
	typ, class uint16
	do         bool
	partial    bool
	// choice is the only type returned for an ANY query if partial is set (RFC 8482 4.1).
	choice uint16
}

// zoneFor returns the closest enclosing zone (step 2), or the parent zone for a DS query at a zone
// cut (RFC 4035 3.1.4.1).
func (o *oracle) zoneFor(name string, t uint16) (best *plainZone) {
	var above *plainZone
	for _, z := range o.zones {
		if !dns.IsSubDomain(z.Apex, name) {
			continue
		}
		if best == nil || dns.CountLabel(z.Apex) > dns.CountLabel(best.Apex) {
			best = z
		}
		if !strings.EqualFold(z.Apex, name) && (above == nil || dns.CountLabel(z.Apex) > dns.CountLabel(above.Apex)) {
			above = z
		}
	}
	if t == dns.TypeDS && above != nil {
		if where, cut := above.Walk(name); where == zonegen.Delegated && strings.EqualFold(cut, name) {
			return above
		}
	}
	return best
}

func (o *oracle) ask(q asked) *expected {
	z := oracleZone{o.zoneFor(q.name, q.typ)}
	if z.plainZone == nil {
		return &expected{rcode: dns.RcodeRefused}
	}
	// RFC 1034 6.2.2: an answer of class ANY is never authoritative.
	e := &expected{aa: q.class == dns.ClassINET}
	name, been := q.name, map[string]bool{}
	for n := 0; n < o.most && dns.IsSubDomain(z.Apex, name) && !been[strings.ToLower(name)]; n++ {
		been[strings.ToLower(name)] = true
		next := z.step(e, q, name)
		if next == "" {
			break
		}
		name = next
	}
	z.extras(e)
	return e
}

// step resolves one name and returns the next name to follow, if any.
func (z oracleZone) step(e *expected, q asked, name string) (next string) {
	where, node := z.Walk(name)
	switch where {
	case zonegen.Delegated:
		if q.typ != dns.TypeDS || !strings.EqualFold(node, name) {
			z.refer(e, q, node, z.All(node))
			return ""
		}
		return z.match(e, q, name, z.All(name))
	case zonegen.Redirected:
		return z.redirect(e, q, name, node)
	case zonegen.Missing:
		source := zonegen.WildcardOf(node)
		if !z.Exists(source) {
			e.rcode = dns.RcodeNameError
			z.negative(e)
			return ""
		}
		rrs := owned(z.All(source), name)
		if len(z.At(source, dns.TypeNS)) > 0 && q.typ != dns.TypeDS {
			// RFC 4592 4.2 leaves this undefined. We treat each matching name as delegated.
			z.refer(e, q, name, rrs)
			return ""
		}
		return z.match(e, q, name, rrs)
	}
	return z.match(e, q, name, z.All(name))
}

// match implements step 3a for the records of one node.
func (z oracleZone) match(e *expected, q asked, name string, rrs []dns.RR) (next string) {
	of := func(t uint16) []dns.RR { return zonegen.Only(rrs, t) }
	hit := of(q.typ)
	if q.typ == dns.TypeANY {
		hit = rrs
		if q.partial && len(of(dns.TypeCNAME)) == 0 {
			hit = of(q.choice)
		}
	}
	if len(hit) > 0 {
		for _, rr := range hit {
			if lacks(e.answer, []dns.RR{rr}) { // RFC 2181 5.5
				e.answer = append(e.answer, rr)
			}
		}
		return ""
	}
	if alias := of(dns.TypeCNAME); len(alias) > 0 {
		e.answer = append(e.answer, alias...)
		return alias[0].(*dns.CNAME).Target
	}
	z.negative(e)
	return ""
}

// redirect implements RFC 6672 3.2, step 3C.
func (z oracleZone) redirect(e *expected, q asked, name, at string) (next string) {
	d := z.At(at, dns.TypeDNAME)[0].(*dns.DNAME)
	if !slices.ContainsFunc(e.answer, func(rr dns.RR) bool { return dns.IsDuplicate(rr, d) }) {
		e.answer = append(e.answer, d)
	}
	l := dns.SplitDomainName(name)
	l = l[:len(l)-dns.CountLabel(at)]
	to := strings.Join(l, ".") + "."
	if d.Target != "." {
		to += d.Target
	}
	if !zonegen.Fits(to) {
		e.rcode = dns.RcodeYXDomain
		return ""
	}
	e.answer = append(e.answer, &dns.CNAME{
		Hdr:    dns.RR_Header{Name: name, Rrtype: dns.TypeCNAME, Class: dns.ClassINET, Ttl: d.Hdr.Ttl},
		Target: to,
	})
	if q.typ == dns.TypeCNAME {
		return ""
	}
	return to
}

// negative adds the SOA with the negative caching TTL (RFC 2308 3 and 5).
func (z oracleZone) negative(e *expected) {
	soa := dns.Copy(z.At(z.Apex, dns.TypeSOA)[0]).(*dns.SOA)
	soa.Hdr.Ttl = min(soa.Hdr.Ttl, soa.Minttl)
	e.authority = append(e.authority, soa)
}

// refer implements step 3b and adds the DS (RFC 4035 3.1.4). In an unsigned zone a DS proves
// nothing, so it is returned only for DS queries.
func (z oracleZone) refer(e *expected, q asked, cut string, rrs []dns.RR) {
	if len(e.answer) == 0 {
		e.aa = false
	}
	ns := zonegen.Only(rrs, dns.TypeNS)
	e.authority = append(e.authority, ns...)
	if q.do && z.Signed {
		e.authority = append(e.authority, zonegen.Only(rrs, dns.TypeDS)...)
	}
	for _, rr := range ns {
		target := rr.(*dns.NS).Ns
		for _, a := range z.addresses(target) {
			// RFC 9471 3.1.
			if add(e, a) && dns.IsSubDomain(cut, target) {
				e.required = append(e.required, a)
			}
		}
	}
}

// add adds a record to the additional section, unless it is already in the response.
func add(e *expected, rr dns.RR) bool {
	for _, have := range [][]dns.RR{e.answer, e.additional} {
		if slices.ContainsFunc(have, func(h dns.RR) bool { return dns.IsDuplicate(h, rr) }) {
			return false
		}
	}
	e.additional = append(e.additional, rr)
	return true
}

// available returns the records for a name, including wildcard matches and glue.
func (z oracleZone) available(name string) []dns.RR {
	if !dns.IsSubDomain(z.Apex, name) {
		return nil
	}
	switch where, node := z.Walk(name); where {
	case zonegen.Found, zonegen.Delegated:
		return z.All(name)
	case zonegen.Missing:
		if source := zonegen.WildcardOf(node); len(z.At(source, dns.TypeNS)) == 0 {
			return owned(z.All(source), name)
		}
	}
	return nil
}

func (z oracleZone) addresses(name string) []dns.RR {
	rrs := z.available(name)
	return append(zonegen.Only(rrs, dns.TypeA), zonegen.Only(rrs, dns.TypeAAAA)...)
}

// extras fills the additional section (step 6; RFC 1035 3.3.9 and 3.3.11, RFC 2782, RFC 9460 4.1).
func (z oracleZone) extras(e *expected) {
	for i := 0; i < len(e.answer)+len(e.additional); i++ {
		rr := append(slices.Clone(e.answer), e.additional...)[i]
		if i >= len(e.answer) && rr.Header().Rrtype != dns.TypeSVCB && rr.Header().Rrtype != dns.TypeHTTPS {
			continue
		}
		target := ""
		switch rr := rr.(type) {
		case *dns.NS:
			target = rr.Ns
		case *dns.MX:
			target = rr.Mx
		case *dns.SRV:
			target = rr.Target
		case *dns.SVCB:
			target = z.service(e, rr)
		case *dns.HTTPS:
			target = z.service(e, &rr.SVCB)
		}
		if target == "" {
			continue
		}
		for _, a := range z.addresses(target) {
			add(e, a)
		}
	}
}

// service returns the name whose addresses accompany an SVCB record. In alias mode it also adds the
// target's records.
func (z oracleZone) service(e *expected, rr *dns.SVCB) (target string) {
	switch {
	case rr.Target != ".":
		target = rr.Target
	case rr.Priority != 0:
		target = rr.Hdr.Name // RFC 9460 2.5.2
	default:
		return "" // RFC 9460 2.5.1: there is no such service
	}
	if rr.Priority == 0 {
		for _, s := range zonegen.Only(z.available(target), rr.Hdr.Rrtype) {
			add(e, s)
		}
	}
	return target
}
