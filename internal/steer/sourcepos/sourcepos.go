// Package sourcepos owns the file positions of a zone's steering records, so that problems can be
// reported with line and column.
//
// Invariant: memory use is bounded by the steering records. A position points at the exact byte if
// the text appears literally in the file, and otherwise at the record.
package sourcepos

import (
	"bytes"
	"slices"
	"strings"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/steer/advice"
)

// Places holds the positions of a file's steering records. A nil Places is empty.
type Places struct {
	file string
	text zonefile.Strings
	at   map[string]place // by owner and RDATA, or owner alone
	apex []byte           // owner of the first SOA, or nil until it is read
}

// place is the position of a record and, for TXT, of its text.
type place struct {
	record zonefile.Pos
	text   []zonefile.Stretch
}

// In returns an empty Places for a file.
func In(file string) *Places { return &Places{file: file, at: map[string]place{}} }

// Strings returns the recorder of TXT string positions. Pass it in zonefile.Options when parsing
// the file.
func (p *Places) Strings() *zonefile.Strings { return &p.text }

// Note stores the position of a possible steering record. It returns a warning if the record is
// misnamed and therefore has no effect.
func (p *Places) Note(rr *wire.RR, pos zonefile.Pos) error {
	switch {
	case rr.Type == wire.TypeSOA && p.apex == nil:
		p.apex = bytes.Clone(rr.Owner)
	case rr.Type == wire.TypeTXT && p.apex != nil:
		if advice.MistypedMap(rr.Owner, p.apex, rr.Data) {
			return zonefile.Finding{
				Pos: pos, Severity: zonefile.Warning, Rule: steer.RuleMisplaced,
				Message: wire.NameString(rr.Owner) + ": this record does not begin with v=map1, so it is public and not part of the map",
				Remedy:  `begin it with "v=map1; ", in straight quotes`,
			}
		}
		if name, ok := advice.Misplaced(rr.Owner, p.apex, rr.Data); ok {
			return p.misnamed(rr.Owner, name, pos)
		}
	}
	if !below(rr.Owner) {
		return nil
	}
	at := place{record: pos, text: p.text.Stretches()}
	for _, key := range [...]string{string(rr.Owner) + string(rr.Data), string(rr.Owner)} {
		if _, ok := p.at[key]; !ok {
			p.at[key] = at
		}
	}
	return nil
}

// Knows reports whether any position is stored for an owner (wire form, lower case).
func (p *Places) Knows(owner []byte) bool {
	if p == nil {
		return false
	}
	_, ok := p.at[string(owner)]
	return ok
}

// below reports whether a name contains the label of a steering subtree.
func below(name []byte) bool {
	for i := 0; i < len(name) && name[i] != 0; i += 1 + int(name[i]) {
		if label := name[i : i+1+int(name[i])]; steer.Hidden(label) || string(label) == steertxt.MapLabel {
			return true
		}
	}
	return false
}

// Finding converts a problem to a finding with a file position.
func (p *Places) Finding(pr *steer.Problem) zonefile.Finding {
	f := zonefile.Finding{
		Rule: pr.Rule, Severity: zonefile.Error, Remedy: pr.Remedy,
		Message: steer.ShownName(pr.Owner) + ": " + pr.Text,
		Pos:     zonefile.Pos{Line: 1, Column: 1},
	}
	if pr.Warning {
		f.Severity = zonefile.Warning
	}
	if p == nil {
		return f
	}
	f.Pos.File = p.file
	if at, ok := p.at[string(pr.Owner)+string(pr.Data)]; ok && pr.Data != nil {
		f.Pos = at.octet(pr.At)
	} else if at, ok := p.at[string(pr.Owner)]; ok {
		f.Pos = at.record
	}
	return f
}

// octet returns the file position of byte n of the record's text.
func (at *place) octet(n int) zonefile.Pos {
	pos := at.record
	for _, s := range at.text {
		if s.At > n {
			break
		}
		pos = s.Pos
		pos.Column += n - s.At
	}
	return pos
}

// misnamed returns the warning for a steering record whose name below the apex should be name.
func (p *Places) misnamed(owner []byte, name string, pos zonefile.Pos) zonefile.Finding {
	f := zonefile.Finding{
		Pos: pos, Severity: zonefile.Warning, Rule: steer.RuleMisplaced,
		Message: wire.NameString(owner) + ": this steering record is misnamed and has no effect", Remedy: "rename it to " + name,
	}
	origin := p.text.Origin()
	if bytes.Equal(origin, p.apex) {
		return f
	}
	f.Remedy += "." + strings.TrimPrefix(wire.NameString(p.apex), ".")
	rightBelowApex := wire.HasSuffix(origin, p.apex) && wire.HasSuffix(owner, origin) &&
		below(slices.Concat(owner[:len(owner)-len(origin)], p.apex))
	if rightBelowApex {
		f.Message += ", " + zonefile.BecauseOfOrigin(origin)
		f.Remedy = zonefile.OriginRemedy(p.apex) + ", or " + f.Remedy
	}
	return f
}
