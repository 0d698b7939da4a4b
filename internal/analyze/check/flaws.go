package check

import (
	"slices"

	"geodns/internal/base/riskychange"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

// harm is how a finding counts in a change. Every error counts, and so do the few warnings that have a harm.
type harm struct {
	refusedFrom riskychange.Level
	// These three are as in riskychange.Flaw.
	acrossZones, needsEdit, sparesNewZone bool
	// isWritten is true if the finding is an error because of how the record is written, whatever the severity of its rule.
	isWritten bool
	// causes is as in riskychange.Flaw.
	causes []riskychange.Record
	// owner is the name that has the flaw. It identifies the flaw when lines move.
	owner string
	// displaces is as in riskychange.Flaw.
	displaces []string
}

// mistyped is the harm of a typo that breaks some records of a zone. Refusing a new zone for it would break them all.
var mistyped = harm{refusedFrom: riskychange.Commits, needsEdit: true, sparesNewZone: true}

type findingKey struct {
	pos     zonefile.Pos
	message string
}

// harmAt is like at for a finding that makes a change risky.
func (c *checker) harmAt(rule string, rec recID, h harm, message, remedy string) {
	c.harmAtPos(rule, rec, c.z.pos(rec), h, message, remedy)
}

func (c *checker) harmAtPos(rule string, rec recID, pos zonefile.Pos, h harm, message, remedy string) {
	if c.isPointerFromUpdate(rec) {
		return
	}
	f := zonefile.Finding{Pos: pos, Severity: ruleOf(rule).Severity, Rule: rule, Message: message, Remedy: remedy}
	if h.isWritten || c.o.Policy.Refuses(h.refusedFrom) {
		f.Severity = zonefile.Error
	}
	before := len(c.found)
	if c.addBounded(f); len(c.found) == before {
		return
	}
	if owner := c.z.rec(rec).owner; owner != 0 {
		h.owner = text(c.z.owner(owner))
		h.causes = []riskychange.Record{c.cause(c.z.owner(owner), c.z.rec(rec).typ, c.z.data(rec))}
	}
	if c.harms == nil {
		c.harms = map[findingKey]harm{}
	}
	c.harms[findingKey{f.Pos, message}] = h
}

// isPointerFromUpdate reports whether a record is an NS, MX or SRV record that no file can correct.
func (c *checker) isPointerFromUpdate(rec recID) bool {
	switch c.z.rec(rec).typ {
	case wire.TypeNS, wire.TypeMX, wire.TypeSRV:
		return c.o.isFromUpdate(c.z.apex, c.z.rr(rec))
	}
	return false
}

func (o *Options) isFromUpdate(apex []byte, rr wire.RR) bool {
	return o.IsFromUpdate != nil && o.IsFromUpdate(wire.Domain(apex), &rr)
}

// cause returns a record of the zone for riskychange.Flaw.Causes.
func (c *checker) cause(owner []byte, t wire.Type, data []byte) riskychange.Record {
	return riskychange.Record{Zone: string(c.z.apex), Owner: string(owner), Type: uint16(t), Data: string(data)}
}

// flawOf returns a finding as a flaw whose Text is its ID. ok is false for a harmless finding.
func (c *checker) flawOf(f *zonefile.Finding) (flaw riskychange.Flaw, ok bool) {
	h, ok := c.harms[findingKey{f.Pos, f.Message}]
	if !ok && f.Severity != zonefile.Error {
		return flaw, false
	}
	if !ok {
		h = harm{refusedFrom: riskychange.Commits, owner: text(c.z.apex)}
	}
	id := h.owner + ": " + f.Message
	flaw = riskychange.Flaw{Summary: riskychange.FailsCheck, ID: id, Text: id, AcrossZones: h.acrossZones, RefusedFrom: h.refusedFrom}
	flaw.Displaces = h.displaces
	flaw.NeedsEdit = h.needsEdit
	flaw.SparesNewZone = h.sparesNewZone
	flaw.Causes = h.causes
	if f.Severity != zonefile.Error {
		flaw.Summary = riskychange.CheckWarning
	}
	return flaw, true
}

// flaws returns the findings that make a change risky.
func (c *checker) flaws() (list []riskychange.Flaw) {
	for i := range c.found {
		if flaw, ok := c.flawOf(&c.found[i]); ok {
			list = append(list, flaw)
		}
	}
	return list
}

// fileFlaws is like flaws for a zone that was read from a file.
func (c *checker) fileFlaws() (list []riskychange.Flaw) {
	slices.SortStableFunc(c.found, byPosition)
	for i := range c.found {
		f := &c.found[i]
		flaw, ok := c.flawOf(f)
		if !ok {
			continue
		}
		flaw.Text = f.String()
		if f.Severity == zonefile.Error {
			flaw.RefusedFrom = min(flaw.RefusedFrom, riskychange.Commits)
			// Beyond maxPerRule, new errors may be missing from the findings.
			if c.refused || c.counts[f.Rule] == maxPerRule {
				flaw.RefusedFrom = riskychange.Always
			}
		}
		list = append(list, flaw)
	}
	for _, flaw := range c.mailFlaws {
		flaw.Text = c.z.file + ": this change " + flaw.Summary + ": " + flaw.Text
		list = append(list, flaw)
	}
	return list
}
