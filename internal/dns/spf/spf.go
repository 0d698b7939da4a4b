// Package spf parses SPF records (RFC 7208), as far as is needed to tell which addresses and names they refer to.
package spf

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// Kind is the mechanism of a term, or the modifier redirect.
type Kind uint8

// Values of Kind.
const (
	// Opaque is a term that only a receiver can evaluate: exists, ptr, a macro, or a mistake.
	Opaque Kind = iota
	All
	Network // ip4 or ip6
	A
	MX
	Include
	Redirect
)

// Result is the outcome for a sender that matches a term.
type Result uint8

// Values of Result.
const (
	Pass Result = iota
	Fail        // also softfail, for which receivers treat mail as spam
	Neutral
)

// Term is one term of a record.
type Term struct {
	// Text is in lower case.
	Text   string
	Kind   Kind
	Result Result
	// Target is the name of an A, MX, Include or Redirect in wire form. It is nil if that is the record's own name.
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

// Parse returns the terms in the RDATA of a TXT record, in the order in which receivers evaluate them. It returns nil
// if the record is not an SPF record.
func Parse(data []byte) (terms []Term) {
	// Most TXT records of a large zone are something else, and should cost no copy.
	if len(data) > len(version) && int(data[0]) >= len(version) && !Is(data[1:1+len(version)]) {
		return nil
	}
	text, _ := wire.JoinText(data)
	if !Is(text) {
		return nil
	}
	var redirects []Term
	for _, word := range strings.Fields(strings.ToLower(string(text)))[1:] {
		if name, ok := strings.CutPrefix(word, "redirect="); ok {
			redirects = append(redirects, Term{Text: word}.withTarget(Redirect, name))
		} else if !isModifier(word) {
			terms = append(terms, parseMechanism(word))
		}
	}
	return append(terms, redirects...) // a redirect applies only if no mechanism matches (RFC 7208 6.1)
}

// NeedsLookups reports whether RDATA is an SPF record whose result depends on other records.
func NeedsLookups(data []byte) bool {
	return slices.ContainsFunc(Parse(data), func(t Term) bool { return t.Kind == A || t.Kind == MX || t.Target != nil })
}

func isModifier(word string) bool {
	name, _, ok := strings.Cut(word, "=")
	return ok && !strings.ContainsAny(name, ":/")
}

func parseMechanism(word string) Term {
	t := Term{Text: word}
	switch word[0] {
	case '-', '~':
		t.Result = Fail
	case '?':
		t.Result = Neutral
	}
	spec, lengths, hasLengths := strings.Cut(strings.TrimLeft(word, "+-~?"), "/")
	if hasLengths {
		lengths = "/" + lengths
	}
	mechanism, arg, named := strings.Cut(spec, ":")
	switch mechanism {
	case "all":
		t.Kind = All
	case "ip4", "ip6":
		if a, err := netip.ParseAddr(arg); err == nil {
			t.Kind = Network
			t.Net = netip.PrefixFrom(a, parseLength(lengths, a.BitLen()))
		}
	case "include":
		return t.withTarget(Include, arg)
	case "a", "mx":
		four, six, _ := strings.Cut(lengths, "//")
		t.bits4, t.bits6 = parseLength(four, 32), parseLength(six, 128)
		if t.Kind = A; mechanism == "mx" {
			t.Kind = MX
		}
		if named {
			return t.withTarget(t.Kind, arg)
		}
	}
	return t
}

func parseLength(text string, whole int) int {
	if n, err := strconv.Atoi(strings.TrimPrefix(text, "/")); err == nil {
		return n
	}
	return whole
}

func (t Term) withTarget(k Kind, name string) Term {
	t.Kind = Opaque
	if name == "" || strings.Contains(name, "%") {
		return t
	}
	if t.Target, _ = zonefile.ParseName(name, []byte{0}); t.Target != nil {
		t.Kind = k
	}
	return t
}

// Around returns the senders that an A or MX matches if its name has the address a.
func (t *Term) Around(a netip.Addr) netip.Prefix {
	if a.Is4() {
		return netip.PrefixFrom(a, t.bits4)
	}
	return netip.PrefixFrom(a, t.bits6)
}
