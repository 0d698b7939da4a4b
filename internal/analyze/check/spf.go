package check

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/riskychange"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
)

// A receiver evaluates the SPF mechanisms a and mx with the steered answer that it gets, so mail from the
// other servers fails the check (RFC 7208 5.3, 5.4).

// maxSPFLookups is the most terms that may cause a query (RFC 7208 4.6.4).
const maxSPFLookups = 10

// spfRecord is an SPF record with all that it refers to in the checked zones.
type spfRecord struct {
	owner []byte
	terms []spfTerm
}

type spfTerm struct {
	spf.Term
	senders  []sender   // of a or mx
	included *spfRecord // of include or redirect, or nil if it is unknown
	// isOutside is true if the included record was looked for, and is not in the checked zones.
	isOutside bool
}

// readSPF returns the SPF record of a name, or nil if it is unknown. It uses up lookups.
func (zs *zoneSet) readSPF(name []byte, lookups *int) *spfRecord {
	terms := zs.findSPF(name)
	if terms == nil {
		return nil
	}
	rec := &spfRecord{owner: name}
	for _, t := range terms {
		term := spfTerm{Term: t}
		target := t.Target
		if target == nil {
			target = name
		}
		switch t.Kind {
		case spf.A, spf.MX:
			term.senders = zs.senders(target, t.Kind == spf.MX, neverAbsent, map[string]bool{})
		case spf.Include, spf.Redirect:
			if *lookups > 0 {
				*lookups--
				term.included = zs.readSPF(target, lookups)
				term.isOutside = term.included == nil
			}
		}
		rec.terms = append(rec.terms, term)
	}
	return rec
}

// findSPF returns the terms that all receivers find for a name, or nil.
func (zs *zoneSet) findSPF(name []byte) (terms []spf.Term) {
	for range steer.ResolverAliases {
		c, k, n := zs.resolve(name)
		if !k.found() {
			return nil
		}
		if !n.HasCNAME() {
			set, _ := n.Set(wire.TypeTXT)
			for data := range wire.Records(set.Records) {
				if terms = spf.Parse(data); terms != nil {
					break
				}
			}
			return terms
		}
		targets := c.aliasTargets(n)
		if differ(targets) {
			return nil
		}
		name = targets[0]
	}
	return nil
}

// judge returns a receiver's result for a sender. If worst is set, the receiver's answers lack all that they can lack.
// A result other than a pass is not sure if a term that cannot be evaluated here may match first.
func (rec *spfRecord) judge(s sender, worst bool) (result spf.Result, sure bool) {
	if rec == nil {
		return spf.Neutral, false
	}
	sure = true
	for i := range rec.terms {
		t := &rec.terms[i]
		matches := t.Kind == spf.All
		switch t.Kind {
		case spf.Opaque:
			sure = false
		case spf.Network:
			matches = t.Net.Contains(s.addr)
		case spf.A, spf.MX:
			matches = t.matches(s, worst)
			// An outside name in a: may be another name of the sender. An outside MX host is another machine.
			sure = sure && (t.Kind == spf.MX || !slices.ContainsFunc(t.senders, func(x sender) bool { return x.host != "" }))
		case spf.Include, spf.Redirect:
			inner, innerSure := t.included.judge(s, worst)
			// An outside include lists a provider's servers, and a record that has mx relies on that for its own.
			isProvider := t.Kind == spf.Include && t.isOutside
			sure = sure && (innerSure || (isProvider && s.isMX))
			if t.Kind == spf.Redirect {
				return inner, sure
			}
			matches = inner == spf.Pass
		}
		if matches {
			return t.Result, sure
		}
	}
	return spf.Neutral, sure
}

// matches reports whether an a or mx matches a sender. worst is as for judge.
func (t *spfTerm) matches(s sender, worst bool) bool {
	matching, others := 0, 0
	for _, x := range t.senders {
		switch {
		case x.host == s.host && (x.host != "" || t.Around(x.addr).Contains(s.addr)):
			if !worst || x.absence != absentIfLive {
				return true
			}
			matching++
		case x.host != "" || x.addr.Is4() == s.addr.Is4():
			others++
		}
	}
	return matching > 1 && others == 0 // any of the addresses will do, as with mx/24
}

// lostSenders returns the live senders of a term that pass the record only if they are in the receiver's answer.
func (rec *spfRecord) lostSenders(t *spfTerm) []sender {
	return slices.DeleteFunc(slices.Clone(t.senders), func(s sender) bool {
		if s.absence != absentIfLive {
			return true
		}
		best, _ := rec.judge(s, false)
		worst, _ := rec.judge(s, true)
		return best != spf.Pass || worst == spf.Pass
	})
}

// eachTerm calls f for the terms of a record, and of those that it includes. rec may be nil.
func (rec *spfRecord) eachTerm(f func(in *spfRecord, t *spfTerm)) {
	if rec == nil {
		return
	}
	for i := range rec.terms {
		f(rec, &rec.terms[i])
		rec.terms[i].included.eachTerm(f)
	}
}

