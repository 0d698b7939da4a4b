package steer

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"geodns/internal/base/paged"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Signatures holds a zone's signature tables, indexed for answering. It is immutable. Its methods
// return nil for tables that are missing, are for other records, or have expired at now, which is in
// Unix seconds or else 0.
type Signatures struct {
	rules    paged.List[*ruleTables] // by Rule.Number
	hintless map[string][]*SignedSet // by owner, relative to the apex
}

// ruleTables is indexed by family. MX, SRV and CNAME use V4.
type ruleTables struct {
	own, denial [families]*SignedSet
	resorts     [families][]*SignedSet
	parts       []signedPart // of an MX or SRV set that exceeds a group
	unfiltered  bool         // see Signatures.Unfiltered
}

// SignedSet is a set of records with a signature for each subset of a group.
type SignedSet struct {
	typ wire.Type
	// Records is the packed set.
	Records []byte
	// places holds each record's group and bit, as group*dnssec.MaxGroup + bit.
	places  []uint16
	groups  [][]uint16 // the records of each group
	tables  []dnssec.Table
	twins   []dnssec.Table // of a second algorithm, or nil
	expires uint32         // of the table that expires first
}

// Signature is the RDATA of an RRSIG, in two parts. The zero value is no signature.
type Signature struct {
	Head, Tail []byte
	twin       *dnssec.Table
	mask       int
}

// Second returns the signature in the other algorithm while a zone changes it, and otherwise none.
func (s *Signature) Second() (head, tail []byte) {
	if s.twin == nil {
		return nil, nil
	}
	return s.twin.Head, s.twin.Signature(s.mask)
}

// Signed is like Program.CarryOver for the version that signing made of the program's zone, and reads
// its tables. changed lists the records that signing changed, or is nil if any may have.
func Signed(p *Program, z *zone.Zone, changed []wire.RR) *Program {
	if p == nil {
		return nil
	}
	n := *p
	n.zone = z
	n.fresh = false
	inMaps := func(rr wire.RR) bool { return steertxt.InMaps(z.Relative(rr.Owner)) }
	if n.belowMaps != nil && (changed == nil || slices.ContainsFunc(changed, inMaps)) {
		n.belowMaps = withoutMaps(z, setsWhere(z, steertxt.InMaps))
	}
	n.Signatures = readSignatures(&n, changed)
	return &n
}

// Unsigned returns a copy of p that chooses as it would in an unsigned zone. z must be derived with Apply from the
// program's zone, and differ only in records that signing added.
func Unsigned(p *Program, z *zone.Zone) *Program {
	n := *p
	n.zone = z
	n.Signatures = nil
	return &n
}

// readSignatures returns p.Signatures, updated for the changed records or else read afresh.
func readSignatures(p *Program, changed []wire.RR) *Signatures {
	if !dnssec.Managed(p.zone) {
		return nil
	}
	s := &Signatures{hintless: map[string][]*SignedSet{}}
	sharesHintless := false // the map belongs to the old Signatures, and must be copied before a change
	if old := p.Signatures; old != nil && changed != nil {
		s.rules = old.rules.Clone(p.rules.Len())
		s.hintless = old.hintless
		sharesHintless = true
	} else {
		s.rules = paged.Of(make([]*ruleTables, p.rules.Len()))
		changed = nil // read the tables of all owners
	}
	for key := range SignedOwners(p, changed) {
		owner := []byte(key)
		for r := range p.RulesAt(owner) {
			s.rules.Set(r.Number, readRule(p, r))
		}
		var list []*SignedSet
		for _, set := range HintlessSets(p.zone, owner) {
			if signed := set.read(p.zone, owner); signed != nil {
				list = append(list, signed)
			}
		}
		if list == nil && s.hintless[key] == nil {
			continue
		}
		if sharesHintless {
			s.hintless = maps.Clone(s.hintless)
			sharesHintless = false
		}
		s.hintless[key] = list
		if list == nil {
			delete(s.hintless, key)
		}
	}
	return s
}

