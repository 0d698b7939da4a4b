package check

import (
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
)

// isSPF reports whether a text is an SPF record: the version is followed by a space or the end of
// the text (RFC 7208 4.5).
func isSPF(text []byte) bool {
	return wire.EqualFold(text, []byte("v=spf1")) || (len(text) > 6 && wire.EqualFold(text[:7], []byte("v=spf1 ")))
}

// steeredSPF warns about the mechanisms a and mx if they refer to steered records. Receivers see
// only the steered answer, so mail from the other hosts fails the check (RFC 7208 5.3, 5.4).
func (zs *zoneSet) steeredSPF(c *checker) {
	for r := range c.z.all(wire.TypeTXT) {
		spf, _ := wire.JoinText(c.z.data(r))
		if !isSPF(spf) {
			continue
		}
		terms := strings.Fields(string(lowered(spf)))[1:]
		var allowed []netip.Prefix
		senders := make([][]sender, len(terms))
		for i, term := range terms {
			var nets []netip.Prefix
			senders[i], nets = zs.spfTerm(strings.TrimPrefix(term, "+"), c.z.owner(c.z.rec(r).owner))
			allowed = append(allowed, nets...)
			zs.steeredInclude(c, r, strings.TrimPrefix(term, "+"))
		}
		for i, list := range senders {
			if slices.ContainsFunc(list, func(s sender) bool {
				return s.steered && !slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(s.addr) })
			}) {
				c.at("spf-steered", r, "the SPF mechanism "+terms[i]+
					" refers to steered records, so mail fails the check whenever its sender is left out of the receiver's answer",
					"replace "+terms[i]+" with "+spfTerms(list, terms[i]))
			}
		}
	}
}

// spfTerm returns the senders of an a or mx mechanism, and the networks that a term always allows.
func (zs *zoneSet) spfTerm(term string, owner []byte) (senders []sender, always []netip.Prefix) {
	spec, _, _ := strings.Cut(term, "/")
	mechanism, arg, named := strings.Cut(spec, ":")
	if a, err := netip.ParseAddr(arg); err == nil && (mechanism == "ip4" || mechanism == "ip6") {
		if p, err := netip.ParsePrefix(term[len("ip4:"):]); err == nil {
			return nil, []netip.Prefix{p}
		}
		return nil, []netip.Prefix{netip.PrefixFrom(a, a.BitLen())}
	}
	if named {
		owner, _ = zonefile.ParseName(arg, []byte{0})
	}
	if (mechanism != "a" && mechanism != "mx") || owner == nil || strings.Contains(arg, "%") {
		return nil, nil
	}
	senders = zs.senders(owner, mechanism == "mx", false, map[string]bool{})
	for _, s := range senders {
		if !s.steered && s.addr.IsValid() {
			always = append(always, netip.PrefixFrom(s.addr, s.addr.BitLen()))
		}
	}
	return senders, always
}

// steeredInclude warns if an include or redirect names a steered CNAME. Receivers then follow different
// SPF records (RFC 7208 5.2, 6.1).
func (zs *zoneSet) steeredInclude(c *checker, r recID, term string) {
	arg, ok := strings.CutPrefix(term, "include:")
	if !ok {
		arg, ok = strings.CutPrefix(term, "redirect=")
	}
	name, _ := zonefile.ParseName(arg, []byte{0})
	if !ok || name == nil {
		return
	}
	for range steer.ResolverAliases {
		other, k, n := zs.resolve(name)
		if !k.found() || !n.HasCNAME() {
			return
		}
		targets := other.aliasTargets(n)
		if differ(targets) {
			var terms []string
			for _, to := range targets {
				terms = lists.AppendNew(terms, "include:"+strings.TrimSuffix(text(to), "."))
			}
			c.at("spf-steered", r,
				"the SPF term "+term+" refers to a steered CNAME, so each receiver follows the SPF record of only one host",
				"replace "+term+" with "+strings.Join(terms, " "))
			return
		}
		name = targets[0]
	}
}

// spfTerms returns mechanisms that allow the senders regardless of steering. They keep the prefix
// lengths of term, as in mx/24//64.
func spfTerms(senders []sender, term string) string {
	var lengths string
	if at := strings.IndexByte(term, '/'); at >= 0 {
		lengths = term[at:]
	}
	four, six, _ := strings.Cut(lengths, "//")
	var terms []string
	for _, s := range senders {
		next := s.host + lengths
		if s.addr.Is4() {
			next = "ip4:" + s.addr.String() + four
		} else if s.addr.Is6() {
			next = strings.TrimSuffix("ip6:"+s.addr.String()+"/"+six, "/")
		}
		terms = lists.AppendNew(terms, next)
	}
	return strings.Join(terms, " ")
}
