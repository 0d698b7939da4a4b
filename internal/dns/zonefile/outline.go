package zonefile

import (
	"bytes"
	"io"
	"slices"
	"strings"
)

// Outline is what tells a zone file from other files. It covers one file, without its includes.
type Outline struct {
	// Records is set if the file has a directive or something like a record.
	Records bool
	// Prose is set if other text comes before the SOA, as in a script or a README.
	Prose bool
	SOA   bool
	// Zone is the SOA's owner in lower-case wire form, or "" if that depends on the initial origin.
	// Without an SOA, it is the first absolute $ORIGIN.
	Zone string
	// Includes holds the arguments of the $INCLUDE directives, as written.
	Includes []string
}

// maxProse is how many octets of a file that does not start like a zone are searched for an SOA.
const maxProse = 64 << 10

// ReadOutline skims a file. It is much faster than Parse, and reports no errors.
func ReadOutline(r io.Reader) (o Outline) {
	p := &parser{source: source{lx: newLexer(r, nil)}}
	l := p.lx
	l.fill()
	if bytes.HasPrefix(l.buf[:l.end], []byte("\xef\xbb\xbf")) {
		l.pos = 3
	}
	if head := l.buf[:l.end]; bytes.HasPrefix(head, []byte("\xff\xfe")) || bytes.HasPrefix(head, []byte("\xfe\xff")) {
		l.reset(bytes.ReplaceAll(head[2:], []byte{0}, nil)) // an outline needs only the ASCII of UTF-16
		l.eof = true
	}
	if bytes.IndexByte(l.buf[l.pos:l.end], 0) >= 0 {
		return Outline{Prose: true}
	}
	for !o.Prose || o.SOA || l.read-int64(l.end-l.pos) < maxProse {
		if o.SOA {
			l.skipToDirective()
		}
		if !l.next() {
			break
		}
		o.note(p)
	}
	return o
}

// skipToDirective advances to the next line that begins with "$".
func (l *lexer) skipToDirective() {
	for {
		if l.pos == l.end && !l.eof {
			l.fill()
		}
		if l.pos == l.end || l.buf[l.pos] == '$' {
			return
		}
		l.skipLine()
	}
}

// note adds the current entry to o.
func (o *Outline) note(p *parser) {
	words := make([]string, len(p.lx.toks))
	for i := range words {
		words[i] = string(p.text(&p.lx.toks[i]))
	}
	name := func(text string) []byte {
		if name, f, _ := p.stats.appendName(nil, []byte(text), p.origin, &letters.lower); f == 0 {
			return name
		}
		return nil
	}
	directive := len(words) > 1 && !p.lx.blank && strings.HasPrefix(words[0], "$")
	switch {
	case directive && strings.EqualFold(words[0], "$INCLUDE"):
		o.Includes = append(o.Includes, unescapeAll([]byte(words[1])))
	case o.SOA: // the zone is known, so only its includes still matter
	case directive && strings.EqualFold(words[0], "$ORIGIN"):
		p.origin = name(words[1])
		if o.Zone == "" {
			o.Zone = string(p.origin)
		}
	case looksLikeSOA(words):
		o.SOA = true
		o.Zone = string(p.origin)
		if !p.lx.blank {
			o.Zone = string(name(words[0]))
		}
	case !directive && !looksLikeEntry([]byte(strings.Join(words, " "))) && !looksLikeEntry([]byte(" "+strings.Join(words, " "))):
		o.Prose = true
		return
	}
	o.Records = true
}

// looksLikeSOA reports whether words are an SOA record, even one with errors, and not a sentence that mentions "SOA".
func looksLikeSOA(words []string) bool {
	const (
		maxBeforeType = 3 // the owner, the TTL and the class
		names         = 2 // the primary and the mailbox
		numbers       = 5 // the serial and four timers
	)
	head := words[:min(len(words), maxBeforeType+1)]
	at := slices.IndexFunc(head, func(w string) bool { return strings.EqualFold(w, "SOA") })
	if at < 0 {
		return false
	}
	data := words[at+1:]
	isNumber := func(w string) bool { return w != "" && isDigit(w[0]) }
	return len(data) >= names+numbers && slices.ContainsFunc(data[names:], isNumber)
}
