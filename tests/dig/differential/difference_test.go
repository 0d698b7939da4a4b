package differential

import (
	"slices"
	"strings"

	"github.com/miekg/dns"

	"geodns/tests/harness"
	"geodns/tests/harness/zonegen"
)

// difference holds copies of two responses, for rules to edit.
type difference struct {
	zone         *sample
	q            query
	peer         harness.Kind
	ours, theirs response
	received     *response // ours, unedited
}

func (m *response) sections() []*section { return []*section{&m.answer, &m.authority, &m.additional} }

func (s section) pointsTo(name string) bool {
	return slices.ContainsFunc(s, func(r record) bool { return r.target == name })
}

func (s section) lacks(r record) bool { return !s.contains(r) }

// edit changes the records of a section and reports whether any changed. Copies are not affected.
func (s *section) edit(change func(*record)) bool {
	before := *s
	*s = slices.Clone(before)
	for i := range *s {
		change(&(*s)[i])
	}
	return !slices.Equal(before, *s)
}

func isProof(r record) bool { return r.is(dns.TypeNSEC, dns.TypeNSEC3) }

func (m *response) aliases() section { return m.answer.of(dns.TypeCNAME) }

// last returns the name at which a response's alias chain ends.
func (d *difference) last(m *response) string {
	if chain := m.aliases(); len(chain) > 0 {
		return chain[len(chain)-1].target
	}
	return strings.ToLower(d.q.name)
}

func (d *difference) place(name string) zonegen.Place {
	where, _ := d.zone.source.Walk(name)
	return where
}

// source returns the owner of the records for a name: the name itself, or a wildcard.
func (d *difference) source(name string) string {
	if where, encloser := d.zone.source.Walk(name); where == zonegen.Missing {
		return zonegen.WildcardOf(encloser)
	}
	return name
}

// stopEarly accepts that the peer stops at the end of its alias chain. The records up to there must
// be equal, and what follows is left to the other peers.
func (d *difference) stopEarly() bool {
	n := len(d.theirs.answer)
	if n > len(d.ours.answer) || !d.ours.answer[:n].equal(d.theirs.answer) {
		return false
	}
	d.theirs.rcode, d.theirs.answer = d.ours.rcode, d.ours.answer
	d.theirs.authority, d.theirs.additional = d.ours.authority, d.ours.additional
	return true
}

// uncapped restores a signature's TTL, which dnssec-signzone caps at the validity period.
func uncapped(r record) record {
	if r.typ == dns.TypeRRSIG && r.ttl == 536544000 {
		r.ttl = 1<<31 - 1
	}
	return r
}

// valid reports whether a response, as it was received, passes DNSSEC validation.
func (d *difference) valid(m *response) bool {
	var msg dns.Msg
	return d.zone.Signed && d.q.do && msg.Unpack(m.raw) == nil && d.zone.signed.Validate(&msg, map[string]int{}) == nil
}

// omits accepts that the peer omits matching additional records, if they are in the zone and belong
// to a target.
func (d *difference) omits(match func(record) bool) bool {
	return d.ours.additional.drop(func(r record) bool {
		if d.theirs.additional.contains(r) || !match(r) || !d.inZone(r) {
			return false
		}
		return slices.ContainsFunc(d.received.sections(), func(s *section) bool {
			return slices.ContainsFunc(*s, func(o record) bool {
				return o.target == r.name || o.target == "." && o.name == r.name && o.is(dns.TypeSVCB, dns.TypeHTTPS)
			})
		})
	})
}

func (d *difference) inZone(r record) bool {
	r.name = d.source(r.name)
	return slices.ContainsFunc(d.zone.At(r.name, r.typ), func(rr dns.RR) bool {
		raw := make([]byte, dns.Len(rr)+1)
		_, errPack := dns.PackRR(dns.Copy(rr), raw, 0, nil, false)
		stored, _, err := parseRecord(raw, 0)
		return errPack == nil && err == nil && uncapped(stored) == r
	})
}
