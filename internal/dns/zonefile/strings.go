package zonefile

import "geodns/internal/dns/wire"

// Strings maps the text of a TXT record to file positions, so that later stages can locate errors
// in it.
type Strings struct {
	p     *parser
	first int // first token of the RDATA
}

// Origin returns the current $ORIGIN, in lower-case wire form.
func (s *Strings) Origin() []byte {
	if s.p == nil {
		return nil
	}
	return s.p.originLower
}

// Stretch is a run of text that appears verbatim in the file: octet At+i of the text is i columns
// after Pos.
type Stretch struct {
	At  int
	Pos Pos
}

// Stretches returns the runs that make up the concatenated strings of the current TXT record, in
// order. A run starts at each string and after each escape. The result is nil for other types, the
// RFC 3597 form and $GENERATE, whose text does not appear in the file.
func (s *Strings) Stretches() (out []Stretch) {
	p := s.p
	if p == nil || p.generated != nil || p.rr.Type != wire.TypeTXT {
		return nil
	}
	at := 0
	for i := s.first; i < len(p.lx.toks); i++ {
		t := &p.lx.toks[i]
		text := p.text(t)
		if i == s.first && p.isGeneric(t) {
			return nil
		}
		pos := p.place(t, 0)
		if t.quoted {
			pos.Column++
		}
		out = append(out, Stretch{at, pos})
		for j := 0; j < len(text); at++ {
			n := 1
			if text[j] == '\\' {
				_, n = unescape(text[j:])
				n = max(n, 1)
			}
			if j += n; n > 1 && j < len(text) {
				out = append(out, Stretch{at + 1, Pos{pos.File, pos.Line, pos.Column + j}})
			}
		}
	}
	return out
}
