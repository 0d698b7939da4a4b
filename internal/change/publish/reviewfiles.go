package publish

import (
	"cmp"
	"errors"
	"sync"

	"geodns/internal/base/lists"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/lineage"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/steer/moves"
	"geodns/internal/steer/snapshot"
)

// Gate says how strictly a file is judged. A file that geodns pull has brought must pass geodns check and geodns test whatever
// risky-changes says, and even if its zone is new. Nobody has seen the server's verdict before the push.
type Gate uint8

// Values of Gate. Those from SameTests on are for files that geodns pull has brought.
const (
	// Lenient is for a server without zones, and for a zone whose data is lost. A zone that seems new may then be one that
	// clients rely on, so it is judged only for what it takes from a parent.
	Lenient Gate = iota
	// Edited is for any other file that was changed on the server. A new zone is also judged for what it does to served subzones.
	Edited
	// SameTests means that the zone was accepted with the same expectations, so a line that failed before decides nothing.
	SameTests
	// UnknownTests means that this server has no note of them. An edit must then pass every line.
	UnknownTests
	// NewTests means that they have changed, so even an unchanged file must pass every line.
	NewTests
)

// IsPulled reports whether geodns pull has brought the file.
func (g Gate) IsPulled() bool { return g >= SameTests }

// Rest lists the zones that get no new version while the files of a scan are checked.
type Rest struct {
	// Held lists the zones whose files are not accepted.
	Held []wire.Domain
	// Missing lists the zones whose files are gone, but whose removal is held. Removed lists those that the scan removes.
	Missing, Removed []wire.Domain
	// Fileless lists those of Missing whose files this server has never read, because it has just become the primary.
	Fileless []wire.Domain
}

// Outcome has the zones that are served, and those that would be.
type Outcome struct {
	Before, After *snapshot.Table
	// Changed lists the zones that are added or get a new version. Gates has the gate of each.
	Changed []wire.Domain
	Gates   map[wire.Domain]Gate
	Rest
	// Additions returns the records of a served zone that come from updates.
	Additions func(*zone.Zone) []wire.RR
}

// Verdict has either a refusal, or a function to call once the change is served.
type Verdict struct {
	Risk   *RiskError
	Served func()
}

// reviewFiles submits each valid file that changes its zone to the Judge, and then all of them together.
func (p *Publisher) reviewFiles(drafts []*draft, contents map[wire.Domain]*zone.Zone, list []Checked, rest Rest) {
	others := sync.OnceValue(func() *snapshot.Table {
		c := snapshot.Change{Remove: rest.Removed}
		for i, d := range drafts {
			if program := cmp.Or(d.program, list[i].Steering); program != nil {
				c.Put = append(c.Put, snapshot.Steered(program))
			} else if d.zone != nil {
				c.Put = append(c.Put, snapshot.Serve(d.zone))
			}
		}
		return p.conditions.Snapshot().Zones.With(c)
	})
	replaced := lists.Map(drafts, p.replacedBy)
	formerZones := sync.OnceValue(func() *snapshot.Table { return p.buildFormerZones(drafts, replaced, others()) })
	former := sync.OnceValue(func() *moves.Version { return moves.NewVersion(formerZones(), p.conditions.RuleStates) })
	var added []wire.Domain
	isNew := lists.Map(drafts, p.addsZone)
	for i, d := range drafts {
		if isNew[i] {
			added = append(added, d.apex)
		}
	}
	before := sync.OnceValue(func() *snapshot.Table { return formerZones().With(snapshot.Change{Remove: added}) })
	outcome := &Outcome{Gates: map[wire.Domain]Gate{}, Rest: rest, Additions: p.Storage.ReadAdditions}
	for i, d := range drafts {
		c := &list[i]
		if !d.isValid(c) {
			continue
		}
		c.Others = others
		after := Candidate{d.zone, cmp.Or(d.program, c.Steering), others, p.compiler(contents)}
		x := &Proposal{Kind: KindFile, After: after, Former: former, Served: before, By: []string{d.file.By}, Gate: d.file.Gate, Rest: rest}
		if z := replaced[i]; z != nil {
			x.Before = Candidate{z, p.Candidate(z).Program, others, after.Compile}
			c.Served, c.Risk = p.o.Judge.Review(x)
			c.Reviewed = true
		} else if isNew[i] {
			if parent := findYieldingParent(before(), d.apex); parent != nil {
				x.Before = Candidate{parent.Zone, parent.Program(), before, after.Compile}
			}
			c.Reviewed = x.Before.Zone != nil || d.file.Gate.IsPulled()
			if c.Reviewed {
				c.Risk = p.o.Judge.ReviewNew(x)
			}
		}
		if c.Reviewed || isNew[i] {
			outcome.Changed = append(outcome.Changed, d.apex)
			outcome.Gates[d.apex] = d.file.Gate
		}
	}
	if outcome.Changed != nil {
		outcome.Before, outcome.After = before(), others()
		verdicts := p.o.Judge.ReviewOutcome(outcome)
		for i, d := range drafts {
			list[i].addVerdict(verdicts[d.apex])
		}
	}
	strayLists := sync.OnceValue(p.o.Judge.FindStrayLists) // it reads the directory
	for i, d := range drafts {
		if d.isValid(&list[i]) {
			p.holdAccess(d, &list[i], strayLists)
		}
	}
	holdNeededZones(drafts, list)
}

