package zonedir

import (
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/dns/wire"
)

// The files of a scan are judged together, because one commit can change several zones that depend on each other. A refused
// zone keeps its previous version, so the others are judged again beside that version, until a round refuses nothing.
//
// Invariant: the versions that are accepted have passed one round together, beside the served versions of all other zones.

// contender is a file that has parsed.
type contender struct {
	*reading
	asRead Result
	// refusedIn is the round that has refused the file, counted from 1, or 0.
	refusedIn int
}

// judge refuses the versions that must not be served.
func (t *reconciler) judge(readings []reading) {
	var all []*contender
	for i := range readings {
		if r := &readings[i]; r.Zone != nil && !r.absent {
			r.Findings = slices.Clip(r.Findings) // each round appends its own
			all = append(all, &contender{reading: r, asRead: r.Result})
		}
	}
	round := t.judgeUntilStable(all, readings, 1)
	verdicts := reopenVictims(all)
	if len(verdicts) > 0 {
		t.judgeUntilStable(all, readings, round+1)
	}
	for c, first := range verdicts {
		if c.Zone == nil { // the first verdict is about the files as they are, so it names what a person can correct
			c.Result = first
		}
	}
}

// judgeUntilStable runs rounds from the given one on, and returns the last.
func (t *reconciler) judgeUntilStable(all []*contender, readings []reading, round int) int {
	for ; ; round++ {
		open := slices.DeleteFunc(slices.Clone(all), func(c *contender) bool { return c.refusedIn > 0 })
		if len(open) == 0 || !t.judgeOnce(open, readings, round) {
			return round
		}
	}
}

// judgeOnce reports whether it has refused a file.
func (t *reconciler) judgeOnce(open []*contender, readings []reading, round int) (refused bool) {
	for _, c := range open {
		c.Result = c.asRead
	}
	held := t.listHeld(readings)
	if t.Accept != nil {
		t.Accept(lists.Map(open, func(c *contender) *Result { return &c.Result }), held)
	}
	isHeld := func(apex wire.Domain) bool {
		_, found := slices.BinarySearch(held, apex)
		return found
	}
	for _, c := range open {
		t.guard(t.file(c.Name), c.reading)
		if c.Zone == nil {
			c.refusedIn = round
			c.knockOn = round > 1 || slices.ContainsFunc(c.Needs, isHeld)
			refused = true
		}
	}
	return refused && t.Accept != nil // only Accept compares a file with others
}

// guard applies the shrink limit and the Risk to a version.
func (t *reconciler) guard(f *file, r *reading) {
	if r.Zone != nil && f.loaded && r.Apex == f.apex && f.reported != (readResult{sum: r.sum, what: good}) {
		t.compare(f, r)
	} else if r.Zone != nil && !f.loaded && len(r.Stats.Included) > 0 { // a new primary may serve the zone already
		r.Replaces = 0 // only the includes are judged
		t.compare(f, r)
	}
	t.refuseRisk(f, r)
}

// reopenVictims takes back each refusal that was made beside a needed version which has been refused itself. Otherwise
// a faulty zone would block the edits of all zones that use it. It returns the refusals.
func reopenVictims(all []*contender) map[*contender]Result {
	verdicts := map[*contender]Result{}
	refusedIn := map[wire.Domain]int{}
	for _, c := range all {
		if c.refusedIn > 0 {
			refusedIn[c.Apex] = c.refusedIn
		}
	}
	for _, c := range all {
		wasJudgedBeside := func(apex wire.Domain) bool { return refusedIn[apex] >= c.refusedIn }
		if c.refusedIn > 0 && slices.ContainsFunc(c.Needs, wasJudgedBeside) {
			c.refusedIn = 0
			verdicts[c] = c.Result
		}
	}
	return verdicts
}

// listHeld returns the zones whose files are refused, in this scan or an earlier one, sorted. A zone whose file is
// missing does not count, because it is to be removed.
func (t *reconciler) listHeld(readings []reading) []wire.Domain {
	held := map[wire.Domain]bool{}
	if t.Counts().Broken > 0 {
		for name, f := range t.files {
			if f.reported.what.isRefusal() && f.apex != "" && !t.done[name] {
				held[f.apex] = true
			}
		}
	}
	for i := range readings {
		r := &readings[i]
		if r.Zone != nil || r.absent {
			continue
		}
		if f := t.files[r.Name]; f != nil && f.loaded {
			held[f.apex] = true
		} else if owner, owned := t.owners[r.Apex]; r.Apex != "" && (!owned || owner == r.Name) {
			held[r.Apex] = true
		}
	}
	return slices.Sorted(maps.Keys(held))
}
