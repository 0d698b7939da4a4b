package zonegen

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/miekg/dns"
)

// validator checks a response as a validating resolver would (RFC 4035 5, RFC 5155 8), using only
// the zone's key and the records in the response.
type validator struct {
	zone   *Zone
	key    *dns.DNSKEY
	r      *dns.Msg
	proofs map[string]int // which proofs were needed

	nsec  []*dns.NSEC
	nsec3 []*dns.NSEC3
}

// MostAliases is the maximum length of an alias chain in an answer from geodns.
const MostAliases = 17

// Validate validates a response from the zone, and counts the kinds of proof that it needed.
func (s *SignedZone) Validate(r *dns.Msg, proofs map[string]int) error {
	v := &validator{zone: s.Plain, key: s.key, r: r, proofs: proofs}
	for _, rr := range v.r.Ns {
		switch rr := rr.(type) {
		case *dns.NSEC:
			v.nsec = append(v.nsec, rr)
		case *dns.NSEC3:
			v.nsec3 = append(v.nsec3, rr)
		}
	}
	q := v.r.Question[0]
	if !dns.IsSubDomain(v.zone.Apex, q.Name) {
		return nil
	}
	if err := errors.Join(v.signatures(v.r.Answer, true), v.expansions()); err != nil {
		return fmt.Errorf("answer: %w", err)
	}
	if err := v.signatures(v.r.Ns, true); err != nil {
		return fmt.Errorf("authority: %w", err)
	}
	if err := v.signatures(v.r.Extra, false); err != nil {
		return fmt.Errorf("additional: %w", err)
	}
	return v.end(v.target(q.Name, q.Qtype), q.Qtype)
}

// signatures verifies all RRsets in a section. Those in the answer and authority sections must be
// signed, except for delegation NS records and CNAMEs synthesised from a DNAME (RFC 4035 5.3, RFC
// 6672 5.3.1).
func (v *validator) signatures(section []dns.RR, must bool) error {
	for _, rr := range section {
		h := rr.Header()
		if h.Rrtype == dns.TypeRRSIG || h.Rrtype == dns.TypeOPT || !dns.IsSubDomain(v.zone.Apex, h.Name) {
			continue
		}
		var set []dns.RR
		for _, other := range Only(section, h.Rrtype) {
			if strings.EqualFold(other.Header().Name, h.Name) {
				set = append(set, other)
			}
		}
		verified, err := v.verified(section, set)
		switch {
		case err != nil:
			return err
		case verified:
		case h.Rrtype == dns.TypeNS && !strings.EqualFold(h.Name, v.zone.Apex):
		case h.Rrtype == dns.TypeCNAME && v.synthesised(section, rr.(*dns.CNAME)):
		case must:
			return fmt.Errorf("%v is not signed", rr)
		}
	}
	return nil
}

// verified reports whether a section has a valid signature for an RRset.
func (v *validator) verified(section, set []dns.RR) (bool, error) {
	h := set[0].Header()
	for _, rr := range section {
		sig, ok := rr.(*dns.RRSIG)
		if !ok || sig.TypeCovered != h.Rrtype || !strings.EqualFold(sig.Hdr.Name, h.Name) {
			continue
		}
		if sig.Hdr.Ttl != h.Ttl {
			return false, fmt.Errorf("TTL of %v is not %d (RFC 4034 3)", sig, h.Ttl)
		}
		if err := sig.Verify(v.key, set); err != nil {
			return false, fmt.Errorf("%v: %w", sig, err)
		}
		return true, nil
	}
	return false, nil
}

// expansions checks that no closer match exists for answers from a wildcard (RFC 4035 5.3.4).
func (v *validator) expansions() error {
	for _, rr := range Only(v.r.Answer, dns.TypeRRSIG) {
		name := rr.Header().Name
		replaced := dns.CountLabel(name) - int(rr.(*dns.RRSIG).Labels)
		if replaced < 1 || replaced == 1 && strings.HasPrefix(name, "*.") {
			continue
		}
		if !v.covered(name, Up(name, replaced-1)) {
			return fmt.Errorf("%s was expanded from a wildcard without a proof", name)
		}
		v.proofs["expansion"]++
	}
	return nil
}

// synthesised reports whether a CNAME was derived from a DNAME in the section.
func (v *validator) synthesised(section []dns.RR, c *dns.CNAME) bool {
	for _, rr := range Only(section, dns.TypeDNAME) {
		d := rr.(*dns.DNAME)
		if !dns.IsSubDomain(d.Hdr.Name, c.Hdr.Name) {
			continue
		}
		l := dns.SplitDomainName(c.Hdr.Name)
		to := strings.Join(l[:len(l)-dns.CountLabel(d.Hdr.Name)], ".") + "."
		if d.Target != "." {
			to += d.Target
		}
		if strings.EqualFold(to, c.Target) {
			return true
		}
	}
	return false
}

