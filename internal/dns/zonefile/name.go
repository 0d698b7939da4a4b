package zonefile

import (
	"errors"

	"geodns/internal/dns/wire"
)

// letters holds two read-only translation tables: identity and lower case (RFC 4343).
var letters = func() (t struct{ kept, lower [256]byte }) {
	for i := range 256 {
		t.kept[i], t.lower[i] = byte(i), byte(i)
		if i >= 'A' && i <= 'Z' {
			t.lower[i] += 'a' - 'A'
		}
	}
	return t
}()

// nameFault is a syntax error in a name, or 0 for a valid name.
type nameFault uint8

const (
	faultEmptyLabel nameFault = iota + 1
	faultLongLabel
	faultLongName
	faultEscape
	faultNoOrigin
	faultEmptyName
)

// rule returns the Finding.Rule for this error.
func (f nameFault) rule() string {
	return [...]string{"", "label-empty", "label-length", "name-length", "escape", "origin-missing", "name-empty"}[f]
}

func (f nameFault) text() (message, remedy string) {
	switch f {
	case faultEmptyLabel:
		return "has an empty label (two dots in a row, or a leading dot)", "remove a dot"
	case faultLongLabel:
		return "has a label longer than 63 bytes", "shorten it (RFC 1035 2.3.4)"
	case faultLongName:
		return "is longer than 255 bytes, including the origin", "shorten it (RFC 1035 2.3.4)"
	case faultEscape:
		return "has an invalid escape sequence", `use \DDD with three digits from 000 to 255, or \X for a character that is not a digit`
	case faultNoOrigin:
		return "is relative, but no origin is set", "end it with a dot, or add a $ORIGIN line above"
	}
	return "is empty", "use a name, or @ for the origin"
}

// appendLiteral converts a name from presentation form (RFC 1035 5.1) to wire form and appends it to
// dst, followed by origin if the name is relative. The case-folding table is applied to text but
// not to origin. On failure, at is the offset of the error in text. octets is the bitwise OR of
// what was read, which saves a second pass to find the few names that are not ASCII.
func appendLiteral(dst, text, origin []byte, fold *[256]byte) (out []byte, f nameFault, at int, octets byte) {
	start := len(dst)
	switch {
	case len(text) == 0:
		return dst, faultEmptyName, 0, octets
	case len(text) == 1 && text[0] == '.':
		return append(dst, 0), 0, 0, octets
	case len(text) == 1 && text[0] == '@':
		if len(origin) == 0 {
			return dst, faultNoOrigin, 0, octets
		}
		return append(dst, origin...), 0, 0, octets
	}
	label := start // offset of the current label's length octet
	labelAt := 0   // where the label begins in text
	dst = append(dst, 0)
	for i := 0; i < len(text); i++ {
		c := text[i]
		octets |= c
		switch c {
		case '.':
			n := len(dst) - label - 1
			if n == 0 {
				return dst, faultEmptyLabel, i, octets
			}
			if n > wire.MaxLabel {
				return dst, faultLongLabel, labelAt, octets
			}
			if len(dst)-start >= wire.MaxName {
				return dst, faultLongName, labelAt, octets
			}
			dst[label] = byte(n)
			label, labelAt = len(dst), i+1
			dst = append(dst, 0)
			continue
		case '\\':
			v, n := unescape(text[i:])
			if n == 0 {
				return dst, faultEscape, i, octets
			}
			c = v
			i += n - 1
		}
		dst = append(dst, fold[c])
	}
	out, f, at = endName(dst, start, label, labelAt, origin)
	return out, f, at, octets
}

// endName finishes the last label of a name and appends origin if the name is relative.
func endName(dst []byte, start, label, labelAt int, origin []byte) (out []byte, f nameFault, at int) {
	n := len(dst) - label - 1
	switch {
	case n == 0: // text ended with a dot, so the root label is already in place
		origin = nil
	case n > wire.MaxLabel:
		return dst, faultLongLabel, labelAt
	case len(origin) == 0:
		return dst, faultNoOrigin, 0
	}
	if len(dst)-start+len(origin) > wire.MaxName {
		return dst, faultLongName, 0
	}
	dst[label] = byte(n)
	return append(dst, origin...), 0, 0
}

// unescape decodes the escape at the start of text (RFC 1035 5.1: \DDD, or \X where X is not a
// digit). It returns the octet and the length of the escape, which is 0 if it is invalid.
func unescape(text []byte) (c byte, n int) {
	if len(text) < 2 {
		return 0, 0
	}
	if !isDigit(text[1]) {
		return text[1], 2
	}
	if len(text) < 4 || !isDigit(text[2]) || !isDigit(text[3]) {
		return 0, 0
	}
	v := int(text[1]-'0')*100 + int(text[2]-'0')*10 + int(text[3]-'0')
	if v > 255 {
		return 0, 0
	}
	return byte(v), 4
}

// ParseName converts a name from presentation form (RFC 1035 5.1) to wire form, preserving case. A
// relative name is completed with origin (wire form), and "@" is the origin. A label such as bücher
// gets its xn-- form. Errors include a remedy.
func ParseName(text string, origin []byte) ([]byte, error) {
	return parseName(text, origin, &letters.kept)
}

// ParseNameLower is like ParseName but converts text to lower case, the form in which owners are
// stored.
func ParseNameLower(text string, origin []byte) ([]byte, error) {
	return parseName(text, origin, &letters.lower)
}

func parseName(text string, origin []byte, fold *[256]byte) ([]byte, error) {
	for i := 0; i < len(text); i++ {
		// These characters are delimiters in a zone file, so they must be escaped here too.
		switch classes[text[i]] {
		case plainByte:
		case escapeByte:
			i++
		default:
			return nil, errors.New("the name " + quote([]byte(text)) +
				" has a character that must be escaped; use \\DDD with its three-digit decimal value")
		}
	}
	name, f, _ := new(Stats).appendName(nil, []byte(text), origin, fold)
	if f != 0 {
		message, remedy := f.text()
		return nil, errors.New("the name " + quote([]byte(text)) + " " + message + "; " + remedy)
	}
	return name, nil
}

// Apex returns the lower-case wire form of a validated zone name. It returns "" for "", and for an invalid name.
func Apex(name string) wire.Domain {
	apex, _ := ParseNameLower(name, []byte{0})
	return wire.Domain(apex)
}
