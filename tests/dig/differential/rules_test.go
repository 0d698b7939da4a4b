package differential

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/zonegen"
)

// rule accepts one difference. apply removes only that difference and reports whether it was there;
// the rest of the responses must still be equal. README.md explains each rule.
type rule struct {
	name, peers, clause string
	apply               func(*difference) bool
}

// rules are applied in this order.
var rules = []rule{
	{"signature-ttl", "nsd bind", "RFC 4034 3", signatureTTL},
	{"shortened-owner", "nsd", "RFC 4592 3.3.1", shortenedOwner}, // later rules would judge a record by its wrong owner
	{"apex-ns", "nsd", "RFC 1034 4.3.2", apexNS},
	{"hashed-owner", "nsd", "RFC 5155 7.2.8", hashedOwner},
	{"wildcard-dname", "knot", "RFC 4592 4.4", wildcardDNAME},
	{"duplicates", "nsd knot", "RFC 2181 5.5", duplicates},
	{"wildcard-dname-stops", "knot", "RFC 4592 4.4", wildcardDNAMEStops},
	{"dnssec-type-at-alias", "knot bind", "RFC 4035 2.5", dnssecTypeAtAlias}, // needs the SOA that the next rule drops
	{"dname-overflow", "knot", "RFC 6672 2.2", dnameOverflow},
	{"chain-length", "nsd knot bind", "RFC 1034 3.6.2", chainLength},
	{"loop-servfail", "bind", "RFC 1034 3.6.2", loopServfail},
	{"dname-once", "nsd", "RFC 6672 2.2", dnameOnce},
	{"any-stops-at-dname", "bind", "RFC 6672 3.2", anyStopsAtDNAME},
	{"wildcard-ns", "nsd knot", "RFC 4592 4.2", wildcardNS},
	{"nsec-at-cut", "bind", "RFC 1034 4.3.2", nsecAtCut},
	{"any-without-ds", "bind", "RFC 8482 4.1", anyWithoutDS},
	{"one-signature", "knot", "RFC 8482 7", oneSignature},
	{"any-one-rrset", "nsd knot", "RFC 8482 4.1", anyOneRRset},
	{"opt-out-encloser", "knot", "RFC 5155 7.2.1", optOutEncloser},
	{"soa-ttl-zero", "bind", "RFC 2308 3", soaTTLZero},
	{"surplus-proof", "nsd knot bind", "RFC 5155 7.2.3", surplusProof},
	{"invalid-proof", "nsd knot bind", "RFC 4035 3.1.3", invalidProof},
	{"glue-only", "bind", "RFC 9471 3", glueOnly},
	{"glue-in-answers", "nsd bind", "RFC 2181 5.4.1", glueInAnswers},
	{"occluded-wildcard", "nsd knot", "RFC 4592 3.3.1", occludedWildcard},
	{"occluded-glue", "bind", "RFC 6672 2.4", occludedGlue},
	{"tlsa-additional", "bind", "RFC 1034 4.3.2", tlsaAdditional},
	{"many-targets", "bind", "RFC 1034 4.3.2", manyTargets},
	{"any-additional", "bind", "RFC 1034 4.3.2", anyAdditional},
	{"service-fewer", "nsd knot bind", "RFC 9460 4.1", serviceFewer},
	{"service-more", "knot bind", "RFC 9460 4.1", serviceMore},
}

func signatureTTL(d *difference) (found bool) {
	for _, s := range d.theirs.sections() {
		found = d.zone.Signed && s.edit(func(r *record) { *r = uncapped(*r) }) || found
	}
	return found
}

// shortenedOwner restores the owner of an additional record that NSD expands from a wildcard.
// For the target a.b.w and the wildcard *.w, NSD writes a.w: the first label and the closest encloser.
// Only SRV targets are affected, because NSD can point to an NS or MX target instead.
func shortenedOwner(d *difference) (found bool) {
	for _, srv := range d.theirs.answer.of(dns.TypeSRV) {
		where, encloser := d.zone.source.Walk(srv.target)
		if where != zonegen.Missing || !dns.IsSubDomain(encloser, srv.target) {
			continue
		}
		short := dns.SplitDomainName(srv.target)[0] + "." + encloser
		restored := slices.Clone(d.theirs.additional)
		for i, r := range restored {
			whole := r
			whole.name = srv.target
			// A second copy belongs to the short name itself, or to another target.
			if r.name == short && r.is(dns.TypeA, dns.TypeAAAA) && restored.lacks(whole) && d.inZone(whole) {
				restored[i], found = whole, true
			}
		}
		d.theirs.additional = restored
	}
	return found
}

