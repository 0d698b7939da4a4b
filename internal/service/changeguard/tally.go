package changeguard

import (
	"strings"
	"sync/atomic"
	"time"

	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/spf"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// window is how long the losses of updates add up.
const window = 10 * time.Minute

const (
	wildcardLabel = "\x01*"
	// acmeLength is the length of a DNS-01 challenge: a SHA-256 digest in base64url (RFC 8555 8.4).
	acmeLength = 43
)

// nameSet holds absolute names in lower-case wire form.
type nameSet map[string]bool

// tally lets an update be judged without reading the whole zone. The zone's lock guards all but size.
type tally struct {
	size atomic.Int64 // see counted
	// peaks holds the recent versions that are larger than all later ones, oldest first.
	peaks []peak
	// past holds the recent versions, at most one a second, oldest first.
	past []peak
	// pointers holds the owners of the records that point to each name in the zone.
	pointers links[string]
	// spf holds the names that have SPF look-ups, or once did.
	spf nameSet
}

type peak struct {
	size   int
	serial uint32
	until  time.Time // when the version was replaced
}

// Replaced implements publish.Judge.
func (j *Judge) Replaced(apex wire.Domain) { j.tallies.Edit(apex, func(t **tally) { *t = nil }) }

// tallyFor returns the tally of the version before a change. Only that of updates is complete, and kept.
func (j *Judge) tallyFor(p *publish.Proposal, r reach) *tally {
	z := p.Before.Zone
	if p.Kind != publish.KindUpdate && r.subtrees == nil {
		return newTally(z, r.names)
	}
	if p.Kind != publish.KindUpdate {
		return newTally(z, nil)
	}
	t := j.tallies.Get(z.Domain())
	if t == nil {
		t = newTally(z, nil)
		j.tallies.Edit(z.Domain(), func(kept **tally) { *kept = t })
	}
	return t
}

func (j *Judge) sizeOf(z *zone.Zone) int {
	t := j.tallies.Get(z.Domain())
	if t == nil {
		t = newTally(z, nameSet{})
	}
	return int(t.size.Load())
}

// newTally reads a zone. If only is not nil, it may omit the pointers to other names.
func newTally(z *zone.Zone, only nameSet) *tally {
	t := &tally{spf: nameSet{}}
	size := 0
	aliases := alias.Present(z)
	targets := readTargets(z)
	var owner []byte
	var sets zone.Sets
	z.EachNode(func(n zone.Node) {
		owner = append(append(owner[:0], n.Rel()...), z.Apex()...)
		for sets = n.All(); sets.Next(); {
			size += counted(z, owner, &sets.Set, aliases)
			t.link(targets, owner, &sets.Set, only)
		}
	})
	t.size.Store(int64(size))
	return t
}

// counted returns how many records of a set are neither generated nor ACME challenges, which a CNAME may
// have moved to any name. aliases is false if z has none.
func counted(z *zone.Zone, owner []byte, s *zone.RRset, aliases bool) (n int) {
	if isGenerated(z, owner, s.Type, aliases) {
		return 0
	}
	for data := range wire.Records(s.Records) {
		if s.Type != wire.TypeTXT || !isChallenge(string(owner), string(data[1:])) {
			n++
		}
	}
	return n
}

// isGenerated reports whether a program made an RRset: for signing, for an ALIAS, or for a command in force.
func isGenerated(z *zone.Zone, owner []byte, t wire.Type, aliases bool) bool {
	switch {
	case t == wire.TypeZONEMD, dnssec.IsProof(t), dnssec.Generated(z, owner, t):
		return true
	case aliases && alias.Generated(z, owner, t):
		return true
	}
	return steer.Hidden(z.Relative(owner)) && publish.IsStateName(z, owner)
}

// isChallenge reports whether a TXT record has the name of an ACME challenge, or a text that looks like one.
func isChallenge(owner, text string) bool {
	return strings.HasPrefix(owner, acme.Label) || (len(text) == acmeLength && !strings.ContainsAny(text, " =.:"))
}

func (t *tally) link(r *targetReader, owner []byte, s *zone.RRset, only nameSet) {
	if hasSPFLookups(s) {
		t.spf[string(owner)] = true
	}
	r.each(owner, s, func(target []byte) {
		wanted := only == nil || only[string(target)]
		if wanted && r.z.Contains(target) {
			t.pointers.add(target, string(owner))
		}
	})
}

func hasSPFLookups(s *zone.RRset) bool {
	if s.Type == wire.TypeTXT {
		for data := range wire.Records(s.Records) {
			if spf.NeedsLookups(data) {
				return true
			}
		}
	}
	return false
}

func changedNames(p *publish.Proposal) nameSet {
	if p.Changed == nil {
		return changedBetween(p.Before.Zone, p.After.Zone)
	}
	names := nameSet{}
	for i := range p.Changed {
		if rr := &p.Changed[i]; rr.Type != wire.TypeSOA {
			names[string(wire.AppendLower(nil, rr.Owner))] = true
		}
	}
	return names
}

func changedBetween(before, after *zone.Zone) nameSet {
	names := nameSet{}
	zone.EachChanged(before, after, func(rel []byte) { names[string(rel)+string(after.Apex())] = true })
	return names
}

// each calls f for the RRsets that the names have in z.
func (names nameSet) each(z *zone.Zone, f func(owner []byte, s *zone.RRset)) {
	for name := range names {
		owner := []byte(name)
		if n, ok := z.Find(owner); ok {
			for it := n.All(); it.Next(); {
				f(owner, &it.Set)
			}
		}
	}
}

func (t *tally) sizeAfter(p *publish.Proposal, changed nameSet) int {
	count := func(z *zone.Zone) (n int) {
		changed.each(z, func(owner []byte, s *zone.RRset) { n += counted(z, owner, s, true) })
		return n
	}
	return int(t.size.Load()) - count(p.Before.Zone) + count(p.After.Zone)
}

// highest returns the largest version in the window. The current one has the given serial.
func (t *tally) highest(serial uint32) peak {
	if t.peaks = inWindow(t.peaks); len(t.peaks) > 0 {
		return t.peaks[0]
	}
	return peak{size: int(t.size.Load()), serial: serial}
}

// baseline returns the size with which a version of the given size is compared.
func (t *tally) baseline(size int) int {
	// Records that were added within the window may be temporary, so removing them again is no loss.
	had := t.oldestSize()
	if had < riskychange.ShrinkFrom { // the zone was too small to be protected, and has been filled since
		had = t.highest(0).size
	}
	if size < had { // older records are removed too, so the added ones count after all
		had = max(had, int(t.size.Load()))
	}
	return had
}

// oldestSize returns the size at the start of the window.
func (t *tally) oldestSize() int {
	if t.past = inWindow(t.past); len(t.past) > 0 {
		return t.past[0].size
	}
	return int(t.size.Load())
}

func inWindow(list []peak) []peak {
	for len(list) > 0 && time.Since(list[0].until) > window {
		list = list[1:]
	}
	return list
}

// advance applies an update that leaves size records.
func (t *tally) advance(p *publish.Proposal, changed nameSet, size int) {
	replaced := peak{int(t.size.Swap(int64(size))), p.Before.Zone.Serial(), time.Now()}
	if len(t.past) == 0 || time.Since(t.past[len(t.past)-1].until) >= time.Second {
		t.past = append(t.past, replaced)
	}
	t.peaks = append(t.peaks, replaced)
	for len(t.peaks) > 0 && t.peaks[len(t.peaks)-1].size <= size {
		t.peaks = t.peaks[:len(t.peaks)-1]
	}
	z := p.After.Zone
	targets := readTargets(z)
	changed.each(z, func(owner []byte, s *zone.RRset) { t.link(targets, owner, s, nil) })
	if max(t.pointers.count, len(t.spf)) > 2*z.Records() { // most of them are outdated
		fresh := newTally(z, nil)
		t.pointers, t.spf = fresh.pointers, fresh.spf
	}
}
