// Package changeguard submits the changes of a running server to riskychange.Decide, and owns the warnings about them.
//
// A change is compared with the version that it replaces, so an old flaw blocks nothing. Nothing is stored:
// a file's decision depends only on the files, the configuration, the zone's last version and the active choices.
package changeguard

import (
	"cmp"
	"fmt"
	"slices"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/base/riskychange"
	"geodns/internal/change/publish"
	"geodns/internal/control"
	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/service"
	"geodns/internal/steer/moves"
	"geodns/internal/steer/snapshot"
)

// Inspector finds flaws. prepublish.Inspector implements it.
type Inspector interface {
	// Flaws is given the name of the zone's file, if it is being read.
	Flaws(c publish.Candidate, file string, s Scope) []riskychange.Flaw
	// NameServers returns riskychange.Version.NameServers.
	NameServers(c publish.Candidate) []string
}

// Judge reviews changes. It is safe for concurrent use.
type Judge struct {
	*service.Parts
	// HasKeys is the method of keymgr.KeyKeeper. It is nil in geodns diff, which has no keys.
	HasKeys     func(apex wire.Domain) bool
	inspector   Inspector
	tallies     service.Notes[*tally] // of the zones that updates have changed
	neighbours  neighbours
	warnings    warnings
	unannounced service.Notes[bool] // see AnnounceClosed
}

// New returns a Judge.
func New(parts *service.Parts, i Inspector) *Judge { return &Judge{Parts: parts, inspector: i} }

// harm is what is wrong with a change.
type harm struct {
	// id tells a repetition from another mistake. text and summary follow "this change".
	id, text, summary string
	// broken is the first Flaw.Broken, or "".
	broken string
	// good is the serial from before the harm.
	good uint32
	// local is true if the cause is this server's configuration, and rollback if reloading the zone would undo the change.
	local, rollback bool
	// lasts reports whether a zone still has the harm. It gets nil for a removed zone.
	lasts func(*snapshot.Served) bool
	// moot, if set, reports whether something other than the zones has ended the harm. Its result is not cached.
	moot func() bool
	// acrossZones is true if a change to another zone may repair the harm.
	acrossZones bool
	// needs is the number of records at which a loss counts as repaired, or 0 for another harm.
	needs int
	// earlier is the part of a loss that is already served, or nil.
	earlier *harm
	// record is as in publish.RiskError.
	record *publish.Record
	// moves is set if the harm is that failovers are emptied or moved.
	moves []moves.Move
}

// Review implements publish.Judge.
func (j *Judge) Review(p *publish.Proposal) (served func(), err error) {
	if p.Refusal != nil {
		if len(p.By) == 1 { // a batch is split and tried again
			j.warnRefused(p, &harm{}, p.Refusal)
		}
		return nil, p.Refusal
	}
	// Only the names that the change can affect are inspected, so that an update need not read the whole zone.
	names := changedNames(p)
	r := reachOf(p.Before.Zone, p.After.Zone, names)
	t := j.tallyFor(p, r)
	size := t.sizeAfter(p, names)
	scope := t.scope(p, r)
	scope.Neighbours = j.neighbours.affected(p.After.Others(), p.After.Zone, scope, r, limitPointers(p, names))
	j.spareNeighbours(p, scope.Neighbours)
	scope.Empties = empties(p, scope)

	c := j.inspect(p, scope)
	if size < int(t.size.Load()) { // a zone that stays too small has been judged already
		c.Before.Sizes = records(t.baseline(size))
		c.After.Sizes = records(size)
	}
	policy := j.policyFor(p)
	decision := riskychange.Decide(c, policy)
	if p.Kind != publish.KindUpdate && len(decision.Losses) > 0 { // only then is it worth comparing the records
		c.After.Sizes = records(size + j.Publisher.CompareFiles(p.Before.Zone, p.After.Zone, p.After.Others).Moved)
		decision = riskychange.Decide(c, policy)
	}
	var harms []*harm
	switch closing := j.rollbackHarm(p); {
	case closing != nil:
		harms = append(harms, closing)
		decision.Refused = decision.Refused || policy.Refuses(riskychange.Strict)
	case len(decision.Losses) > 0:
		harms = append(harms, j.lossHarm(p, t, decision.Losses[0]))
	}
	if len(decision.Flaws) > 0 && (harms == nil || p.Kind != publish.KindUpdate) { // a confirmation would accept both
		harms = append(harms, j.flawHarm(p, scope, decision.Flaws))
	}
	if losses := j.findRollbackLosses(p); losses != nil {
		h := j.lostNamesHarm(losses)
		h.good = p.Before.Zone.Serial()
		harms = append(harms, h)
		decision.Refused = decision.Refused || policy.Refuses(riskychange.Strict)
	}
	moved := j.findMoves(p, scope)
	if len(moved) > 0 {
		harms = append(harms, j.moveHarm(moved, p.Before.Zone.Serial()))
	}
	if decision.Refused || refusesMove(policy, moved) {
		return nil, j.refuse(p, harms, len(findFaults(policy, decision.Flaws)) > 0)
	}
	return func() {
		if p.Kind == publish.KindUpdate {
			t.advance(p, names, size)
		} else if len(names) > 0 { // an edit or a rollback counts as the repair; see Adopt
			j.endAdopted(p.After.Zone.Domain())
		}
		for _, h := range harms {
			h.rollback = p.Kind == publish.KindRollback
			j.warnWith(p.After.Zone.Domain(), author(p), h, j.undo(p, h))
		}
	}, nil
}

