package changeguard

import (
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/dns/wire"
	"geodns/internal/steer/snapshot"
)

// This file turns the losses of a comparison into holds and warnings.

// maxVictims is how many names a message lists.
const maxVictims = 3

// ReviewOutcome implements publish.Judge.
func (j *Judge) ReviewOutcome(o *publish.Outcome) map[wire.Domain]publish.Verdict {
	verdicts := map[wire.Domain]publish.Verdict{}
	for apex, losses := range j.compare(o) {
		policy := j.policyOf(o.Gates[apex])
		if refused := lists.Filter(losses, func(l loss) bool { return policy.Refuses(l.refusedFrom) }); refused != nil {
			verdicts[apex] = publish.Verdict{Risk: j.holdForLosses(o, apex, refused)}
			continue
		}
		h := j.lostNamesHarm(losses)
		verdicts[apex] = publish.Verdict{Served: func() {
			j.warn(apex, "an edit of its file", h, j.Settings.Workflows().Zones.Revert("revert the file"))
		}}
	}
	return verdicts
}

// compare returns the losses that each zone's change is blamed for.
func (j *Judge) compare(o *publish.Outcome) map[wire.Domain][]loss {
	blamed := map[wire.Domain][]loss{}
	if o.Before.Len() == 0 {
		return blamed // a first start has nothing to lose
	}
	j.neighbours.mu.Lock()
	defer j.neighbours.mu.Unlock()
	if o.After.Len() > 1 {
		j.neighbours.catchUp(o.After)
	}
	before := newWorld(o.Before, j.Settings)
	before.hasKeys = j.HasKeys
	for _, l := range findLosses(o, before, &j.neighbours.pointers) {
		for _, apex := range l.blamed {
			blamed[apex] = append(blamed[apex], l)
		}
	}
	return blamed
}

// findRollbackLosses returns what clients would lose by a rollback.
func (j *Judge) findRollbackLosses(p *publish.Proposal) []loss {
	if p.Kind != publish.KindRollback {
		return nil
	}
	apex, before := p.After.Zone.Domain(), p.Before.Others()
	after := before.With(snapshot.Change{Put: []*snapshot.Served{serveCandidate(p.After)}})
	return j.compare(&publish.Outcome{
		Before: before, After: after, Changed: []wire.Domain{apex}, Additions: j.Publisher.Storage.ReadAdditions,
	})[apex]
}

// lostNamesHarm describes losses that may be served.
func (j *Judge) lostNamesHarm(losses []loss) *harm {
	first := losses[0]
	h := &harm{id: first.victim, text: describeLosses(losses, "leaves"), summary: first.summary(), acrossZones: true}
	if first.kind == lostTarget { // only then has a name no address at all
		h.broken = wire.NameString([]byte(first.victim))
	}
	h.lasts = func(s *snapshot.Served) bool {
		now := newWorld(j.Snapshot.Load().Zones, j.Settings)
		return s != nil && slices.ContainsFunc(losses, func(l loss) bool { return l.lastsIn(now) })
	}
	return h
}

// holdForLosses returns the refusal of a zone's file. The author's own mistakes come first, because waiting does not end them.
func (j *Judge) holdForLosses(o *publish.Outcome, apex wire.Domain, losses []loss) *publish.RiskError {
	own := lists.Filter(losses, func(l loss) bool { return l.awaited == "" })
	if own == nil {
		return j.holdForOtherZone(o, apex, losses)
	}
	first := &own[0]
	e := &publish.RiskError{Summary: first.summary(), Faulty: true, Awaits: listInvolved(losses, apex), Record: first.findRecord(o.After)}
	e.AddEffect(describeLosses(own, "would leave"))
	// Whoever accepts the mistake must know that the removal is then urgent.
	if ofRemoval := lists.Filter(losses, func(l loss) bool { return slices.Contains(o.Missing, l.awaited) }); ofRemoval != nil {
		waiting := j.holdForOtherZone(o, apex, ofRemoval)
		e.AddEffect(waiting.Harm)
		e.Wait = waiting.Wait
	}
	e.Remedy = e.AdviseOnAwaited() + first.advise(j.Settings.Workflows().Zones) + ", or accept the change with " + publish.ConfirmCommand(apex.String())
	return e
}

