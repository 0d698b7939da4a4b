package check

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// isSPF reports whether a text is an SPF record: the version is followed by a space or the end of
// the text (RFC 7208 4.5).
func isSPF(text []byte) bool {
	return wire.EqualFold(text, []byte("v=spf1")) || len(text) > 6 && wire.EqualFold(text[:7], []byte("v=spf1 "))
}

// sender is an address that an SPF mechanism stands for, or else a host outside the checked zones.
type sender struct {
	addr    netip.Addr
	host    string
	steered bool // steering can leave it out of an answer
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
	if mechanism != "a" && mechanism != "mx" || owner == nil || strings.Contains(arg, "%") {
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

// senders returns the addresses of a name or, if mx is set, of its mail exchangers.
func (zs *zoneSet) senders(name []byte, mx, steered bool, seen map[string]bool) (list []sender) {
	c, k, n := zs.resolve(name)
	mechanism := map[bool]string{false: "a:", true: "mx:"}[mx] + strings.TrimSuffix(text(name), ".")
	if seen[mechanism] || len(seen) == maxChainWalk || k == missing || isRoot(name) {
		return nil
	}
	seen[mechanism] = true
	if !k.found() {
		return []sender{{host: mechanism, steered: steered}}
	}
	if n.HasCNAME() {
		targets := c.aliasTargets(n)
		steered = steered || slices.ContainsFunc(targets, func(to []byte) bool { return !bytes.Equal(to, targets[0]) })
		for _, to := range targets {
			list = append(list, zs.senders(to, mx, steered, seen)...)
		}
		return list
	}
	for _, typ := range map[bool][]wire.Type{false: {wire.TypeA, wire.TypeAAAA}, true: {wire.TypeMX}}[mx] {
		s, _ := n.Set(typ)
		records := slices.Collect(wire.Records(s.Records))
		r := c.ruleAt(n, typ)
		varies := steered || r != nil && (len(records) > 1 || !r.Spec.Empty.KeepsRecords())
		for _, data := range records {
			a, _ := netip.AddrFromSlice(data)
			if mx {
				list = append(list, zs.senders(wire.Target(typ, data), false, varies, seen)...)
			} else {
				list = append(list, sender{addr: a, steered: varies})
			}
		}
	}
	return list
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