// records returns the size of a served zone. zonedir also judges the size of a file, which updates don't change.
func records(count int) []riskychange.Size {
	return []riskychange.Size{{Unit: "records", Count: count, RefusedFrom: riskychange.Strict}}
}

// lossHarm describes a loss, together with that of the other updates in the window.
func (j *Judge) lossHarm(p *publish.Proposal, t *tally, loss riskychange.Loss) *harm {
	before := p.Before.Zone.Serial()
	current := int(t.size.Load())
	top := t.highest(before)
	text := fmt.Sprintf("removes %d of %d records", top.size-loss.Count, top.size)
	var earlier *harm
	if top.serial != before { // the zone has shrunk already
		text += ", together with other updates in the last ten minutes"
		earlier = &harm{
			id: fmt.Sprint(top.serial), text: fmt.Sprintf("removed at least %d of %d records", top.size-current, top.size),
			needs: top.size, lasts: j.smallerThan(top.size),
		}
	}
	needs := loss.Had - loss.Had*j.Settings.Config().ShrinkLimit/100
	return &harm{
		id: fmt.Sprint(top.serial), text: text, summary: "exceeds shrink-limit", good: top.serial, earlier: earlier,
		needs: needs, lasts: j.smallerThan(needs),
	}
}

func (j *Judge) smallerThan(records int) func(*snapshot.Served) bool {
	return func(s *snapshot.Served) bool { return s != nil && s.Zone != nil && j.sizeOf(s.Zone) < records }
}

// inspect returns a change with the flaws of both versions.
func (j *Judge) inspect(p *publish.Proposal, scope Scope) (c riskychange.Change) {
	file := fileOf(p)
	if p.Kind != publish.KindUpdate {
		scope.IsFromUpdate = j.additionsBefore(p).has
	}
	c.NewExpectations = p.Kind == publish.KindFile // they often come with a file, and the old ones are not stored
	c.After.Flaws = j.inspector.Flaws(p.After, file, scope)
	if p.Kind == publish.KindUpdate { // it cannot be forced, and a mail server must be able to register its address
		c.After.Flaws = slices.DeleteFunc(c.After.Flaws, func(f riskychange.Flaw) bool { return f.NeedsEdit })
		for i := range c.After.Flaws {
			c.After.Flaws[i].Extent = 0
		}
	}
	if slices.ContainsFunc(c.After.Flaws, riskychange.Flaw.Exists) { // otherwise the old flaws decide nothing
		c.Before.Flaws = j.inspector.Flaws(p.Before, file, scope)
		c.Before.NameServers = j.inspector.NameServers(p.Before)
		c.Before.Flaws = j.dropUnservedFlaws(p, scope, c.Before.Flaws)
	}
	if p.Gate >= publish.UnknownTests { // the previous version may never have had to pass these lines
		c.Before.Flaws = slices.DeleteFunc(c.Before.Flaws, func(f riskychange.Flaw) bool { return f.Summary == riskychange.FailsTest && !f.AcrossZones })
	}
	return c
}

// dropUnservedFlaws removes the broken SPF records that a zone's old version has only beside the new versions of other zones.
// Otherwise a renamed target and a mistyped include in one commit would excuse each other.
func (j *Judge) dropUnservedFlaws(p *publish.Proposal, scope Scope, old []riskychange.Flaw) []riskychange.Flaw {
	hasVictims := func(f riskychange.Flaw) bool { return f.Victims != nil }
	if p.Served == nil || !slices.ContainsFunc(old, hasVictims) || !changesSPF(p.Before.Zone, p.After.Zone, changedNames(p)) {
		return old
	}
	// Another zone's record is judged with its own change.
	isInZone := func(name string) bool {
		return closestZone(p.After.Others(), []byte(name)).Domain() == p.After.Zone.Domain()
	}
	scope = Scope{Names: lists.Filter(slices.Concat(scope.Names, scope.Mail), isInZone), IsFromUpdate: scope.IsFromUpdate}
	served := p.Before
	served.Others = p.Served
	own := map[string]bool{}
	for _, f := range j.inspector.Flaws(p.Before, "", scope) {
		own[f.ID] = hasVictims(f)
	}
	isOwn := func(f riskychange.Flaw) bool { return own[f.ID] }
	return append(slices.DeleteFunc(old, isOwn), lists.Filter(j.inspector.Flaws(served, "", scope), hasVictims)...)
}

