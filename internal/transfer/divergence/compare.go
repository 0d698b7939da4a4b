package divergence

import (
	"bytes"
	"encoding/binary"
	"iter"

	"github.com/cespare/xxhash/v2"

	"geodns/internal/dns/acme"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer"
)

// Contents is what a transfer from the secondary has shown.
type Contents uint8

// Values of Contents.
const (
	Unread Contents = iota
	Unreadable
	Identical  // it is the served version
	Equivalent // replacing it loses nothing
	Different  // it has or lacks records or, as a catalog, has zones that ours lacks
)

func (c Contents) losesNothing() bool { return c == Identical || c == Equivalent }

// Compare compares a copy with the served version, and then with our earlier versions.
func Compare(theirs, ours *zone.Zone, earlier iter.Seq[*zone.Zone]) Contents {
	if c := Summarise(theirs, ours).CompareWith(ours); c != Different {
		return c
	}
	for version := range earlier {
		if Summarise(theirs, version).CompareWith(version) != Different {
			return Equivalent
		}
	}
	return Different
}

// CompareCatalogs is like Compare for the produced catalog, whose consumers delete the zones that it loses.
func CompareCatalogs(theirs, ours *zone.Zone) Contents {
	was, _ := catalog.Members(theirs)
	is, _ := catalog.Members(ours)
	if len(catalog.Compare(was, is).Removed) > 0 {
		return Different
	}
	return min(Summarise(theirs, ours).CompareWith(ours), Equivalent)
}

// Summary stands for the records of a copy, without the case of their names.
type Summary struct{ public, hidden sums }

// sums adds up the hashes of records, so their order does not matter.
type sums struct{ lasting, transient uint64 }

// Summarise reads a copy. A stripped copy does not show which of its records were generated, so ours must tell.
func Summarise(theirs, ours *zone.Zone) (s Summary) {
	var key []byte
	for owner, set := range theirs.Each {
		transient := isTransient(theirs, owner, set.Type) || isTransient(ours, owner, set.Type)
		for data := range wire.Records(comparedRecords(theirs, ours, owner, set)) {
			key = binary.BigEndian.AppendUint64(append(key[:0], owner...), uint64(set.Type)<<32|uint64(set.TTL))
			key = wire.AppendCaselessData(key, set.Type, data)
			part := &s.public
			if steer.HiddenRecord(theirs.Relative(owner), set.Type, data) {
				part = &s.hidden
			}
			if !transient {
				part.lasting += xxhash.Sum64(key)
			} else if set.Type != wire.TypeZONEMD { // a transfer may omit it
				part.transient += xxhash.Sum64(key)
			}
		}
	}
	return s
}

// comparedRecords returns the packed records of a set, without the address hints that a transfer may leave out.
func comparedRecords(theirs, ours *zone.Zone, owner []byte, set *zone.RRset) []byte {
	rel := theirs.Relative(owner)
	if set.Type == wire.TypeRRSIG && alias.HasNarrowedHints(ours, rel, set.Covered()) {
		return nil
	}
	if alias.HasNarrowedHints(ours, rel, set.Type) {
		for _, hintless := range steer.HintlessSets(theirs, rel) {
			if hintless.Type == set.Type {
				return hintless.Packed
			}
		}
	}
	return set.Records
}

// CompareWith compares the copy with one version.
func (s Summary) CompareWith(version *zone.Zone) Contents {
	ours := Summarise(version, version)
	if stripped := s.hidden == (sums{}); stripped {
		ours.hidden = sums{}
	} else if s.hidden.lasting == 0 {
		ours.hidden.lasting = 0 // a source that sends all records has added a drain to a stripped copy
	}
	switch {
	case s == ours:
		return Identical
	case s.Hash() == ours.Hash():
		return Equivalent
	}
	return Different
}

// Hash is the same for equivalent copies.
func (s Summary) Hash() uint64 { return s.public.lasting + s.hidden.lasting }

// isTransient reports whether a program would make an RRset again: geodns, an ACME client, or a secondary that signs.
func isTransient(z *zone.Zone, owner []byte, t wire.Type) bool {
	const signingState = 65534 // BIND's default sig-signing-type
	rel := z.Relative(owner)
	switch t {
	case wire.TypeSOA, wire.TypeZONEMD, wire.TypeDNSKEY, wire.TypeCDS, wire.TypeCDNSKEY, signingState:
		return len(rel) == 0
	}
	isState := bytes.HasSuffix(rel, []byte("\x06_state")) || bytes.HasSuffix(rel, []byte(dnssec.Label))
	fromSigning := dnssec.IsProof(t) || dnssec.Generated(z, owner, t)
	fromGeodns := isState || alias.Generated(z, owner, t)
	return fromSigning || fromGeodns || acme.IsChallenge(z, owner, t)
}