func apexNS(d *difference) bool {
	servers := d.theirs.authority.where(func(r record) bool { return r.name == d.zone.Apex && r.is(dns.TypeNS) })
	if len(d.theirs.answer) == 0 || !d.theirs.authority.drop(servers.contains) {
		return false
	}
	d.theirs.additional.drop(func(r record) bool { return servers.pointsTo(r.name) && d.ours.additional.lacks(r) })
	return true
}

func hashedOwner(d *difference) bool {
	return d.theirs.rcode == dns.RcodeNameError && slices.ContainsFunc(d.zone.RRs, func(rr dns.RR) bool {
		return rr.Header().Rrtype == dns.TypeNSEC3 && dns.IsSubDomain(rr.Header().Name, d.last(&d.theirs))
	}) && (d.ours.rcode != dns.RcodeNameError || len(d.ours.answer) > len(d.theirs.answer)) && d.stopEarly()
}

// wildcardDNAME restores the owner of a DNAME that Knot expanded like a wildcard.
func wildcardDNAME(d *difference) bool {
	return d.theirs.answer.edit(func(r *record) {
		if r.is(dns.TypeDNAME) {
			if where, owner := d.zone.source.Walk(r.name); where == zonegen.Redirected && strings.HasPrefix(owner, "*.") {
				r.name = owner
			}
		}
	})
}

// wildcardDNAMEStops applies when Knot uses such a DNAME twice, or cannot prove its expansion.
func wildcardDNAMEStops(d *difference) bool {
	uses := func(m *response, owner string) int {
		return len(m.aliases().where(func(r record) bool { return dns.IsSubDomain(owner, r.name) }))
	}
	for _, r := range d.ours.answer.of(dns.TypeDNAME) {
		if !strings.HasPrefix(r.name, "*.") {
			continue
		}
		if d.q.do && d.zone.Signed && len(d.theirs.answer) == 0 && d.theirs.flags&flagAA == 0 {
			d.theirs.flags |= flagAA
			return d.stopEarly()
		}
		if uses(&d.theirs, r.name) == 2 {
			return d.stopEarly()
		}
	}
	return false
}

func duplicates(d *difference) (found bool) {
	for _, s := range d.theirs.sections() {
		var once section
		for _, r := range *s {
			if once.lacks(r) {
				once = append(once, r)
			}
		}
		*s, found = once, found || len(once) < len(*s)
	}
	return d.theirs.additional.drop(d.theirs.answer.contains) || found
}

// dnameOverflow removes what Knot finds at a DNAME's target after the substitution has failed.
func dnameOverflow(d *difference) bool {
	if d.ours.rcode != dns.RcodeYXDomain {
		return false
	}
	_, owner := d.zone.source.Walk(d.last(&d.ours))
	if !slices.ContainsFunc(d.ours.answer.of(dns.TypeDNAME), func(r record) bool { return r.name == owner }) ||
		slices.ContainsFunc(d.theirs.aliases(), func(r record) bool { return r.name == d.last(&d.ours) }) {
		return false
	}
	gaveUp := d.theirs.rcode == dns.RcodeYXDomain || (d.theirs.rcode == dns.RcodeNameError && d.theirs.flags&flagAA == 0)
	if d.q.do && gaveUp && len(d.theirs.answer)+len(d.theirs.authority) == 0 {
		d.theirs.flags, d.theirs.answer, d.theirs.authority = d.ours.flags, d.ours.answer, d.ours.authority // NSD and BIND check these
	}
	if d.theirs.rcode == dns.RcodeNameError {
		d.theirs.rcode = dns.RcodeYXDomain
	}
	d.theirs.additional = nil
	d.theirs.answer.drop(d.ours.answer.lacks)
	d.theirs.authority.drop(d.ours.authority.lacks)
	return true
}

func dnssecTypeAtAlias(d *difference) bool {
	return (d.q.typ == dns.TypeRRSIG || d.q.typ == dns.TypeNSEC || d.q.typ == dns.TypeKEY && d.peer == harness.BIND) &&
		d.theirs.authority.has(dns.TypeSOA) && len(d.ours.aliases()) > len(d.theirs.aliases()) &&
		len(d.zone.At(d.source(d.last(&d.theirs)), dns.TypeCNAME)) > 0 && d.stopEarly()
}

