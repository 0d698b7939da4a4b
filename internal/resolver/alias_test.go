package resolver_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"pgregory.net/rapid"

	"geodns/internal/dns/alias"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/resolver"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/zonegen"
)

const (
	// typeMarker is the type of the record by which the oracle finds an ALIAS. Its TTL is the index of the target.
	typeMarker = 65302
	outsideA   = "203.0.113.77"
)

// aliasOracle flattens aliases by asking the oracle one question at a time.
type aliasOracle struct {
	*oracle
	targets [][]string
	looping []wire.Domain // the names that led into a loop
}

// flatten returns the addresses of a name as text. ok is false for a loop.
func (o *aliasOracle) flatten(name string, depth int) (addrs []string, ok bool) {
	defer func() {
		if !ok {
			o.looping = append(o.looping, zonefile.Apex(name))
		}
	}()
	if depth == 16 {
		return nil, false
	}
	ask := func(t uint16) *expected { return o.ask(asked{name: name, typ: t, class: dns.ClassINET}) }
	e := ask(dns.TypeCNAME)
	for _, rr := range e.answer {
		if cname, is := rr.(*dns.CNAME); is {
			return o.flatten(cname.Target, depth+1)
		}
	}
	if !e.aa {
		return []string{outsideA}, true
	}
	for _, rr := range slices.Concat(ask(dns.TypeA).answer, ask(dns.TypeAAAA).answer, ask(typeMarker).answer) {
		if t := rr.Header().Rrtype; t == dns.TypeA || t == dns.TypeAAAA {
			addrs = append(addrs, dns.Field(rr, 1))
		} else if t == typeMarker {
			for _, target := range o.targets[rr.Header().Ttl] {
				more, ok := o.flatten(target, depth+1)
				if !ok {
					return nil, false
				}
				addrs = append(addrs, more...)
			}
		}
	}
	slices.Sort(addrs)
	return slices.Compact(addrs), true
}

type zoneList map[wire.Domain]*zone.Zone

func (l zoneList) Zone(apex wire.Domain) (alias.Source, bool) {
	return alias.Source{Zone: l[apex]}, l[apex] != nil
}

// lacks reports whether a name has neither records nor an ALIAS in its zone.
func (l zoneList) lacks(name wire.Domain) bool {
	for apex := []byte(name); ; apex = wire.Parent(apex) {
		if z := l[wire.Domain(apex)]; z != nil {
			_, found := z.Find([]byte(name))
			return !found && alias.DeclaredAt(z, []byte(name)) == nil
		} else if len(apex) <= 1 {
			return false
		}
	}
}

func (zoneList) Services() alias.Services { return alias.Modelled(alias.KeepAll) }

func (zoneList) Answer(wire.Domain) (alias.Answer, bool) {
	return alias.Answer{Addrs: []netip.Addr{netip.MustParseAddr(outsideA)}}, true
}

// Aliases at random names of random zones answer with what a naive resolver finds at their targets.
func TestAliasesEqualOracle(t *testing.T) {
	compared := 0
	rapid.Check(t, func(t *rapid.T) {
		src := zonegen.Source(func(n int) int { return rapid.IntRange(0, n-1).Draw(t, "choice") })
		zones := src.Zones()
		o := &aliasOracle{oracle: &oracle{zones: zones, most: mostAliases}}
		real := zoneList{}
		for _, z := range zones {
			c := compiled(t, z)
			real[c.Domain()] = c
		}
		var owners, names []string
		for _, z := range zones {
			names = append(names, z.Names()...)
		}
		for range 6 {
			z := zonegen.Pick(src, zones...)
			owner := strings.ToLower(src.Qname(z.Names()))
			e, apex := o.ask(asked{name: owner, typ: dns.TypeCNAME, class: dns.ClassINET}), zonefile.Apex(z.Apex)
			taken := len(z.At(owner, dns.TypeA))+len(z.At(owner, dns.TypeAAAA))+len(z.At(owner, typeMarker)) > 0
			if o.zoneFor(owner, dns.TypeA) != z || !e.aa || len(e.answer) > 0 || taken || len(owner) > 200 || real[apex].Signed() {
				continue
			}
			c, targets := &zone.Changeset{}, []string(nil)
			for range rapid.IntRange(1, 2).Draw(t, "targets") {
				target := strings.ToLower(src.Qname(append(names, owners...)))
				if name := zonefile.Apex(target); steertxt.ValidTarget(name, target) && !slices.Contains(targets, target) {
					record := strings.TrimSuffix(string(zonefile.Apex(owner)), string(apex)) + steertxt.AliasLabels + string(apex)
					c.Add = append(c.Add, wire.RR{Owner: []byte(record), Type: wire.TypeTXT, TTL: 77, Data: wire.AppendText(nil, steertxt.AliasText(name))})
					targets = append(targets, target)
				}
			}
			if targets == nil {
				continue
			}
			real[apex], _ = real[apex].Apply(c)
			marker := dns.RR_Header{Name: owner, Rrtype: typeMarker, Class: dns.ClassINET, Ttl: uint32(len(o.targets))}
			z.RRs, o.targets, owners = append(z.RRs, &dns.RFC3597{Hdr: marker}), append(o.targets, targets), append(owners, owner)
		}
		p, broken := newPath(t), map[string]string{}
		for _, z := range real {
			outcome := alias.Expand(z, nil, alias.Owners(z), real)
			for _, problem := range outcome.Problems {
				if !problem.Warning {
					broken[strings.Replace(string(problem.Owner), steertxt.AliasLabels, "", 1)] = problem.Rule
				}
			}
			expanded, err := z.Apply(outcome.Changes)
			if err != nil {
				t.Fatal(err)
			}
			p.snapshot.Zones = p.snapshot.Zones.With(snapshot.Change{Put: []*snapshot.Served{snapshot.Serve(expanded)}})
		}
		for _, owner := range owners {
			o.looping = nil
			want, ok := o.flatten(owner, -1)
			if slices.ContainsFunc(o.looping, real.lacks) {
				continue // a missing name ends the loop, as TestAliasTargetBehindWildcard checks
			}
			if rule := broken[string(zonefile.Apex(owner))]; rule == alias.RuleInvalid || !ok && rule == alias.RuleLoop || len(want) > alias.MaxAddresses {
				continue
			}
			var got []string
			for _, typ := range []uint16{dns.TypeA, dns.TypeAAAA} {
				r, _ := p.ask(t, question(owner, typ, dns.ClassINET, 4096, false), resolver.Request{TCP: true})
				for _, rr := range r.Answer {
					got = append(got, dns.Field(rr, 1))
				}
				if r.Rcode != dns.RcodeSuccess || !r.Authoritative || len(r.Answer) > 0 && r.Answer[0].Header().Ttl != 77 {
					t.Fatalf("%s: got %v, want an authoritative answer with TTL 77", owner, r)
				}
			}
			slices.Sort(got)
			if compared++; !ok || fmt.Sprint(got) != fmt.Sprint(want) {
				t.Fatalf("%s has %v, want %v (no loop: %t); aliases %q to %q", owner, got, want, ok, owners, o.targets)
			}
		}
	})
	if compared < 20 {
		t.Errorf("only %d aliases were compared", compared)
	}
}
