package changeguard

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"geodns/internal/change/publish"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Scope is what a change can affect. Names are absolute, in lower-case wire form.
type Scope struct {
	// Names has the changed names and those in the zone that point to them, sorted.
	Names []string
	// AllAnswers is true if the answers for the zone's other names must be tested too.
	AllAnswers bool
	// Mail has the zone's other names whose MX records or SPF look-ups the change may affect, if AllAnswers is true.
	Mail []string
	// Empties is true if an update takes the last address from a name that an ALIAS or a pool may need.
	Empties bool
	// Neighbours lists the other zones that point to Names, sorted by apex.
	Neighbours []Neighbour
	// IsFromUpdate, if not nil, tells the records whose targets must not hold the change.
	IsFromUpdate func(apex wire.Domain, rr *wire.RR) bool
}

// Neighbour is another zone that a change can affect.
type Neighbour struct {
	Apex wire.Domain
	// Names has the owners of its NS, MX, SRV and SPF records that point to the change.
	Names []string
	// Follows is true if its answers depend on the change. Borrows is true if they do so through with=.
	Follows, Borrows bool
}

// reach is where a change makes look-ups in its zone end differently.
type reach struct {
	names nameSet
	// subtrees lists the names below which that may be so for any name.
	subtrees []string
	// declarations is true if steering records have changed.
	declarations bool
	// reroutesMail is true if the change may empty an MX host in a way that the MX record's pointer does not show.
	reroutesMail bool
}

func reachOf(before, after *zone.Zone, changed nameSet) reach {
	r := reach{names: maps.Clone(changed)}
	for name := range changed {
		owner := []byte(name)
		if isSteering(after, owner) {
			isDeclaration := !publish.IsStateName(after, owner)
			r.declarations = r.declarations || isDeclaration
			r.reroutesMail = r.reroutesMail || (isDeclaration && mayRerouteMail(after, owner))
			continue
		}
		r.reroutesMail = r.reroutesMail || hasCNAME(before, owner) || hasCNAME(after, owner)
		if parent, wildcard := strings.CutPrefix(name, wildcardLabel); wildcard {
			r.subtrees = append(r.subtrees, parent)
		}
		if redirects(before, owner) != redirects(after, owner) {
			r.subtrees = append(r.subtrees, name)
		}
		r.addNewAncestors(before, owner)
		r.addEmptyAncestors(after, owner)
	}
	slices.Sort(r.subtrees)
	r.subtrees = slices.Compact(r.subtrees)
	r.reroutesMail = r.reroutesMail || r.subtrees != nil
	return r
}

// mayRerouteMail reports whether the steering records at a name can leave a host without addresses, or lead to another host.
func mayRerouteMail(z *zone.Zone, name []byte) bool {
	for data := range wire.Records(z.Set(name, wire.TypeTXT).Records) {
		text, _ := wire.JoinText(data)
		if steertxt.KindOf(text) != "steer" {
			return true
		}
		policy, _ := steertxt.ParseSteer(text, steertxt.Origin{Apex: z.Apex(), Lenient: true})
		leadsElsewhere := policy.Empty == steertxt.EmptyHost || policy.CNAMEs != nil || policy.Pool != nil
		if policy.Empty == steertxt.EmptyNone || leadsElsewhere {
			return true
		}
	}
	return false
}

// addNewAncestors adds the names that begin to exist with a changed name. No wildcard matches at or below them
// any more (RFC 4592 2.2.2).
func (r *reach) addNewAncestors(before *zone.Zone, name []byte) {
	var top []byte
	for ; !exists(before, name); name = wire.Parent(name) {
		top = name
		r.names[string(name)] = true
	}
	if top != nil && exists(before, slices.Concat([]byte(wildcardLabel), name)) {
		r.subtrees = append(r.subtrees, string(top))
	}
}

// addEmptyAncestors adds the names that may cease to exist with a deleted name. A signed zone keeps them all until
// it is signed again, so their existence proves nothing. A wildcard beside such a name then matches below it too.
func (r *reach) addEmptyAncestors(after *zone.Zone, name []byte) {
	for ; !HasOwnRecords(after, name); name = wire.Parent(name) {
		if !after.Signed() && exists(after, name) {
			continue
		}
		r.names[string(name)] = true
		if exists(after, slices.Concat([]byte(wildcardLabel), wire.Parent(name))) {
			r.subtrees = append(r.subtrees, string(name))
		}
	}
}

func exists(z *zone.Zone, name []byte) bool {
	_, found := z.Find(name)
	return found
}

func hasCNAME(z *zone.Zone, name []byte) bool { return z.Set(name, wire.TypeCNAME).Records != nil }

// redirects reports whether a name is a delegation or has a DNAME.
func redirects(z *zone.Zone, name []byte) bool {
	return z.Set(name, wire.TypeNS).Records != nil || z.Set(name, wire.TypeDNAME).Records != nil
}

// HasOwnRecords reports whether a name has records that signing did not add.
func HasOwnRecords(z *zone.Zone, name []byte) bool {
	if n, ok := z.Find(name); ok {
		for it := n.All(); it.Next(); {
			if !dnssec.Generated(z, name, it.Set.Type) {
				return true
			}
		}
	}
	return false
}

// eachMailDomain yields the names that have MX records.
func eachMailDomain(z *zone.Zone) iter.Seq[string] {
	return func(yield func(string) bool) {
		for owner, s := range z.Each {
			if s.Type == wire.TypeMX && !yield(string(owner)) {
				return
			}
		}
	}
}

// scope follows the pointers within the zone.
func (t *tally) scope(p *publish.Proposal, r reach) Scope {
	s := Scope{AllAnswers: p.Kind != publish.KindUpdate}
	seen := nameSet{}
	add := func(name string) {
		if !seen[name] {
			seen[name] = true
			s.Names = append(s.Names, name)
		}
	}
	for name := range r.names {
		add(name)
	}
	for _, target := range t.pointers.below(r.subtrees...) {
		add(target)
	}
	for i := 0; i < len(s.Names); i++ { // add extends the list, so chains of pointers are followed
		name := s.Names[i]
		s.AllAnswers = s.AllAnswers || isSteering(p.After.Zone, []byte(name))
		for _, target := range t.pointers.matching(name) {
			for owner := range t.pointers.to[target] {
				add(owner)
			}
		}
	}
	slices.Sort(s.Names)
	if s.AllAnswers {
		s.Mail = slices.Collect(maps.Keys(t.spf))
	}
	if s.AllAnswers && r.reroutesMail {
		s.Mail = slices.AppendSeq(s.Mail, eachMailDomain(p.Before.Zone))
	}
	return s
}