// spfFlaws returns the ways in which live servers fail the SPF record of a domain.
func (zs *zoneSet) spfFlaws(domain []byte) []riskychange.Flaw {
	if len(domain) > 1 && domain[1] == '_' {
		return nil // no mail comes from a name such as _spf, so the records that include it decide
	}
	lookups := maxSPFLookups
	rec := zs.readSPF(domain, &lookups)
	return append(rec.findHiddenSenders(domain), zs.judgeMailHosts(domain, rec)...)
}

// judgeMailHosts notes for each MX host whether it passes. Only a host that has passed is known to send the domain's mail.
func (zs *zoneSet) judgeMailHosts(domain []byte, rec *spfRecord) (list []riskychange.Flaw) {
	_, k, n := zs.resolve(domain)
	if !k.found() {
		return nil
	}
	set, _ := n.Set(wire.TypeMX)
	for data := range wire.Records(set.Records) {
		host := lowered(wire.Target(wire.TypeMX, data))
		var passing, failing []sender
		senders := zs.sendersOf(host)
		for _, s := range senders {
			s.isMX = true
			if result, sure := rec.judge(s, false); result == spf.Pass {
				passing = append(passing, s)
			} else if result == spf.Fail && sure && s.addr.IsValid() {
				failing = append(failing, s)
			}
		}
		if len(failing) == 0 && (len(passing) == 0 || len(passing) < len(senders)) {
			continue
		}
		list = append(list, riskychange.Flaw{
			Summary: failsSPF, ID: text(domain) + ": SPF for " + text(host),
			Text:   fmt.Sprintf("%s: its SPF record no longer allows all addresses of %s; add %s", text(domain), text(host), spfTerms(failing, "")),
			Extent: min(len(failing), 1), OnlyGrowth: true, AcrossZones: true, RefusedFrom: riskychange.Strict, Confirmable: true,
		})
	}
	return list
}

const failsSPF = "makes mail fail SPF"

// findHiddenSenders returns a flaw if steering surely makes a live server fail the record.
func (rec *spfRecord) findHiddenSenders(domain []byte) []riskychange.Flaw {
	var failing, remedies []string
	mailServers := map[netip.Addr]bool{}
	rec.eachTerm(func(in *spfRecord, t *spfTerm) {
		for _, s := range rec.lostSenders(t) {
			s.isMX = t.Kind == spf.MX
			if result, sure := rec.judge(s, true); result != spf.Fail || !sure || !s.addr.IsValid() {
				continue
			}
			failing = lists.AppendNew(failing, s.addr.String())
			remedy := t.Text + " in the SPF record of " + text(in.owner) + " with " + spfTerms(t.senders, t.Text)
			if s.isMX {
				mailServers[s.addr] = true
			} else {
				remedy += " (or remove it, if those servers send no mail)"
			}
			remedies = lists.AppendNew(remedies, remedy)
		}
	})
	if failing == nil {
		return nil
	}
	return []riskychange.Flaw{{
		Summary: failsSPF, ID: text(domain) + ": SPF",
		Text: fmt.Sprintf("%s: steering hides %s from some receivers; replace %s",
			text(domain), humanize.List(failing, 2), strings.Join(remedies, ", and ")),
		// The addresses in an a are often web servers, which come and go. One more of those is not worse.
		Extent: len(mailServers), AcrossZones: true, RefusedFrom: riskychange.Strict, Confirmable: true,
	}}
}

// steeredSPF warns about the terms of a zone's SPF records that miss live senders, even if the record may still let them pass.
func (zs *zoneSet) steeredSPF(c *checker) {
	for r := range c.z.all(wire.TypeTXT) {
		if spf.Parse(c.z.data(r)) == nil {
			continue
		}
		owner := c.z.owner(c.z.rec(r).owner)
		c.mailFlaws = append(c.mailFlaws, zs.spfFlaws(owner)...)
		lookups := maxSPFLookups
		rec := zs.readSPF(owner, &lookups)
		rec.eachTerm(func(in *spfRecord, t *spfTerm) {
			switch {
			case in != rec: // that record gets its own warning
			case t.Kind == spf.Include || t.Kind == spf.Redirect:
				zs.steeredInclude(c, r, t)
			case len(rec.lostSenders(t)) > 0:
				c.at("spf-steered", r, "the SPF mechanism "+t.Text+
					" refers to steered records, so mail fails the check whenever its sender is left out of the receiver's answer",
					"replace "+t.Text+" with "+spfTerms(t.senders, t.Text))
			}
		})
	}
}

// steeredInclude warns if an include or redirect names a steered CNAME. Receivers then follow different
// SPF records (RFC 7208 5.2, 6.1).
func (zs *zoneSet) steeredInclude(c *checker, r recID, t *spfTerm) {
	name := t.Target
	for range steer.ResolverAliases {
		other, k, n := zs.resolve(name)
		if t.Result != spf.Pass || !k.found() || !n.HasCNAME() {
			return
		}
		targets := other.aliasTargets(n)
		if differ(targets) {
			var terms []string
			for _, to := range targets {
				terms = lists.AppendNew(terms, "include:"+strings.TrimSuffix(text(to), "."))
			}
			c.at("spf-steered", r,
				"the SPF term "+t.Text+" refers to a steered CNAME, so each receiver follows the SPF record of only one host",
				"replace "+t.Text+" with "+strings.Join(terms, " "))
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
