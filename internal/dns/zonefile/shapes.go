package zonefile

import (
	"encoding/binary"
	"strings"

	"geodns/internal/dns/wire"

	"github.com/miekg/dns"
)

// rdata parses the RDATA into p.data. first is the index of its first token.
func (p *parser) rdata(t wire.Type, first int) bool {
	toks := p.lx.toks
	// RFC 3123 4: APL is the only type whose text form may be empty.
	if first == len(toks) && t != dns.TypeAPL {
		return p.failAtEnd("rdata-missing", "the "+wire.TypeString(t)+" record has no data", expected(t))
	}
	if first < len(toks) && p.isGeneric(&toks[first]) {
		return p.generic(t, first)
	}
	if t == wire.TypeA { // fast path for the most common type
		a, ok := ipv4(p.text(&toks[first]))
		if !ok || toks[first].quoted {
			return p.fail(&toks[first], 0, "address", quote(p.text(&toks[first]))+" is not a valid IPv4 address",
				"use four numbers up to 255, without leading zeros, such as 192.0.2.1")
		}
		p.data = append(p.data, a[:]...)
		return p.expectEnd(t, first+1)
	}
	fields := wire.Layout(t)
	if fields == "" {
		return p.fail(&toks[first], 0, "type-generic", "no text format is supported for type "+wire.TypeString(t),
			`use \#, followed by the length and hexadecimal digits (RFC 3597 5)`)
	}
	return p.fields(t, fields, first)
}

// expected returns a remedy that lists the fields of a type.
func expected(t wire.Type) string {
	switch t {
	case wire.TypeA:
		return "expected an IPv4 address after the type"
	case wire.TypeAAAA:
		return "expected an IPv6 address after the type"
	case dns.TypeLOC:
		return locForm
	}
	if names := wire.FieldNames(t); names != "" {
		return "expected " + strings.ReplaceAll(names, ",", ", ")
	}
	return "see the type's RFC for the required fields"
}

// fields parses a record's RDATA fields according to kinds, the type's wire.Layout.
func (p *parser) fields(t wire.Type, kinds string, at int) bool {
	toks := p.lx.toks
	for k := range len(kinds) {
		kind := kinds[k]
		// RFC 5155 7.1: the bitmap of an empty non-terminal's NSEC3 is empty.
		if at == len(toks) && strings.IndexByte("omMwvA", kind) < 0 && (kind != 'B' || !p.keyless(t)) {
			return p.failAtEnd("rdata-missing", "the "+wire.TypeString(t)+" record is missing its "+fieldName(t, k), expected(t))
		}
		var ok bool
		switch kind {
		case 'S':
			return p.stringsField(t, k, at)
		case 'h', 'H':
			return p.hexField(t, k, at) && p.digestLength(t, at)
		case 'b', 'B':
			return p.base64Field(t, k, at)
		case 'm', 'M':
			return p.bitmapField(kind, at)
		case 'v':
			return p.serviceField(t, at)
		case 'l':
			return p.location(at)
		case 'o':
			if at == len(toks) {
				return true
			}
			ok = p.stringField(t, 's', k, at)
		case 's', 'r', 't':
			ok = p.stringField(t, kind, k, at)
		case 'C', 'c', 'f', 'n':
			ok = p.nameField(t, k, at)
		case 'I':
			var a [16]byte
			if a, ok = ipv6(p.text(&toks[at])); !ok || toks[at].quoted {
				return p.fail(&toks[at], 0, "address", quote(p.text(&toks[at]))+" is not a valid IPv6 address",
					"use the format in RFC 4291 2.2, such as 2001:db8::1")
			}
			p.data = append(p.data, a[:]...)
		case 'x':
			ok = p.saltField(t, k, at)
		case 'k':
			ok = p.hashField(t, k, at)
		case 'z', 'w', 'D', 'G', 'A', 'P':
			if at, ok = p.rareField(t, kind, k, at); !ok {
				return false
			}
			continue
		default:
			ok = p.numberField(t, kind, k, at)
		}
		if !ok {
			return false
		}
		at++
	}
	return p.expectEnd(t, at)
}

// keyless reports whether the preceding fields indicate that the key is absent (RFC 2535 3.1.2, RFC
// 4025 2.4).
func (p *parser) keyless(t wire.Type) bool {
	if t == wire.TypeKEY {
		return p.data[0]>>6 == 3
	}
	return p.data[2] == 0 // IPSECKEY
}

// expectEnd rejects tokens after the last field.
func (p *parser) expectEnd(t wire.Type, at int) bool {
	if at == len(p.lx.toks) {
		return true
	}
	extra := &p.lx.toks[at]
	return p.fail(extra, 0, "rdata-extra", "unexpected extra field "+quote(p.text(extra))+" in this "+wire.TypeString(t)+" record",
		expected(t))
}

// fieldName returns the display name of field k of a type.
func fieldName(t wire.Type, k int) string {
	return strings.Split(wire.FieldNames(t), ",")[k]
}

// fieldText returns a message prefix such as "the digest of this DS record".
func fieldText(t wire.Type, k int) string {
	return "the " + fieldName(t, k) + " of this " + wire.TypeString(t) + " record"
}

// fieldValue returns a message prefix such as `the preference "x" of this MX record`.
func fieldValue(t wire.Type, k int, text []byte) string {
	return "the " + fieldName(t, k) + " " + quote(text) + " of this " + wire.TypeString(t) + " record"
}

