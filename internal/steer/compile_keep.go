package steer

import (
	"bytes"
	"slices"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// KeepRules is like Revise for changes on which no rule depends: the serial, signatures, drains, and which addresses an alias
// has in service. It compiles nothing, and so needs no compiler state. It returns nil for any other change, or if p is nil.
func (p *Program) KeepRules(z *zone.Zone, c *zone.Changeset) *Program {
	if p == nil || p.rules.Len() == 0 || len(p.vacancies) > 0 || z.Hash(nil) != p.zone.Hash(nil) {
		return nil
	}
	if isOutdated := p.compiler != nil && p.compiler.generation != p.generation; isOutdated {
		return nil
	}
	if dnssec.Presigned(z) { // Compile returns no program, because the signatures cover only whole sets
		return nil
	}
	del, delOK := p.sortChanges(c.Del)
	add, addOK := p.sortChanges(c.Add)
	if !delOK || !addOK || !slices.Equal(del.notes, add.notes) {
		return nil
	}
	n := new(*p)
	n.zone = z
	if len(del.drains)+len(add.drains) > 0 {
		n = n.WithCommands(z, append(p.commandsWithout(del.drains), add.drains...))
	}
	n.generation++
	if n.compiler != nil {
		n.compiler.generation++
	}
	n.revision = &Revision{}
	n.Signatures = readSignatures(n, slices.Concat(c.Del, c.Add))
	return n
}

// HasRule reports whether r, which may be from another version, is one of the program's numbered rules.
func (p *Program) HasRule(r *Rule) bool { return r.Number < p.rules.Len() && p.Rule(r.Number) == r }

// sortedChanges holds the records of one side of a change that KeepRules must look at again.
type sortedChanges struct {
	drains []wire.RR
	// notes has the owner and text of each note of an alias, without the addresses in service. It is sorted.
	notes []string
}

// sortChanges sorts records by their kind. ok is false if a rule may depend on one.
func (p *Program) sortChanges(list []wire.RR) (s sortedChanges, ok bool) {
	for _, rr := range list {
		rel := p.zone.Relative(rr.Owner)
		head, top := splitTop(rel)
		isState := top == StateLabel && rr.Type == wire.TypeTXT
		switch {
		case rr.Type == wire.TypeSOA, p.ignoresAddress(rel, &rr):
		case top == dnssec.Label, rr.Type == wire.TypeRRSIG, rr.Type == wire.TypeNSEC: // see readSignatures
		case isState && isAliasRecord(head, rr.Data):
			f, isFound := steertxt.ParseFound(rr.Data)
			if !isFound || !p.choosesAmongNotes(rel[:len(rel)-len(steertxt.NoteLabels)]) {
				return s, false
			}
			f.InService = nil
			s.notes = append(s.notes, string(rel)+f.String())
		case isState && isDrain(p.zone.Apex(), rr.Data):
			s.drains = append(s.drains, rr)
		default:
			return s, false
		}
	}
	slices.Sort(s.notes)
	return s, true
}

// choosesAmongNotes reports whether a name has a rule that ignores its plain addresses.
func (p *Program) choosesAmongNotes(owner []byte) bool {
	for r := range p.RulesAt(owner) {
		if r.all != nil {
			return true
		}
	}
	return false
}

// ignoresAddress reports whether a record is an address that its name's rule takes from the notes, with the same TTL.
func (p *Program) ignoresAddress(owner []byte, rr *wire.RR) bool {
	f, isAddress := FamilyOf(rr.Type)
	for r := range p.RulesAt(owner) {
		if isAddress && r.all != nil {
			return r.all[f].Records != nil && r.all[f].TTL == rr.TTL
		}
	}
	return false
}

func isDrain(apex, data []byte) bool {
	text, _ := wire.JoinText(data)
	s, problems := steertxt.ParseState(text, steertxt.Origin{Apex: apex, Lenient: true})
	return problems == nil && s.Drain && s.Active == ""
}

// commandsWithout returns the program's commands as records, except the given ones.
func (p *Program) commandsWithout(gone []wire.RR) []wire.RR {
	return slices.DeleteFunc(p.CommandRecords(), func(rr wire.RR) bool {
		return slices.ContainsFunc(gone, func(g wire.RR) bool { return bytes.Equal(g.Owner, rr.Owner) && bytes.Equal(g.Data, rr.Data) })
	})
}
