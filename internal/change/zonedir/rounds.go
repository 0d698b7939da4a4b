package zonedir

import (
	"maps"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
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

// judge refuses the versions that must not be served. away lists the files that are missing.
func (t *reconciler) judge(readings []reading, away []string) {
	var all []*contender
	for i := range readings {
		if r := &readings[i]; r.Zone != nil && !r.absent {
			r.Findings = slices.Clip(r.Findings) // each round appends its own
			all = append(all, &contender{reading: r, asRead: r.Result})
		}
	}
	round := t.judgeUntilStable(all, readings, away, 1)
	verdicts := reopenVictims(all)
	if len(verdicts) > 0 {
		t.judgeUntilStable(all, readings, away, round+1)
	}
	for c, first := range verdicts {
		if c.Zone == nil { // the first verdict is about the files as they are, so it names what a person can correct
			c.Result = first
		}
	}
}

// judgeUntilStable runs rounds from the given one on, and returns the last.
func (t *reconciler) judgeUntilStable(all []*contender, readings []reading, away []string, round int) int {
	for ; ; round++ {
		open := slices.DeleteFunc(slices.Clone(all), func(c *contender) bool { return c.refusedIn > 0 })
		if len(open) == 0 || !t.judgeOnce(open, readings, away, round) {
			return round
		}
	}
}

// judgeOnce reports whether it has refused a file.
func (t *reconciler) judgeOnce(open []*contender, readings []reading, away []string, round int) (refused bool) {
	for _, c := range open {
		c.Result = c.asRead
	}
	rest := t.describeRest(readings, away)
	if t.Accept != nil {
		t.Accept(lists.Map(open, func(c *contender) *Result { return &c.Result }), rest)
	}
	isHeld := func(apex wire.Domain) bool {
		_, found := slices.BinarySearch(rest.Held, apex)
		return found || slices.Contains(rest.Missing, apex)
	}
	t.addPositions(open, readings)
	for _, c := range open {
		c.onlyWaits = round > 1 // it has passed beside the other files as they are
		if c.onlyWaits && c.Risk != nil && c.Risk.Wait != nil {
			c.Risk = c.Risk.Wait.Refusal
		}
		t.guard(t.file(c.Name), c.reading)
		if c.Zone == nil {
			c.refusedIn = round
			c.knockOn = c.onlyWaits || slices.ContainsFunc(c.Needs, isHeld)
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

// describeRest returns the zones that get no new version, as far as the rounds have decided.
func (t *reconciler) describeRest(readings []reading, away []string) publish.Rest {
	rest := publish.Rest{Held: slices.Sorted(maps.Keys(t.findHeld(readings)))}
	for _, d := range t.planDepartures(away, readings) {
		if d.keepsZone() {
			rest.Missing = append(rest.Missing, d.apex)
		} else if d.apex != "" {
			rest.Removed = append(rest.Removed, d.apex)
		}
	}
	if t.Counts().Broken > 0 {
		for _, name := range t.Absent() {
			if _, isPlanned := slices.BinarySearch(away, name); !isPlanned && !t.done[name] {
				rest.Missing = append(rest.Missing, t.files[name].apex)
			}
		}
	}
	return rest
}

// findHeld returns the zones whose files are refused, in this scan or an earlier one. The value is false if a file
// only waits for another zone.
func (t *reconciler) findHeld(readings []reading) map[wire.Domain]bool {
	held := map[wire.Domain]bool{}
	if t.Counts().Broken > 0 {
		for name, f := range t.files {
			if f.reported.what.isRefusal() && f.apex != "" && !t.done[name] {
				held[f.apex] = !f.reported.partial
			}
		}
	}
	for i := range readings {
		r := &readings[i]
		if r.Zone != nil || r.absent {
			continue
		}
		hasOwnCause := !r.isWaiting()
		if f := t.files[r.Name]; f != nil && f.loaded {
			held[f.apex] = hasOwnCause
		} else if owner, owned := t.owners[r.Apex]; r.Apex != "" && (!owned || owner == r.Name) {
			held[r.Apex] = hasOwnCause
		}
	}
	return held
}