// unquoted rejects a quoted token in a non-string field.
func (p *parser) unquoted(t wire.Type, k, at int) bool {
	if tok := &p.lx.toks[at]; tok.quoted {
		return p.fail(tok, 0, "syntax", fieldValue(t, k, p.text(tok))+" must not be quoted", "remove the quotes")
	}
	return true
}

// nameField parses a domain name, preserving its case (RFC 4343 4.1, RFC 6840 5.1).
func (p *parser) nameField(t wire.Type, k, at int) bool {
	tok := &p.lx.toks[at]
	if tok.quoted {
		return p.unquoted(t, k, at)
	}
	data, f, where := p.stats.appendName(p.data, p.text(tok), p.origin, &letters.kept)
	p.data = data
	if f != 0 {
		return p.nameFault(tok, f, where, fieldValue(t, k, p.text(tok)))
	}
	p.apex.checkName(p, tok)
	return true
}

// numbers describes the numeric field kinds, each of which is a single token encoded in
// wire.FixedLen octets. An entry has a parser and a description for error messages.
var numbers = [...]struct {
	read func(text []byte) (uint64, bool)
	want string
}{
	'1': {upTo(255, ""), "a number from 0 to 255"},
	'2': {upTo(65535, ""), "a number from 0 to 65535"},
	'4': {upTo(1<<32-1, ""), "a number from 0 to 4294967295"},
	'a': {algorithm, "a number from 0 to 255, or a mnemonic such as ECDSAP256SHA256"},
	'd': {signatureTime, "a timestamp in the form YYYYMMDDHHmmSS, or seconds since 1970"},
	'e': {upTo(65535, certificateTypes), "a number from 0 to 65535, or a mnemonic such as PKIX"},
	'g': {groups, "four groups of hexadecimal digits separated by colons, such as 0014:4fff:ff20:ee64"},
	'i': {func(b []byte) (uint64, bool) { a, ok := ipv4(b); return uint64(binary.BigEndian.Uint32(a[:])), ok }, "an IPv4 address"},
	'p': {
		func(b []byte) (uint64, bool) { v, ok, tooLarge := parseDuration(b); return v, ok && !tooLarge },
		"a number of seconds up to 4294967295, or a duration such as 1h30m",
	},
	'q': {upTo(255, protocols), "a number from 0 to 255, TCP or UDP"},
	'u': {
		func(b []byte) (uint64, bool) { return eui(b, 6) },
		"six pairs of hexadecimal digits separated by hyphens, such as 00-00-5e-00-53-2a",
	},
	'U': {
		func(b []byte) (uint64, bool) { return eui(b, 8) },
		"eight pairs of hexadecimal digits separated by hyphens, such as 00-00-5e-ef-10-00-00-2a",
	},
	'y': {func(b []byte) (uint64, bool) { t, ok := wire.TypeNamed(b); return uint64(t), ok }, "a record type"},
	'Y': {upTo(255, "notify=1"), "a number from 0 to 255, or NOTIFY"},
}

// numberField parses a numeric field using the numbers table.
func (p *parser) numberField(t wire.Type, kind byte, k, at int) bool {
	if !p.unquoted(t, k, at) {
		return false
	}
	text := p.text(&p.lx.toks[at])
	v, ok := numbers[kind].read(text)
	if !ok {
		return p.fail(&p.lx.toks[at], 0, "number", fieldValue(t, k, text)+" is invalid", "expected "+numbers[kind].want)
	}
	for i := wire.FixedLen(kind) - 1; i >= 0; i-- {
		p.data = append(p.data, byte(v>>(8*i)))
	}
	return true
}

// algorithm parses a DNSSEC algorithm number or mnemonic.
func algorithm(text []byte) (uint64, bool) {
	if isDigit(text[0]) {
		return number(text, 255)
	}
	v, ok := dns.StringToAlgorithm[strings.ToUpper(string(text))]
	return uint64(v), ok
}

// digestLength checks the length of a digest or fingerprint against its type. A truncated DS makes
// the child zone bogus; for other types, BIND's tools and resolver reject the response.
func (p *parser) digestLength(t wire.Type, at int) bool {
	var octets []int // expected lengths, starting with digest type 1
	from := 0        // offset of the digest type
	switch t {
	case wire.TypeDS, dns.TypeCDS, dns.TypeDLV, dns.TypeTA:
		// SHA-1, SHA-256, GOST 94, SHA-384 (RFC 3658 2.4, 4509 2.1, 5933 3, 6605 2).
		from, octets = 3, []int{20, 32, 32, 48}
	case dns.TypeSSHFP:
		from, octets = 1, []int{20, 32} // RFC 4255 3.1.2, RFC 6594 4.1
	case dns.TypeZONEMD:
		from, octets = 5, []int{48, 64} // RFC 8976 2.2.3
	default:
		return true
	}
	kind, got := int(p.data[from]), len(p.data)-from-1
	if kind == 0 || kind > len(octets) || got == octets[kind-1] {
		return true
	}
	message := fieldText(t, len(wire.Layout(t))-1) + " is " + itoa(got) + " bytes long, but type " +
		itoa(kind) + " requires " + itoa(octets[kind-1])
	if from == 3 {
		return p.fail(&p.lx.toks[at], 0, "digest-length", message, "copy the whole value")
	}
	p.warn(&p.lx.toks[at], "digest-length", message, "copy the whole value")
	return true
}