func readRule(p *Program, r *Rule) *ruleTables {
	t := &ruleTables{}
	if len(r.hosts) > groupSize(p.zone) {
		t.parts = p.readParts(r, p.zone)
		t.unfiltered = t.parts == nil
	}
	for _, set := range AnswerSets(p, r) {
		switch signed := set.read(p.zone, r.Owner); {
		case signed == nil:
		case set.Deny:
			t.denial[set.Family] = signed
		case set.Label == TypeLabel(set.Type):
			t.own[set.Family] = signed
			fallthrough // last resorts that form a loop lead back to these
		default:
			t.resorts[set.Family] = append(t.resorts[set.Family], signed)
		}
	}
	return t
}

// read returns the set with its tables in z, or nil unless they cover all its records.
func (s AnswerSet) read(z *zone.Zone, owner []byte) *SignedSet {
	out := &SignedSet{typ: s.Type, Records: s.Packed, tables: ReadTables(z, owner, s.Label)}
	if out.tables == nil || (s.Whole && len(out.tables) > 1) {
		return nil
	}
	if s.Deny {
		// The table of a denial signs the owner's NSEC without the type.
		data := z.Set(slices.Concat(owner, z.Apex()), wire.TypeNSEC).First()
		if data == nil {
			return nil
		}
		out.typ = wire.TypeNSEC
		out.Records = wire.AppendRecord(nil, dnssec.WithoutType(data, s.Type))
	}
	places := map[[8]byte]uint16{}
	for g := range out.tables {
		t := &out.tables[g]
		if t.Head == nil || t.Head.Covered() != out.typ {
			return nil
		}
		expires := uint32(t.Head.Expiration().Unix())
		earlier := int32(expires-out.expires) < 0 // the times wrap around (RFC 4034 3.1.5)
		if g == 0 || earlier {
			out.expires = expires
		}
		for bit, hash := range t.Hashes {
			places[hash] = uint16(g*dnssec.MaxGroup + bit)
		}
	}
	sameRecords := func(a, b dnssec.Table) bool { return slices.Equal(a.Hashes, b.Hashes) }
	if twins := tablesAt(z, owner, s.Label, true); slices.EqualFunc(twins, out.tables, sameRecords) {
		out.twins = twins
	}
	out.groups = make([][]uint16, len(out.tables))
	for data := range wire.Records(out.Records) {
		place, ok := places[dnssec.HashRecord(out.typ, data)]
		if !ok {
			return nil
		}
		g := place / dnssec.MaxGroup
		out.groups[g] = append(out.groups[g], uint16(len(out.places)))
		out.places = append(out.places, place)
	}
	return out
}

// at returns s, or nil if one of its tables has expired. s may be nil.
func (s *SignedSet) at(now uint32) *SignedSet {
	if s == nil || (now != 0 && int32(s.expires-now) < 0) {
		return nil
	}
	return s
}

// Own returns the records that a rule chooses among.
func (s *Signatures) Own(r *Rule, f Family, now uint32) *SignedSet {
	return s.rules.At(r.Number).own[f].at(now)
}

// Unfiltered reports whether a rule has more MX or SRV records than a group, and no parts: it has too many machines,
// or an earlier release signed it.
func (s *Signatures) Unfiltered(r *Rule) bool { return s.rules.At(r.Number).unfiltered }

// groupSize returns the most records in a group of a signed zone, which depends on its algorithm.
func groupSize(z *zone.Zone) int {
	sigs, _ := z.ApexNode().Signatures(wire.TypeSOA)
	size := dnssec.MaxGroup
	for data := range wire.Records(sigs.Records) {
		if len(data) > 2 {
			size = min(size, dnssec.GroupSize(data[2]))
		}
	}
	return size
}

// Denial returns the NSEC of a rule's owner without the steered type.
func (s *Signatures) Denial(r *Rule, f Family, now uint32) *SignedSet {
	return s.rules.At(r.Number).denial[f].at(now)
}

// LastResort returns the set with the given packed records, signed under the name of a rule's owner.
func (s *Signatures) LastResort(r *Rule, f Family, records []byte, now uint32) *SignedSet {
	for _, set := range s.rules.At(r.Number).resorts[f] {
		if bytes.Equal(set.Records, records) {
			return set.at(now)
		}
	}
	return nil
}

// Hintless returns an owner's HTTPS or SVCB records without address hints.
func (s *Signatures) Hintless(owner []byte, t wire.Type, now uint32) *SignedSet {
	for _, set := range s.hintless[string(owner)] {
		if set.typ == t {
			return set.at(now)
		}
	}
	return nil
}