// fileOf returns the name of the file that a change comes from, or "".
func fileOf(p *publish.Proposal) string {
	if p.Kind == publish.KindFile {
		return p.By[0]
	}
	return ""
}

// flawHarm describes the flaws that a change adds.
func (j *Judge) flawHarm(p *publish.Proposal, scope Scope, flaws []riskychange.Flaw) *harm {
	first := flaws[0]
	h := &harm{id: first.ID, text: describeFlaws(flaws), summary: first.Summary, good: p.Before.Zone.Serial()}
	h.record = findCause(first, scope)
	added := map[string]int{} // the extents
	for _, f := range flaws {
		added[f.ID] = f.Extent
		h.broken = cmp.Or(h.broken, f.Broken)
		h.acrossZones = h.acrossZones || f.AcrossZones
	}
	h.lasts = func(s *snapshot.Served) bool {
		if s == nil || s.Zone == nil {
			return false
		}
		now := j.inspector.Flaws(j.Publisher.Candidate(s.Zone), "", scope)
		return slices.ContainsFunc(now, func(f riskychange.Flaw) bool {
			extent, isAdded := added[f.ID]
			return isAdded && f.Extent >= extent
		})
	}
	return h
}

// findCause returns the record that the author must look at, or nil. It prefers one that the change has touched.
func findCause(f riskychange.Flaw, scope Scope) *publish.Record {
	if f.Causes == nil {
		return nil
	}
	isTouched := func(r riskychange.Record) bool { return slices.Contains(scope.Names, r.Owner) }
	r := f.Causes[max(slices.IndexFunc(f.Causes, isTouched), 0)]
	return &publish.Record{Zone: wire.Domain(r.Zone), Owner: []byte(r.Owner), Type: wire.Type(r.Type), Data: []byte(r.Data)}
}

// describeFlaws returns what follows "this change".
func describeFlaws(flaws []riskychange.Flaw) string {
	text := flaws[0].Describe(maxQuoted)
	if len(flaws) > 1 {
		text += fmt.Sprintf(" (and %d more)", len(flaws)-1)
	}
	return text
}

// maxQuoted leaves a warning small enough to be sent to the other members.
const maxQuoted = 240

// refuse names all harms, because one confirmation accepts them all. faulty is as in publish.RiskError.
func (j *Judge) refuse(p *publish.Proposal, harms []*harm, faulty bool) error {
	h := harms[0]
	e := &publish.RiskError{Summary: h.summary, Faulty: faulty}
	for _, other := range harms {
		if other.needs > 0 {
			e.Harm = other.text // it comes first
		} else {
			e.AddEffect(other.text)
		}
		e.Record = cmp.Or(e.Record, other.record)
	}
	e.Needs = listNeededZones(harms[len(harms)-1].moves)
	if h.moves != nil {
		e.Active = h.moves[0].Active
	}
	switch p.Kind {
	case publish.KindFile:
		if h.summary == riskychange.FailsTest { // after a forced change, geodns test would keep failing
			e.Harm += "; if that is intended, change the expectations too"
		}
		e.Remedy = j.adviseOnFile(p.After.Zone.Domain())
		e.Awaits = listUsedZones(p.After.Others(), p.After.Zone)
	case publish.KindRollback:
		e.Remedy = "if that is intended, add --force"
	default:
		e.Remedy = `stop or correct the program that sent it; if it is intended, set "risky-changes: warn" in the configuration, ` +
			`apply it, and send the update again`
		if len(p.By) == 1 { // a batch is split and tried again
			j.warnRefused(p, h, e)
		}
	}
	return e
}

func author(p *publish.Proposal) string {
	by := humanize.List(slices.Compact(slices.Sorted(slices.Values(p.By))), 3)
	switch p.Kind {
	case publish.KindFile:
		return "an edit of " + by
	case publish.KindRollback:
		return "a rollback by " + cmp.Or(by, "an unknown user")
	}
	return "an update with the key " + by
}

// undo says how to get the last good version back.
func (j *Judge) undo(p *publish.Proposal, h *harm) problem.Problem {
	z := p.After.Zone
	rules := j.Settings.ZoneSettings(z.Domain())
	rollback := control.OnPrimary().CommandOn("zone rollback", wire.NameString(z.Apex()), fmt.Sprint(h.good))
	run := "run"
	if rules.Member {
		run = "on the primary, run"
	}
	revert := "to undo it, " + j.Settings.Workflows().Zones.Revert("revert the file")
	switch {
	case p.Kind != publish.KindFile:
		return problem.Problem{}.Advise("to undo it and all later changes, "+run, rollback)
	case rules.Strict && !rules.Updates, dnssec.Presigned(z), j.Settings.Start.Store == "": // a rollback is not possible
		return problem.Problem{Remedy: revert + ", with a newer serial"}
	}
	return problem.Problem{}.Advise(revert+"; or, to undo all later changes too, "+run, rollback)
}