// target returns the last name in the alias chain, or "" if the query is answered or can't be
// answered from this zone.
func (v *validator) target(name string, t uint16) string {
	been := map[string]bool{}
	for !been[strings.ToLower(name)] && dns.IsSubDomain(v.zone.Apex, name) {
		been[strings.ToLower(name)] = true
		next := ""
		for _, rr := range v.r.Answer {
			if !strings.EqualFold(rr.Header().Name, name) {
				continue
			}
			c, alias := rr.(*dns.CNAME)
			if rr.Header().Rrtype == t || t == dns.TypeANY && !(alias && v.synthesised(v.r.Answer, c)) {
				v.proofs["answer"]++
				return ""
			}
			if alias {
				next = c.Target
			}
		}
		if next == "" {
			return name
		}
		name = next
	}
	return ""
}

// end validates the result for the last name in the chain.
func (v *validator) end(name string, t uint16) error {
	switch {
	case name == "" || v.r.Rcode == dns.RcodeYXDomain:
		return nil
	case v.r.Rcode == dns.RcodeNameError:
		return v.nameError(name)
	case len(Only(v.r.Ns, dns.TypeSOA)) > 0:
		return v.noData(name, t)
	}
	for _, rr := range Only(v.r.Ns, dns.TypeNS) {
		return v.referral(rr.Header().Name)
	}
	if len(v.r.Answer) > MostAliases {
		return nil
	}
	return errors.New("neither an answer, nor a denial, nor a referral")
}

// covered reports whether an NSEC covers name or an NSEC3 covers the next closer name.
func (v *validator) covered(name, next string) bool {
	for _, n := range v.nsec {
		if covers(n, name) {
			return true
		}
	}
	return slices.ContainsFunc(v.nsec3, func(n *dns.NSEC3) bool { return n.Cover(next) })
}

// covers reports whether name sorts between an NSEC's owner and its next name (RFC 4034 4.1.1). The
// last NSEC wraps around to the apex. An NSEC at a zone cut or DNAME proves nothing about the names
// below it (RFC 6840 4.1, 4.3).
func covers(n *dns.NSEC, name string) bool {
	owner, next := sortKey(n.Hdr.Name), sortKey(n.NextDomain)
	key := sortKey(name)
	if slices.Compare(owner, key) >= 0 || slices.Compare(owner, next) < 0 && slices.Compare(key, next) >= 0 {
		return false
	}
	if dns.IsSubDomain(n.Hdr.Name, name) && (cutBits(n.TypeBitMap) || slices.Contains(n.TypeBitMap, dns.TypeDNAME)) {
		return false
	}
	return true
}

// cutBits reports whether a type bitmap belongs to the parent side of a zone cut.
func cutBits(types []uint16) bool {
	return slices.Contains(types, dns.TypeNS) && !slices.Contains(types, dns.TypeSOA)
}

// sortKey returns a name's lower-case labels from right to left, for canonical ordering (RFC 4034
// 6.1).
func sortKey(name string) (key []string) {
	wire := make([]byte, 300)
	if _, err := dns.PackDomainName(strings.ToLower(name), wire, 0, nil, false); err != nil {
		return nil
	}
	for i := 0; wire[i] != 0; i += 1 + int(wire[i]) {
		key = append(key, string(wire[i+1:i+1+int(wire[i])]))
	}
	slices.Reverse(key)
	return key
}

func (v *validator) signedByNSEC3() bool { return len(v.nsec3) > 0 }

// nameError validates an NXDOMAIN response (RFC 4035 5.4, RFC 5155 8.4).
func (v *validator) nameError(name string) error {
	v.proofs["name error"]++
	if v.signedByNSEC3() {
		encloser, optOut, err := v.encloser(name)
		if err != nil {
			return err
		}
		// With opt-out, an empty non-terminal that has only insecure delegations below it has no
		// NSEC3. It is then impossible to prove that a sibling wildcard does not match its
		// subdomains.
		if star := WildcardOf(encloser); !v.covered("", star) && !(optOut && v.signedAtOrBelow(star)) {
			return fmt.Errorf("nothing denies %s", star)
		}
		return nil
	}
	encloser, ok := v.enclosed(name)
	if !ok {
		return fmt.Errorf("nothing denies %s", name)
	}
	if star := WildcardOf(encloser); !v.covered(star, "") {
		return fmt.Errorf("nothing denies %s", star)
	}
	return nil
}

// signedAtOrBelow reports whether a name must have an NSEC3 despite opt-out (RFC 5155 7.1).
func (v *validator) signedAtOrBelow(name string) bool {
	return (&Zone{RRs: Only(v.zone.RRs, dns.TypeRRSIG)}).Exists(name)
}

