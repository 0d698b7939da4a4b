// Package risk owns the judgement of changes that look like mistakes, and the warnings about them.
//
// A change is compared with the version that it replaces, so an old flaw blocks nothing. Nothing is stored:
// a file's verdict depends only on the files, the configuration and the zone's last version.
package risk

import (
	"cmp"
	"fmt"
	"slices"

	"geodns/internal/base/plain"
	"geodns/internal/change"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/world"
)

// Flaw is an error of geodns check, or a failure of geodns test.
type Flaw struct {
	// Command is "check" or "test". ID is the same in each version that has the flaw.
	Command, ID, Text string
}

// Scope is the part of a zone that a change can affect.
type Scope struct {
	// Names has the changed names and those that point to them, in lower-case wire form.
	Names []string
	// AllAnswers is true if the answers for other names must be tested too.
	AllAnswers bool
}

// Inspector finds flaws. inspect.Inspector implements it.
type Inspector interface {
	// Flaws is given the name of the zone's file, if it is being read.
	Flaws(c publish.Candidate, file string, s Scope) []Flaw
}

// Judge reviews changes. It is safe for concurrent use.
type Judge struct {
	*change.Parts
	inspector Inspector
	tallies   change.Notes[*tally] // of the zones that updates have changed
	warnings  warnings
}

// New returns a Judge.
func New(parts *change.Parts, i Inspector) *Judge { return &Judge{Parts: parts, inspector: i} }

// harm is what is wrong with a change.
type harm struct {
	// id tells a repetition from another mistake. text and summary follow "this change".
	id, text, summary string
	// good is the serial from before the harm.
	good uint32
	// local is true if the cause is this server's configuration, and rollback if reloading the zone would undo the change.
	local, rollback bool
	// lasts reports whether a zone still has the harm. It gets nil for a removed zone.
	lasts func(*world.Served) bool
	// needs is the number of records at which a loss counts as repaired, or 0 for another harm.
	needs int
	// earlier is the part of a loss that is already served, or nil.
	earlier *harm
}

// Review implements publish.Judge.
func (j *Judge) Review(p *publish.Proposal) (served func(), err error) {
	if p.Refusal != nil {
		if len(p.By) == 1 { // a batch is split and tried again
			j.warnRefused(p, &harm{}, p.Refusal)
		}
		return nil, p.Refusal
	}
	names := changedNames(p)
	t := j.tallyFor(p, names)
	size := t.sizeAfter(p, names)
	h := j.loss(p, t, size)
	if h == nil {
		h = j.newFlaws(p, t.scope(p, names))
	}
	if h != nil && j.Settings.Config().RefuseRisky {
		return nil, j.refuse(p, h)
	}
	return func() {
		if p.Kind == publish.KindUpdate {
			t.advance(p, names, size)
		} else if len(names) > 0 {
			j.endAdopted(p.After.Zone.Apex())
		}
		if h != nil {
			h.rollback = p.Kind == publish.KindRollback
			j.warn(p.After.Zone.Apex(), author(p), h, j.undo(p, h))
		}
	}, nil
}

// loss applies shrink-limit to a change that leaves size records.
func (j *Judge) loss(p *publish.Proposal, t *tally, size int) *harm {
	before, current := p.Before.Zone.Serial(), int(t.size.Load())
	top, limit := t.highest(before), j.Settings.Config().ShrinkLimit
	had := t.oldestSize() // so temporary records may go again
	if had < zonedir.ShrinkFrom {
		had = top.size // the zone has just been filled
	}
	if size < had {
		had = max(had, current) // more than temporary records go
	}
	if size >= current || !zonedir.Shrinks(had, size, limit) {
		return nil
	}
	text := fmt.Sprintf("removes %d of %d records", top.size-size, top.size)
	var earlier *harm
	if top.serial != before {
		text += ", together with other updates in the last ten minutes"
		earlier = &harm{
			id: fmt.Sprint(top.serial), text: fmt.Sprintf("removed at least %d of %d records", top.size-current, top.size),
			needs: top.size, lasts: j.smallerThan(top.size),
		}
	}
	needs := had - had*limit/100
	return &harm{
		id: fmt.Sprint(top.serial), text: text, summary: "exceeds shrink-limit", good: top.serial, earlier: earlier,
		needs: needs, lasts: j.smallerThan(needs),
	}
}