func chainLength(d *difference) bool {
	ours, theirs := len(d.ours.aliases()), len(d.theirs.aliases())
	switch d.peer {
	case harness.Knot:
		return theirs == 5 && (ours > 5 || d.ours.rcode == dns.RcodeYXDomain && d.theirs.rcode == dns.RcodeSuccess) && d.stopEarly()
	case harness.BIND:
		return theirs == 12 && d.theirs.rcode == dns.RcodeServerFailure && d.stopEarly()
	}
	if ours != zonegen.MostAliases || theirs < ours || len(d.theirs.answer) < len(d.ours.answer) {
		return false
	}
	d.theirs.rcode, d.theirs.answer, d.theirs.additional = dns.RcodeSuccess, d.theirs.answer[:len(d.ours.answer)], nil
	d.theirs.authority.drop(d.ours.authority.lacks)
	return true
}

func loopServfail(d *difference) bool {
	if d.theirs.rcode != dns.RcodeServerFailure ||
		!slices.ContainsFunc(d.theirs.aliases(), func(r record) bool { return r.name == d.last(&d.theirs) }) {
		return false
	}
	d.theirs.rcode = dns.RcodeSuccess
	return true
}

func dnameOnce(d *difference) bool {
	return slices.ContainsFunc(d.theirs.answer.of(dns.TypeDNAME), func(r record) bool {
		last := d.last(&d.theirs)
		return last != r.name && dns.IsSubDomain(r.name, last)
	}) && d.theirs.rcode == dns.RcodeSuccess && d.stopEarly()
}

func anyStopsAtDNAME(d *difference) bool {
	return d.q.typ == dns.TypeANY && len(d.theirs.aliases()) == 1 && d.theirs.answer.has(dns.TypeDNAME) &&
		dns.IsSubDomain(d.zone.Apex, d.last(&d.theirs)) && d.stopEarly()
}

func wildcardNS(d *difference) bool {
	if !d.ours.authority.has(dns.TypeNS) || !slices.ContainsFunc(d.zone.RRs, zonegen.WildcardNS) {
		return false
	}
	name := d.last(&d.ours)
	wildcard := d.source(name)
	if wildcard == name || len(d.zone.At(wildcard, dns.TypeNS)) == 0 {
		return false
	}
	if d.peer == harness.Knot {
		return d.theirs.authority.edit(func(r *record) {
			if r.name == wildcard {
				r.name = name
			}
		})
	}
	d.ours.flags |= flagAA
	d.theirs.answer.drop(func(r record) bool { return r.name == name })
	return d.stopEarly()
}

func nsecAtCut(d *difference) bool {
	if d.q.typ != dns.TypeNSEC && d.q.typ != dns.TypeKEY || !d.ours.authority.has(dns.TypeNS) || !d.theirs.answer.drop(func(r record) bool {
		return r.is(d.q.typ) && r.name == d.ours.authority.of(dns.TypeNS)[0].name
	}) {
		return false
	}
	d.ours.flags |= flagAA
	return d.stopEarly()
}

func anyWithoutDS(d *difference) bool {
	if d.q.typ != dns.TypeANY || d.zone.Signed || !d.ours.answer.drop(func(r record) bool { return r.is(dns.TypeDS) && d.theirs.answer.lacks(r) }) {
		return false
	}
	d.theirs.flags &^= flagAD // set if no record is left
	return true
}

func oneSignature(d *difference) bool {
	if d.q.typ != dns.TypeRRSIG && d.q.typ != dns.TypeANY {
		return false
	}
	name := d.last(&d.theirs)
	chosen := d.theirs.answer.where(func(r record) bool { return r.name == name })
	if len(chosen) == 0 || d.q.typ == dns.TypeANY && slices.ContainsFunc(chosen, func(r record) bool {
		return r.typ != dns.TypeRRSIG && r.typ != dns.TypeDNAME
	}) || len(chosen.of(dns.TypeRRSIG)) == 0 {
		return false
	}
	d.ours.additional = nil
	return d.ours.answer.drop(func(r record) bool { return r.name == name && chosen.lacks(r) })
}

func anyOneRRset(d *difference) bool {
	return d.q.typ == dns.TypeANY && reduceANY(&d.ours, &d.theirs, d.q.do)
}