// Sign returns the signature of the picked records, or of all if pick is nil. It returns none if they
// are in several groups.
func (s *SignedSet) Sign(pick []uint16) Signature {
	n := len(pick)
	if pick == nil {
		n = len(s.places)
	}
	mask := 0
	group := uint16(0)
	for i := range n {
		if pick != nil {
			i = int(pick[i])
		}
		place := s.places[i]
		if mask != 0 && place/dnssec.MaxGroup != group {
			return Signature{}
		}
		mask = mask | 1<<(place%dnssec.MaxGroup)
		group = place / dnssec.MaxGroup
	}
	t := &s.tables[group]
	sig := Signature{Head: t.Head, Tail: t.Signature(mask), mask: mask}
	if s.twins != nil {
		sig.twin = &s.twins[group]
	}
	return sig
}

// Alias returns the signature of the CNAME that Chooser.Alias chose. The ordinary CNAME and the last
// resort follow the rule's hosts.
func (s *SignedSet) Alias(r *Rule, res *Result) Signature {
	pick := [1]uint16{uint16(len(r.family[V4].members))}
	if res.Stage == LastResort {
		pick[0]++
	} else if res.Pick != nil {
		pick[0] = res.Pick[0]
	}
	return s.Sign(pick[:])
}

// Fit makes the last result of Chooser.Address or Chooser.FilterHosts one that has a signature, and returns
// that. The first record stays, and the others are picked from its group.
func (s *SignedSet) Fit(c *Chooser, in *Inputs, r *Rule, f Family, res *Result, t *Trace) Signature {
	if sig := s.Sign(res.Pick); sig.Head != nil {
		return sig
	}
	first := uint16(res.First)
	if res.Pick != nil {
		first = res.Pick[0]
	}
	fam := &r.family[f]
	among := c.among
	if len(among) == len(fam.members) {
		// All records are candidates, so only the first one's group needs to be searched.
		among = s.groups[s.places[first]/dnssec.MaxGroup]
	}
	var kept [dnssec.MaxGroup]uint16
	list := s.sameGroup(kept[:0], first, among)
	rest := list[1:]
	k := min(len(rest), cmp.Or(r.answers, dnssec.MaxGroup)-1) // the number of records after the first
	switch {
	case r.pick == steertxt.PickWeighted:
		weights := c.scores[:len(rest)]
		sum := uint64(0)
		for at, i := range rest {
			weights[at] = fam.weights[i]
			sum += weights[at]
		}
		if sum == 0 && fam.weights[first] > 0 {
			k = 0 // records of weight 0 never join one that has a weight
		}
		k = weighted(rest, weights, k, sum, mix(in.Draw))
	case r.pick == steertxt.PickSticky && !in.NoClient:
		c.sticky(in, fam, list, 1+k) // the first record has the highest score, so it stays
	case fam.sites.several(list):
		fam.sites.draw(list, 1, 1+k, mix(in.Draw))
	}
	res.Pick = c.copyPicks(list[:1+k])
	res.First = 0
	t.picked(res.Pick, nil)
	if t != nil {
		t.Grouped = true
	}
	return s.Sign(res.Pick)
}

// sameGroup appends first to list, and then the other records of its group in among, rotated to follow it.
func (s *SignedSet) sameGroup(list []uint16, first uint16, among []uint16) []uint16 {
	list = append(list, first)
	group := s.places[first] / dnssec.MaxGroup
	before := 0
	for _, i := range among {
		if i != first && s.places[i]/dnssec.MaxGroup == group && len(list) < dnssec.MaxGroup {
			list = append(list, i)
			if i < first {
				before++
			}
		}
	}
	rotate(list[1:], before)
	return list
}

// Narrow is like Fit for the result of any choice, but only removes records.
func (s *SignedSet) Narrow(c *Chooser, res *Result) Signature {
	if sig := s.Sign(res.Pick); sig.Head != nil {
		return sig
	}
	first := uint16(res.First)
	among := res.Pick
	if among == nil {
		among = s.groups[s.places[first]/dnssec.MaxGroup]
	} else {
		first = among[0]
	}
	var kept [dnssec.MaxGroup]uint16
	res.Pick = c.copyPicks(s.sameGroup(kept[:0], first, among))
	res.First = 0
	return s.Sign(res.Pick)
}
