package steertxt

import (
	"slices"
	"strconv"
	"strings"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/wire"
)

func nameValue(n wire.Domain) []string { return valueIf(n != "", n.String()) }

// name parses a domain name. A name without a trailing dot is relative to the apex.
func (p *parser) name(key string, it item) (wire.Domain, bool) {
	n, wrong := readName(it.text, p.origin.Apex)
	if wrong != "" {
		remedy := "use a relative name (www) or an absolute name with a trailing dot (www.example.)"
		// The text of a TXT record is served as it is written, so geodns does not convert it.
		if ascii := idn.ToASCII(it.text); ascii != it.text {
			remedy = "write it as " + quote(ascii)
		}
		p.fail(it.at, key, quote(it.text)+" is not a valid domain name: "+wrong, remedy)
		return "", false
	}
	p.warnDot(key, it)
	return n, true
}

// warnDot warns if a relative name ends in the apex's top-level label or a common one, which
// suggests a missing trailing dot.
func (p *parser) warnDot(key string, it item) {
	apex := p.origin.Apex
	if wire.Labels(apex) < 1 || strings.HasSuffix(it.text, ".") {
		return
	}
	n, wrong := readName(it.text, nil)
	if wrong != "" || wire.Labels([]byte(n)) < 2 {
		return
	}
	top := lastLabel([]byte(n))
	endsLikeApex := wire.Labels(apex) > 1 && wire.EqualFold(top, lastLabel(apex))
	endsInCommonTLD := slices.Contains([]string{"com.", "net.", "org."}, wire.NameString(top))
	if endsLikeApex || endsInCommonTLD {
		p.add(true, RuleFinalDot, it.at, key, quote(it.text)+" is relative to the apex because it has no trailing dot",
			"use "+it.text+". if you meant an absolute name")
	}
}

// lastLabel returns the top-level label of a non-root name.
func lastLabel(name []byte) []byte {
	for wire.Labels(name) > 1 {
		name = wire.Parent(name)
	}
	return name
}

// hostname parses a name of letters, digits, - and _, and returns it without the trailing dot for use
// in HTTP, TLS and EHLO.
func (p *parser) hostname(t *Tag) (string, bool) {
	it := item{t.Value, t.ValueAt}
	if looksLikeAddr(t.Value) {
		p.bad(t, quote(t.Value)+" is not a valid hostname",
			"specify a hostname without a port, or remove the tag to use the probed address")
		return "", false
	}
	n, ok := p.name(t.Key, it)
	if !ok {
		return "", false
	}
	if !isHost(n) {
		p.bad(t, quote(t.Value)+" is not a valid hostname", "use only letters, digits, hyphens and underscores")
		return "", false
	}
	return strings.TrimSuffix(n.String(), "."), true
}

// Hostname returns n as host= would send it, or "" if it is no valid hostname.
func Hostname(n wire.Domain) string {
	if !isHost(n) {
		return ""
	}
	return strings.TrimSuffix(n.String(), ".")
}

// isHost reports whether n contains only hostname characters (RFC 1123 2.1) and cannot be mistaken
// for an address.
func isHost(n wire.Domain) bool {
	text := n.String()
	return alphanumeric(text, "-_.") && text != "." && !looksLikeAddr(text)
}

// readName parses a name (RFC 1035 5.1: \X, \DDD, and @ for the apex) into lower-case wire form, or
// describes the error.
func readName(text string, apex []byte) (n wire.Domain, wrong string) {
	switch text {
	case "":
		return "", "the name is empty"
	case ".":
		return "\x00", ""
	case "@":
		return finish(nil, apex)
	}
	buf := make([]byte, 1, wire.MaxName+2)
	label := 0 // offset of the current label's length octet
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '.':
			if len(buf) == label+1 {
				return "", "a label is empty"
			}
			label = len(buf)
			buf = append(buf, 0)
			continue
		case c == '\\':
			var n int
			if c, n = escape(text[i+1:]); n == 0 {
				return "", `a \ must be followed by a character or three digits`
			}
			i += n
		case c <= ' ' || c >= 0x7f:
			return "", "spaces and non-ASCII characters are not allowed"
		}
		buf = append(buf, c)
		if buf[label]++; buf[label] > wire.MaxLabel {
			return "", "a label exceeds 63 bytes"
		}
		if len(buf) > wire.MaxName {
			return "", "the name exceeds 255 bytes"
		}
	}
	if len(buf) == label+1 { // a trailing dot
		return finish(buf[:label], nil)
	}
	return finish(buf, apex)
}

// escape parses the text after a backslash. It returns the octet and the length consumed, which is
// 0 for an invalid escape.
func escape(s string) (c byte, n int) {
	switch {
	case s == "":
		return 0, 0
	case !digit(s[0]):
		return s[0], 1
	case len(s) < 3:
		return 0, 0
	}
	v, err := strconv.ParseUint(s[:3], 10, 8)
	if err != nil {
		return 0, 0
	}
	return byte(v), 3
}

// finish appends the apex to labels. An empty apex means the root.
func finish(labels, apex []byte) (wire.Domain, string) {
	if len(apex) == 0 {
		apex = []byte{0}
	}
	full := append(labels, apex...)
	if wire.NameLen(full) != len(full) {
		return "", "the name exceeds 255 bytes"
	}
	return wire.Domain(wire.AppendLower(nil, full)), ""
}