// optOutEncloser applies when opt-out leaves the closest encloser without an NSEC3.
func optOutEncloser(d *difference) bool {
	if len(d.theirs.answer)+len(d.theirs.authority) > 0 || d.theirs.flags&flagAA != 0 || !d.valid(&d.ours) {
		return false
	}
	_, encloser := d.zone.source.Walk(d.last(&d.ours))
	hashed := zonegen.Only(d.zone.RRs, dns.TypeNSEC3)
	if len(hashed) == 0 || slices.ContainsFunc(hashed, func(rr dns.RR) bool { return rr.(*dns.NSEC3).Match(encloser) }) {
		return false
	}
	d.theirs.flags |= flagAA
	return d.stopEarly()
}

func soaTTLZero(d *difference) bool {
	soa := d.zone.RRs[0].(*dns.SOA)
	return d.q.typ == dns.TypeSOA && d.theirs.authority.edit(func(r *record) {
		if r.is(dns.TypeSOA) && r.ttl == 0 {
			r.ttl = min(soa.Hdr.Ttl, soa.Minttl)
		}
	})
}

func surplusProof(d *difference) bool {
	rest := d.theirs.authority
	if !rest.drop(func(r record) bool { return isProof(r) && d.ours.authority.lacks(r) }) || !rest.equal(d.ours.authority) || !d.valid(&d.ours) {
		return false
	}
	d.theirs.authority = rest
	return true
}

func invalidProof(d *difference) bool {
	if d.ours.authority.where(isProof).equal(d.theirs.authority.where(isProof)) || !d.valid(&d.ours) || d.valid(&d.theirs) {
		return false
	}
	d.theirs.authority.drop(isProof)
	return d.ours.authority.drop(isProof)
}

func glueOnly(d *difference) bool {
	return d.ours.authority.has(dns.TypeNS) && d.omits(func(r record) bool { return d.place(r.name) == zonegen.Found || d.place(r.name) == zonegen.Missing })
}

func glueInAnswers(d *difference) bool {
	return !d.ours.authority.has(dns.TypeNS) && d.omits(func(r record) bool { return d.place(r.name) == zonegen.Delegated })
}

func tlsaAdditional(d *difference) bool {
	return d.theirs.answer.has(dns.TypeMX, dns.TypeSRV) && d.theirs.additional.drop(func(r record) bool { return r.is(dns.TypeTLSA) })
}

// manyServers is the size of the smallest referral in which Knot leaves a wildcard unexpanded.
const manyServers = 16

func occludedWildcard(d *difference) bool {
	isLargeReferral := len(d.theirs.authority.of(dns.TypeNS)) >= manyServers
	return d.theirs.additional.drop(func(r record) bool {
		// Among many name servers, Knot keeps the wildcard's own name, to which no record points.
		unexpanded := d.peer == harness.Knot && isLargeReferral && strings.HasPrefix(r.name, "*.") &&
			!d.theirs.answer.pointsTo(r.name) && !d.theirs.authority.pointsTo(r.name)
		fromWildcard := !d.zone.Exists(r.name) || unexpanded
		return d.ours.additional.lacks(r) && fromWildcard && d.place(d.source(r.name)) == zonegen.Delegated
	})
}

// occludedGlue removes the name server addresses that BIND finds below a DNAME.
func occludedGlue(d *difference) bool {
	servers := d.ours.authority.of(dns.TypeNS)
	return d.theirs.additional.drop(func(r record) bool {
		return r.is(dns.TypeA, dns.TypeAAAA) && servers.pointsTo(r.name) && d.place(r.name) == zonegen.Redirected
	})
}

func manyTargets(d *difference) bool {
	return len(d.ours.answer.of(d.q.typ)) > 13 && d.omits(func(record) bool { return true })
}

func anyAdditional(d *difference) bool {
	return d.q.typ == dns.TypeANY && !d.ours.authority.has(dns.TypeNS) && d.omits(func(record) bool { return true })
}

func serviceFewer(d *difference) bool {
	return d.ours.answer.has(dns.TypeSVCB, dns.TypeHTTPS) && d.omits(func(record) bool { return true })
}

// serviceMore removes what a peer adds beyond the addresses of a service's targets.
func serviceMore(d *difference) bool {
	return d.ours.answer.has(dns.TypeSVCB, dns.TypeHTTPS) && d.theirs.additional.drop(func(r record) bool {
		return d.ours.additional.lacks(r) && !slices.ContainsFunc(d.ours.answer, func(o record) bool {
			return o.typ == d.q.typ && o.target == r.name && (r.is(dns.TypeA, dns.TypeAAAA) || r.is(o.typ) && o.data == "\x00\x00")
		})
	})
}
