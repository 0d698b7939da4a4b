package zonefile

import (
	"bytes"
	"slices"
	"strings"
	"unicode/utf8"

	"geodns/internal/dns/idn"
	"geodns/internal/dns/wire"
)

// This file reads the names that people and providers spell otherwise than RFC 1035 does.

// appendName is like appendLiteral, but converts labels such as bücher, and reads a final .@ as the origin.
// It counts the names that this changes.
func (s *Stats) appendName(dst, text, origin []byte, fold *[256]byte) (out []byte, f nameFault, at int) {
	out, f, at, octets := appendLiteral(dst, text, origin, fold)
	if f == 0 && octets < utf8.RuneSelf && (len(text) == 1 || text[len(text)-1] != '@') {
		return out, 0, 0
	}
	meant := respellName(string(text), origin)
	name, fault, _, _ := appendLiteral(nil, []byte(meant), origin, fold)
	if meant == string(text) || fault != 0 {
		return out, f, at // the name may be valid as written, and otherwise the offset must refer to text
	}
	s.Respelled++
	return append(dst, name...), 0, 0
}

func respellName(text string, origin []byte) string {
	// GoDaddy exports the owners of SRV records as _sip._tcp.@.
	if rest, ok := strings.CutSuffix(text, ".@"); ok {
		if labels := idn.SplitLabels(text); labels[len(labels)-1] == "@" && !slices.Contains(labels, "") {
			text = rest
		}
	}
	return idn.ToASCIIBelow(text, origin)
}

// RuleSpelling is the rule for a record that is lost, because the file spells its owner in two ways.
const RuleSpelling = "two-spellings"

// twins describes the records whose owners a file writes with xn--. Servers that read bücher
// literally, such as release 1.3.0, accept a file with both spellings, and clients get only those records.
type twins struct {
	types map[string][]wire.Type // by owner
	// served also has the records whose owners get their xn-- from the origin.
	served map[recordKey]bool
}

// recordKey is equal for records that differ only in their TTL, or in the case of a name.
type recordKey struct {
	owner, data string
	typ         wire.Type
}

func keyOf(owner []byte, typ wire.Type, data []byte) recordKey {
	from, to := wire.FoldedNames(typ, data)
	folded := slices.Concat(data[:from], wire.AppendLower(nil, data[from:to]), data[to:])
	return recordKey{string(owner), string(folded), typ}
}

// readTwins reads the file a second time.
func readTwins(p *parser) twins {
	found := twins{map[string][]wire.Type{}, map[recordKey]bool{}}
	if p.o.Reopen == nil {
		return found
	}
	f, err := p.o.Reopen(p.o.File)
	if err != nil {
		return found // the zone's builder still reports conflicts
	}
	defer f.Close()
	second := newParser(f, p.o.forRereading(), nil, func(Finding) {})
	encoded := false
	second.rec = func(rr *wire.RR, _ Pos) error {
		if !second.lx.blank {
			owner := second.text(&second.lx.toks[0])
			encoded = !second.ownerRespelled && bytes.Contains(bytes.ToLower(owner), []byte("xn--"))
		}
		typ := rivalType(rr.Type)
		if !bytes.Equal(rr.Owner, second.owner) { // the TXT record of an ALIAS
			typ = wire.TypeA
		}
		if types := found.types[string(second.owner)]; encoded && !slices.Contains(types, typ) {
			found.types[string(second.owner)] = append(types, typ)
		}
		if !second.ownerRespelled && bytes.Contains(second.owner, []byte("xn--")) {
			found.served[keyOf(second.owner, rr.Type, rr.Data)] = true
		}
		return nil
	}
	second.run()
	return found
}

// rivalType returns the same type for all records that give a name its addresses.
func rivalType(typ wire.Type) wire.Type {
	if typ == wire.TypeAAAA {
		return wire.TypeA
	}
	return typ
}

// yieldToTwin warns and returns true if the current record, whose owner was respelled, would change or contradict
// the records that the file has under the owner's xn-- spelling.
func yieldToTwin(p *parser, typ wire.Type, record recordKey) bool {
	if !bytes.Contains(p.owner, []byte("xn--")) {
		return false
	}
	if p.twins.types == nil {
		p.twins = readTwins(p)
	}
	yields := slices.ContainsFunc(p.twins.types[string(p.owner)], func(other wire.Type) bool {
		return other == rivalType(typ) || other == wire.TypeCNAME || typ == wire.TypeCNAME
	})
	switch {
	case !yields:
	case !p.twins.served[record]:
		p.warn(&p.lx.toks[0], RuleSpelling, "the record is not served, because the file also spells its owner "+wire.NameString(p.owner),
			"use one spelling for all records of the name")
	case p.stats.Warnings < maxFindings/2: // harmless twins must leave room for the report of a loss
		p.warn(&p.lx.toks[0], "duplicate", "the record is ignored, because the file also spells its owner "+wire.NameString(p.owner),
			"remove the record, or use one spelling for all records of the name")
	}
	return yields
}
