package zonefile

import (
	"encoding/hex"

	"geodns/internal/dns/wire"
)

// isGeneric reports whether a token is the \# marker (RFC 3597 5).
func (p *parser) isGeneric(t *token) bool {
	return !t.quoted && string(p.text(t)) == `\#`
}

// generic parses RDATA in the generic form "\# length hex" (RFC 3597 5). If the type is known, the
// RDATA must be valid for it.
func (p *parser) generic(t wire.Type, first int) bool {
	toks := p.lx.toks
	const remedy = `expected \# <length in bytes> <hex data> (RFC 3597 5)`
	if first+1 == len(toks) {
		return p.fail(&toks[first], 0, "generic", `missing length after \#`, remedy)
	}
	length, ok := number(p.text(&toks[first+1]), wire.MaxData)
	if !ok || toks[first+1].quoted {
		return p.fail(&toks[first+1], 0, "generic",
			quote(p.text(&toks[first+1]))+" is not a valid length: the range is 0 to "+itoa(wire.MaxData), remedy)
	}
	p.scratch = p.scratch[:0]
	for j := first + 2; j < len(toks); j++ {
		tok := &toks[j]
		p.scratch = append(p.scratch, p.text(tok)...)
		for i, c := range p.text(tok) {
			if hexDigit(c) < 0 || tok.quoted {
				return p.fail(tok, i, "generic", quote(p.text(tok))+" is not hexadecimal", remedy)
			}
		}
	}
	if len(p.scratch) != int(length)*2 {
		return p.fail(&toks[first+1], 0, "generic",
			"the declared length is "+itoa(int(length))+" bytes, but the data has "+itoa(len(p.scratch))+" hexadecimal digits", remedy)
	}
	// The digits were validated above.
	p.data, _ = hex.AppendDecode(p.data, p.scratch)
	if wire.CheckData(t, p.data) != "" {
		return p.fail(&toks[first], 0, "generic", "the data is not valid for type "+wire.TypeString(t),
			"correct it, or use the standard syntax for this type")
	}
	warnPrivateType(p, &toks[first-1], t)
	if t == wire.TypeSVCB || t == wire.TypeHTTPS {
		// This is only a warning, because transferred records are exported in generic form and the
		// export must be loadable.
		if message, remedy := checkService(p.data); message != "" {
			p.warn(&toks[first], "service", message, remedy)
		}
	}
	return true
}