func (d *draft) isValid(c *Checked) bool { return cmp.Or(d.err, c.Err, Failure(c.Problems)) == nil }

// addsZone reports whether a draft's zone was not in service, not even with SERVFAIL. A removed zone may still have a d.cur.
func (p *Publisher) addsZone(d *draft) bool {
	wasStored := d.kept.known && !d.kept.removed
	return !wasStored && p.conditions.Snapshot().Zones.Named(d.apex) == nil
}

// findYieldingParent returns the served zone that has answered for the names of a new one, or nil.
func findYieldingParent(zones *snapshot.Table, apex wire.Domain) *snapshot.Served {
	var name wire.Name
	name.Set([]byte(apex))
	s, _ := zones.Find(&name, false)
	if s == nil || s.Zone == nil || s.Zone.Lookup(&name).Kind != zone.Exact {
		return nil
	}
	return s
}

// addVerdict joins a verdict to the file's own.
func (c *Checked) addVerdict(v Verdict) {
	own, isRefused := errors.AsType[*RiskError](c.Risk)
	switch served := c.Served; {
	case v.Risk != nil && !isRefused:
		c.Risk = v.Risk
	case v.Risk != nil:
		own.include(v.Risk)
		own.Wait = v.Risk.Wait
		own.Remedy = own.AdviseOnAwaited() + own.Remedy
	case v.Served != nil && served != nil:
		c.Served = func() {
			served()
			v.Served()
		}
	case v.Served != nil:
		c.Served = v.Served
	}
}

// holdNeededZones applies RiskError.Needs.
func holdNeededZones(drafts []*draft, list []Checked) {
	neededBy := map[wire.Domain]*RiskError{}
	for i := range list {
		if e, isRisky := errors.AsType[*RiskError](list[i].Risk); isRisky {
			for _, apex := range e.Needs {
				neededBy[apex] = e
			}
		}
	}
	for i, d := range drafts {
		if e := neededBy[d.apex]; e != nil && list[i].Served != nil && list[i].Risk == nil {
			needed := &RiskError{Summary: e.Summary, Remedy: e.Remedy, Active: e.Active}
			needed.AddEffect("belongs to a held change that " + e.Harm)
			list[i].Risk = needed
		}
	}
}

// buildFormerZones returns the served zones, with the last versions of the drafts that are not served. replaced has
// replacedBy for each draft, and next has the drafts themselves.
func (p *Publisher) buildFormerZones(drafts []*draft, replaced []*zone.Zone, next *snapshot.Table) *snapshot.Table {
	last := map[wire.Domain]*zone.Zone{}
	for i, d := range drafts {
		if d.zone != nil && p.Serving(d.apex) == nil {
			last[d.apex] = cmp.Or(replaced[i], d.zone)
		}
	}
	var c snapshot.Change
	for i, d := range drafts {
		z := last[d.apex]
		if z == nil {
			continue
		}
		s := next.Named(d.apex)
		dependsOnOthers := s.Program().HasFailover() && (len(s.Program().With()) > 0 || alias.Present(z))
		if replaced[i] != nil || dependsOnOthers {
			s = p.CompileBeside(z, last)
		}
		c.Put = append(c.Put, s)
	}
	return p.conditions.Snapshot().Zones.With(c)
}

// CompileBeside returns z as it would be served beside other versions of some zones. After an error, it has no steering.
func (p *Publisher) CompileBeside(z *zone.Zone, others map[wire.Domain]*zone.Zone) *snapshot.Served {
	if program, _ := p.CompileFile(z, z, others); program != nil {
		return snapshot.Steered(program)
	}
	return snapshot.Serve(z)
}

// replacedBy returns the version that a file replaces. It returns nil for a new zone, and for a file that this
// server or a former primary has accepted already, so that neither a restart nor a promotion can refuse it.
func (p *Publisher) replacedBy(d *draft) *zone.Zone {
	switch {
	case d.fileIsAccepted() && !d.file.Reapply && d.file.Gate != NewTests, d.kept.removed && p.Serving(d.apex) == nil:
		return nil
	case d.cur == nil && d.kept.whole:
		return p.Storage.loadNewest(d.apex) // the file changed while the server was stopped
	}
	return d.cur
}

// fileIsAccepted reports whether this server or a former primary has loaded the draft's file last.
func (d *draft) fileIsAccepted() bool {
	loadedHere := d.kept.source.FileHash == d.file.FileHash
	return loadedHere || (d.cur != nil && d.kept.source.Inherited() && lineage.Of(d.cur).File == d.file.Zone.Digest())
}