// holdForOtherZone returns the refusal of a file that needs a held change of another zone.
func (j *Judge) holdForOtherZone(o *publish.Outcome, apex wire.Domain, losses []loss) *publish.RiskError {
	e := &publish.RiskError{Awaits: listInvolved(losses, apex)}
	awaited := losses[0].awaited
	e.Summary = "needs a zone that is held"
	e.Wait = &publish.Wait{Zone: awaited, IsForRemoval: slices.Contains(o.Missing, awaited), Refusal: e}
	if e.Wait.IsForRemoval {
		e.AddEffect(describeLosses(losses, "would leave") + ", while the removal of " + awaited.String() + " is held")
		e.Remedy = j.adviseOnRemoval(o, awaited) + " apply both changes with " + publish.ConfirmCommand(awaited.String())
		return e
	}
	e.AddEffect(describeLosses(losses, "would leave") + ", while " + awaited.String() + " is held")
	e.Remedy = "correct " + awaited.String() + " first, or accept this change alone with " + publish.ConfirmCommand(apex.String())
	return e
}

// adviseOnRemoval returns what precedes the confirmation of a removal. A server can confirm only a deletion that it has seen.
func (j *Judge) adviseOnRemoval(o *publish.Outcome, apex wire.Domain) string {
	restore := "restore the file of " + apex.String()
	switch {
	case !slices.Contains(o.Fileless, apex):
		return restore + ", or"
	case j.Settings.Workflows().Zones == problem.Pulled:
		return restore + ", or run geodns pull and then"
	}
	return problem.InPlace.Apply(restore) + "; to remove the zone, then delete the file again, and"
}

// listInvolved returns the zones, other than one, of which another version may prevent some losses.
func listInvolved(losses []loss, except wire.Domain) []wire.Domain {
	involved := map[wire.Domain]bool{}
	for i := range losses {
		maps.Copy(involved, setOf(losses[i].involved))
	}
	delete(involved, except)
	return slices.Sorted(maps.Keys(involved))
}

// describeLosses returns what follows "this change". leaves is that verb in the right mood.
func describeLosses(losses []loss, leaves string) string {
	first := &losses[0]
	victims, others := nameSet{}, map[wire.Domain]bool{}
	var names []string
	for i := range losses {
		if l := &losses[i]; !victims[l.victim] {
			victims[l.victim], others[l.other] = true, true
			names = append(names, wire.NameString([]byte(l.victim)))
		}
	}
	if first.kind == handedOver {
		return "hands names to " + first.other.String()
	}
	state := map[lossKind]string{
		lostTarget:      "without the target " + first.other.String(),
		lostToOutsiders: "without an answer for outsiders, because " + first.other.String() + " is only in a private zone",
		lostIPv4:        "without an IPv4 address from " + first.other.String(),
		hiddenName:      "without the records that " + first.other.String() + " has and the subzone lacks",
		lameDelegation:  "without an answer, because " + first.other.String() + " is delegated to this server, but has no file",
		foreignDS:       "bogus, because " + first.other.String() + " has a DS record for a key that is not here",
		undelegated:     "undelegated below the signed zone " + first.other.String() + ", and so bogus",
	}[first.kind]
	if len(names) == 1 {
		return leaves + " " + names[0] + " " + state
	}
	if len(others) > 1 {
		state = "broken, the first " + state
	}
	return leaves + " " + countNames(names) + " " + state
}

// summary is as in publish.RiskError.
func (l *loss) summary() string {
	if l.kind == undelegated || l.kind == foreignDS {
		return "makes a zone bogus"
	}
	return "empties a name"
}

// advise says how the author prevents a loss.
func (l *loss) advise(w problem.Workflow) string {
	switch l.kind {
	case hiddenName:
		return w.Apply("put those records into the subzone, or delete them from " + l.other.String())
	case lameDelegation:
		return w.Apply("add the file of " + l.other.String() + " with those records")
	case lostToOutsiders:
		return w.Apply("delete each public record that points to it")
	case foreignDS:
		return w.Apply("import that key with geodns dnssec import, or delete that DS record from " + l.other.String())
	case undelegated:
		return w.Apply("add NS records for " + wire.NameString([]byte(l.victim)) + " to " + l.other.String())
	}
	return w.Apply("add the target or change each record that points to it")
}

// findRecord returns the record that the author must look at, or nil.
func (l *loss) findRecord(zones *snapshot.Table) *publish.Record {
	p := &l.record
	z := versionIn(zones, p.apex)
	if z == nil {
		return nil
	}
	rr, _ := p.findIn(z)
	s := z.Set(p.owner, p.rrType)
	if rr.Owner == nil && s.Records != nil {
		rr = s.AppendTo(nil, p.owner)[0]
	}
	return &publish.Record{Zone: p.apex, RR: rr}
}
