// Package spf parses SPF records (RFC 7208).
//
// Invariant: a record has a Mistake only if the RFC makes every receiver reject it.
package spf

import (
	"bytes"
	"net/netip"
	"slices"
	"strings"

	"geodns/internal/dns/wire"
)

// Kind is the mechanism of a term, or the modifier redirect.
type Kind uint8

// Values of Kind.
const (
	// Opaque is a look-up that only a receiver can make: ptr, or a term with a macro.
	Opaque Kind = iota
	All
	Network // ip4 or ip6
	A
	MX
	Exists
	Include
	Redirect
)

// Result is the outcome for a sender.
type Result uint8

// Values of Result.
const (
	Pass Result = iota
	Fail        // also softfail, for which receivers treat mail as spam
	Neutral
)

// Record is an SPF record.
type Record struct {
	// Terms has the valid terms that receivers can reach, in the order in which they evaluate them.
	Terms []Term
	// Mistakes lists the invalid terms. Each gives permerror for all senders, wherever it is (RFC 7208 4.6).
	Mistakes []Mistake
}

// Mistake is an invalid term.
type Mistake struct{ Term, Remedy string }

// Term is one term of a record.
type Term struct {
	// Text is in lower case.
	Text   string
	Kind   Kind
	Result Result
	// Target is the name that is looked up, in wire form. It is nil if that is the record's own name, or the term is Opaque.
	Target []byte
	// Net belongs to a Network.
	Net netip.Prefix
	// bits4 and bits6 are the prefix lengths of an A or MX.
	bits4, bits6 int
}

const version = "v=spf1"

// Is reports whether a text is an SPF record: the version is followed by a space or the end of the text (RFC 7208 4.5).
func Is(text []byte) bool {
	n := len(version)
	return len(text) >= n && wire.EqualFold(text[:n], []byte(version)) && (len(text) == n || text[n] == ' ')
}

// textOf returns the text in the RDATA of a TXT record, or nil if that is not an SPF record.
func textOf(data []byte) []byte {
	// Most TXT records of a large zone are something else, and should cost no copy.
	if len(data) > len(version) && int(data[0]) >= len(version) && !Is(data[1:1+len(version)]) {
		return nil
	}
	if text, _ := wire.JoinText(data); Is(text) {
		return text
	}
	return nil
}

// IsRecord reports whether the RDATA of a TXT record is an SPF record.
func IsRecord(data []byte) bool { return textOf(data) != nil }

// Select returns the RDATA of the SPF records among packed TXT records.
func Select(records []byte) (list [][]byte) {
	for data := range wire.Records(records) {
		if IsRecord(data) {
			list = append(list, data)
		}
	}
	return list
}

// Parse parses the RDATA of a TXT record. ok is false if that is not an SPF record.
func Parse(data []byte) (r Record, ok bool) {
	text := textOf(data)
	if text == nil {
		return r, false
	}
	return parseTerms(text[len(version):]), true
}

// parseTerms parses the text after the version.
func parseTerms(text []byte) Record {
	var p parser
	// Only a space separates terms, and only ASCII has a case.
	for word := range bytes.SplitSeq(text, []byte(" ")) {
		if len(word) > 0 {
			p.add(strings.Map(lowerASCII, string(word)))
		}
	}
	return p.finish()
}

func lowerASCII(r rune) rune {
	if 'A' <= r && r <= 'Z' {
		return r - 'A' + 'a'
	}
	return r
}

// NeedsLookups reports whether RDATA is an SPF record whose result depends on other records.
func NeedsLookups(data []byte) bool {
	r, _ := Parse(data)
	return slices.ContainsFunc(r.Terms, func(t Term) bool { return t.Kind == A || t.Kind == MX || t.Target != nil })
}

// Around returns the senders that an A or MX matches if its name has the address a.
func (t *Term) Around(a netip.Addr) netip.Prefix {
	if a.Is4() {
		return netip.PrefixFrom(a, t.bits4).Masked()
	}
	return netip.PrefixFrom(a, t.bits6).Masked()
}