// enclosed derives the closest encloser from the NSEC that covers name.
func (v *validator) enclosed(name string) (encloser string, ok bool) {
	for _, n := range v.nsec {
		if covers(n, name) {
			common := max(dns.CompareDomainName(name, n.Hdr.Name), dns.CompareDomainName(name, n.NextDomain))
			return Up(name, dns.CountLabel(name)-common), true
		}
	}
	return "", false
}

// encloser validates the closest encloser proof (RFC 5155 8.3).
func (v *validator) encloser(name string) (encloser string, optOut bool, err error) {
	for i := 1; i <= dns.CountLabel(name)-dns.CountLabel(v.zone.Apex); i++ {
		m := v.match(Up(name, i))
		if m == nil {
			continue
		}
		if cutBits(m.TypeBitMap) || slices.Contains(m.TypeBitMap, dns.TypeDNAME) {
			return "", false, fmt.Errorf("%s is no encloser: %v", Up(name, i), m)
		}
		next := Up(name, i-1)
		for _, n := range v.nsec3 {
			if n.Cover(next) {
				return Up(name, i), n.Flags&1 != 0, nil
			}
		}
		return "", false, fmt.Errorf("nothing covers the next closer name %s", next)
	}
	return "", false, fmt.Errorf("no encloser of %s is proved", name)
}

func (v *validator) match(name string) *dns.NSEC3 {
	for _, n := range v.nsec3 {
		if n.Match(name) {
			return n
		}
	}
	return nil
}

// lacking returns an error unless the type bitmap proves that t is absent.
func lacking(types []uint16, t uint16) error {
	if slices.Contains(types, t) || slices.Contains(types, dns.TypeCNAME) {
		return fmt.Errorf("type %d or a CNAME is there: %v", t, types)
	}
	if cutBits(types) && t != dns.TypeDS {
		return fmt.Errorf("the proof of type %d stands on the wrong side of a cut: %v", t, types)
	}
	return nil
}

// noData validates a NODATA response (RFC 4035 5.4, RFC 5155 8.5 to 8.7).
func (v *validator) noData(name string, t uint16) error {
	if v.signedByNSEC3() {
		return v.noData3(name, t)
	}
	for _, n := range v.nsec {
		if strings.EqualFold(n.Hdr.Name, name) {
			v.proofs["no data"]++
			return lacking(n.TypeBitMap, t)
		}
		if covers(n, name) && dns.IsSubDomain(name, n.NextDomain) {
			v.proofs["no data"]++ // empty non-terminal
			return nil
		}
	}
	encloser, ok := v.enclosed(name)
	if !ok {
		return fmt.Errorf("nothing denies %s", name)
	}
	star := WildcardOf(encloser)
	for _, n := range v.nsec {
		if strings.EqualFold(n.Hdr.Name, star) {
			v.proofs["wildcard no data"]++
			return lacking(n.TypeBitMap, t)
		}
		if covers(n, star) && dns.IsSubDomain(star, n.NextDomain) {
			v.proofs["wildcard no data"]++ // empty non-terminal
			return nil
		}
	}
	return fmt.Errorf("nothing tells what %s has", star)
}

func (v *validator) noData3(name string, t uint16) error {
	if m := v.match(name); m != nil {
		v.proofs["no data"]++
		return lacking(m.TypeBitMap, t)
	}
	encloser, optOut, err := v.encloser(name)
	if err != nil {
		return err
	}
	// If opt-out has omitted a name that exists, the wildcard's NSEC3 may be the one that covers it (RFC 5155 7.2.4).
	if m := v.match(WildcardOf(encloser)); m != nil && !v.zone.Exists(name) {
		v.proofs["wildcard no data"]++
		return lacking(m.TypeBitMap, t)
	}
	if !optOut {
		return fmt.Errorf("%s may not exist, or have type %d", name, t)
	}
	v.proofs["opt-out no data"]++
	return nil
}

// referral checks that a referral has a DS or a proof of its absence (RFC 4035 5.2, RFC 5155 8.9).
func (v *validator) referral(cut string) error {
	if len(Only(v.r.Ns, dns.TypeDS)) > 0 {
		v.proofs["secure referral"]++
		return nil
	}
	v.proofs["insecure referral"]++
	for _, n := range v.nsec {
		if strings.EqualFold(n.Hdr.Name, cut) {
			return lacking(n.TypeBitMap, dns.TypeDS)
		}
	}
	if m := v.match(cut); m != nil {
		return lacking(m.TypeBitMap, dns.TypeDS)
	}
	if !v.signedByNSEC3() {
		return fmt.Errorf("nothing tells whether %s has a DS", cut)
	}
	_, optOut, err := v.encloser(cut)
	if err == nil && !optOut {
		err = fmt.Errorf("%s is denied without opt-out", cut)
	}
	return err
}