func (j *Judge) smallerThan(records int) func(*world.Served) bool {
	return func(s *world.Served) bool { return s != nil && s.Zone != nil && j.sizeOf(s.Zone) < records }
}

// newFlaws reports the flaws that the previous version does not have.
func (j *Judge) newFlaws(p *publish.Proposal, scope Scope) *harm {
	file, key := "", func(f Flaw) string { return f.ID }
	if p.Kind == publish.KindFile {
		// A file often comes with new expectations, which the previous version fails in another way.
		file, key = p.By[0], func(f Flaw) string { return f.Text }
	}
	found := j.inspector.Flaws(p.After, file, scope)
	if len(found) == 0 {
		return nil
	}
	old, added := map[string]bool{}, map[string]bool{}
	for _, f := range j.inspector.Flaws(p.Before, file, scope) {
		old[key(f)] = true
	}
	if found = slices.DeleteFunc(found, func(f Flaw) bool { return old[key(f)] }); len(found) == 0 {
		return nil
	}
	for _, f := range found {
		added[f.ID] = true
	}
	h := &harm{id: found[0].ID, summary: "fails geodns " + found[0].Command, good: p.Before.Zone.Serial()}
	if h.text = h.summary + ": " + plain.Clip(found[0].Text, maxQuoted, "..."); len(found) > 1 {
		h.text += fmt.Sprintf(" (and %d more)", len(found)-1)
	}
	h.lasts = func(s *world.Served) bool {
		return s != nil && s.Zone != nil &&
			slices.ContainsFunc(j.inspector.Flaws(j.Publisher.Candidate(s.Zone), "", scope), func(f Flaw) bool { return added[f.ID] })
	}
	return h
}

// maxQuoted leaves a warning small enough to be sent to the other members.
const maxQuoted = 240

func (j *Judge) refuse(p *publish.Proposal, h *harm) error {
	e := &publish.RiskError{Harm: h.text, Summary: h.summary}
	switch p.Kind {
	case publish.KindFile:
		e.Remedy = publish.FileRemedy(p.After.Zone.Apex())
	case publish.KindRollback:
		e.Remedy = "if that is intended, add --force"
	default:
		e.Remedy = `stop or correct the program that sent it; if it is intended, set "risky-changes: warn" in the configuration, ` +
			`reload or push it, and send the update again`
		if len(p.By) == 1 { // a batch is split and tried again
			j.warnRefused(p, h, e)
		}
	}
	return e
}

func author(p *publish.Proposal) string {
	by := plain.List(slices.Compact(slices.Sorted(slices.Values(p.By))), 3)
	switch p.Kind {
	case publish.KindFile:
		return "an edit of " + by
	case publish.KindRollback:
		return "a rollback by " + cmp.Or(by, "an unknown user")
	}
	return "an update with the key " + by
}

// undo says how to get the last good version back.
func (j *Judge) undo(p *publish.Proposal, h *harm) string {
	z := p.After.Zone
	rules := j.Settings.ZoneSettings(z.Apex())
	text := fmt.Sprintf("run geodns zone rollback %s %d", wire.NameString(z.Apex()), h.good)
	if rules.Member {
		text += " on the primary"
	}
	text += ", which also undoes all later changes"
	switch {
	case p.Kind != publish.KindFile:
		return text
	case rules.Strict && !rules.Updates, dnssec.Presigned(z), j.Settings.Start.Store == "":
		return j.revert("revert the file") + ", with a newer serial"
	}
	return j.revert("revert the file") + ", or " + text
}

// revert says how to undo an edit. In a checkout, a local edit would stop geodns pull.
func (j *Judge) revert(withoutGit string) string {
	if j.Dir.InCheckout() {
		return "revert the commit and push"
	}
	return withoutGit
}
