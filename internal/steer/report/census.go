// Package report owns what the status, metrics and commands say about a program: how many records are
// available, what answers can point to, and where clients go.
//
// Invariant: it only reads steer's view (steer.Member), and is never on the query path.
package report

import (
	"cmp"
	"net/netip"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer"
)

// Count is a tally of records by availability.
type Count struct {
	Live    int // see Census.Judge
	Drained int // drained by the zone or by command, regardless of health
	All     int
	// Up counts the undrained records that their verdicts allow. Drains and drills rely only on these.
	Up int
	// These count the records with each standing.
	Busy, Returning, Flaky, unknown int
}

// AllSteady reports whether all records are up and steady.
func (c *Count) AllSteady() bool { return c.Up == c.All && c.Busy+c.Returning+c.Flaky == 0 }

// Add adds another tally.
func (c *Count) Add(o Count) {
	c.Live += o.Live
	c.Drained += o.Drained
	c.All += o.All
	c.Up += o.Up
	c.Busy += o.Busy
	c.Returning += o.Returning
	c.Flaky += o.Flaky
	c.unknown += o.unknown
}

// countOne returns the tally of one record.
func (c *Census) countOne(x *steer.Member) Count {
	one := Count{All: 1}
	standing, live := c.Judge(x)
	switch standing {
	case steer.StandsUp:
		return Count{All: 1, Live: 1, Up: 1}
	case steer.StandsBusy:
		one.Busy = 1
	case steer.StandsReturning:
		one.Returning = 1
	case steer.StandsFlaky:
		one.Flaky = 1
	case steer.StandsUnknown:
		one.unknown = 1
	}
	if live {
		one.Live = 1
	}
	if x.At(liveAt(c.Stage)) == steer.Eligible {
		one.Up = 1
	}
	if x.At(steer.AsIfLive) == steer.Drained {
		one.Drained = 1
	}
	return one
}

// SiteCount counts a rule's records at one site.
type SiteCount struct {
	Site steer.SiteID
	Name string
	Count
}

// StepCount counts a failover's records in one step.
type StepCount struct {
	Name string
	Count
}

// Census describes the records currently available for answers of one type.
type Census struct {
	Type wire.Type
	// Stage is the fallback level used for a client of unknown location. For a location-based
	// policy, it covers all sites together.
	Stage steer.Stage
	Count
	// Spread is set if failures have cascaded, and answers have nodes that still serve. Narrowed is from steer.Result.
	Spread   bool
	Narrowed steer.Stage
	offered  steer.Stage // the stage of the records that some client can get
	avoided  []string    // see listAvoided
	// LostFamily is set at steer.OtherFamily if the failover step has records of this type, but none that works.
	LostFamily bool
	// Writer is set if only the writable node is returned (role=writable).
	Writer bool
	// ServesDespiteDrain is set if clients get the working records of a failover's active step, which only local drains
	// have taken out. Such drains move no shared failover, so the clients get the same answer from every server.
	ServesDespiteDrain bool
	// Unfiltered is set if all records are returned, available or not, because the zone is signed.
	Unfiltered bool
	// Kept lists the MX or SRV hosts that are down or drained, but stay in the answer because some clients have no better one.
	// Queued is set if these are all that the best priority has, and backups keep the mail.
	Kept   []string
	Queued bool
	// Unsignable is set if some of Kept stay because the zone has no signature for an answer without them.
	Unsignable bool
	// Sites lists the sites that have records. Records outside any site count only in the total.
	Sites []SiteCount
	// Step counts the records of the failover step that answers point to.
	Step StepCount
	// Stranded lists the sites that an only=yes keeps clients at, if none of them has a live record
	// but other sites do.
	Stranded []string
}

// LosesLastNode reports whether some clients had a live record before, and have none now. With cname=, the
// ordinary CNAME counts as one.
func (c *Census) LosesLastNode(before *Census) bool {
	if before.Up == 0 {
		return false
	}
	hasOrdinaryCNAME := c.Type == wire.TypeCNAME && c.Stage == steer.Normal
	if c.Up == 0 && !hasOrdinaryCNAME {
		return true
	}
	return slices.ContainsFunc(c.Stranded, func(site string) bool { return !slices.Contains(before.Stranded, site) })
}

// NeedsSite reports whether some clients of a rule would lose their last live record if one of Sites were drained.
func (c *Census) NeedsSite(r *steer.Rule, at *SiteCount) bool {
	// A drain moves neither a manual failover nor a writable database, and a CNAME has its default.
	if at.Up == 0 || r.Spec.ByHand || c.Writer || c.Type == wire.TypeCNAME {
		return false
	}
	if at.Up == c.Up {
		return true
	}
	return r.Confines() && slices.ContainsFunc(r.Map().Confined, func(group []steer.SiteID) bool {
		standsIn := func(s SiteCount) bool { return s.Site != at.Site && s.Up > 0 && slices.Contains(group, s.Site) }
		return slices.Contains(group, at.Site) && !slices.ContainsFunc(c.Sites, standsIn)
	})
}

// CensusOf counts a rule's records by type. It skips failover records that are in no step, since they
// are never returned. c may be any idle Chooser.
func CensusOf(b *steer.LiveProgram, r *steer.Rule, v *health.Verdicts, c *steer.Chooser) (list []Census) {
	m := &steer.Inputs{LiveProgram: b, Verdicts: v, NoClient: true}
	for _, t := range r.TypeList() {
		members := c.LendMembers(m, r, t)
		c.Reset()
		var res steer.Result
		var trace steer.Trace
		switch r.Kind() {
		case steer.Targets:
			res = c.FilterHosts(m, r, &trace)
		case steer.Aliases:
			_, res = c.Alias(m, r, nil)
		default:
			f, _ := steer.FamilyOf(t)
			res = c.Address(m, r, f, nil)
		}
		one := Census{Type: t, Stage: res.Stage, Narrowed: res.Narrowed}
		one.Spread = m.SpreadOver(r) != steer.Normal && answerServes(members, &res)
		one.avoided = one.listAvoided(c, m, r, members, trace.Candidates)
		one.countRecords(b.Program, r, members)
		one.offered = res.Stage
		if one.Spread && !r.Confines() && r.Kind() != steer.Targets {
			one.offered = m.SpreadOver(r)
		}
		if r.Kind() == steer.Targets {
			one.Unfiltered = m.Signatures != nil && m.Signatures.Unfiltered(r)
			one.Unsignable = res.Unsignable
			one.noteKept(r, members, trace.Candidates)
		} else {
			one.Writer = r.Traits().Writer
			one.ServesDespiteDrain = res.Stage == steer.AsIfUndrained && b.IsDrainedLocally(r) && givesWorkingActiveStep(members, &res)
			one.Step = one.countStep(m, r, members, &res)
			one.LostFamily = res.Stage == steer.OtherFamily && servingStepHas(m, r, t, c)
		}
		clear(members)
		list = append(list, one)
	}
	return list
}

// givesWorkingActiveStep reports whether an answer comes from a failover's active step, and no record of that step is down.
// An answer with drained records ignores their health.
func givesWorkingActiveStep(members []steer.Member, res *steer.Result) bool {
	if slices.ContainsFunc(members, func(x steer.Member) bool { return x.IsInActiveStep() && x.Health() == steer.Down }) {
		return false
	}
	if res.Pick != nil {
		members = pick(members, res.Pick)
	}
	return !slices.ContainsFunc(members, func(x steer.Member) bool { return !x.IsInActiveStep() })
}

// answerServes reports whether an answer has a record that still gives right replies.
func answerServes(members []steer.Member, res *steer.Result) bool {
	if res.Pick != nil {
		members = pick(members, res.Pick)
	}
	return res.Stage.HasOwnRecords() && slices.ContainsFunc(members, func(x steer.Member) bool { return x.At(steer.Serving) == steer.Eligible })
}

// liveAt returns the stage at which records count as live, given that of the answers. A host that has lost IPv6 counts
// while there is no better one.
func liveAt(answers steer.Stage) steer.Stage { return min(answers, steer.BelowFloor) }

// noteKept sets Kept and Queued, given the MX or SRV records that answers can have.
func (c *Census) noteKept(r *steer.Rule, members []steer.Member, candidates []uint16) {
	best := slices.MinFunc(members, func(a, b steer.Member) int { return cmp.Compare(a.Priority, b.Priority) }).Priority
	bestWorks := false
	for _, x := range pick(members, candidates) {
		if !c.offers(&x) {
			c.Kept = append(c.Kept, x.Host)
		} else if x.Priority == best {
			bestWorks = true
		}
	}
	c.Queued = c.Kept != nil && !bestWorks && r.Spec.Backup == steertxt.BackupForwards
}

func (c *Census) countStep(m *steer.Inputs, r *steer.Rule, members []steer.Member, res *steer.Result) (out StepCount) {
	at := -1
	switch {
	case r.Spec.ByHand || (r.Shared() && res.Stage == steer.OtherFamily):
		at = m.ActiveIndex(r) // no other step answers, even if this one has no record to give
	case !r.FailsOver() || !res.Stage.HasOwnRecords():
	case len(res.Pick) > 0:
		at = members[res.Pick[0]].Step()
	case len(members) > 0 && r.Kind() == steer.Addresses: // all records are returned
		at = members[0].Step()
	}
	if at < 0 {
		return out
	}
	out.Name, _ = r.StepAt(at)
	for i := range members {
		if members[i].Step() == at {
			out.Add(c.countOne(&members[i]))
		}
	}
	return out
}

func (c *Census) countRecords(p *steer.Program, r *steer.Rule, members []steer.Member) {
	sites := make([]SiteCount, r.Sites())
	for i := range members {
		x := &members[i]
		if x.Stray() {
			continue
		}
		one := c.countOne(x)
		c.Add(one)
		if x.SiteID != steer.NoSite {
			sites[x.SiteID].Add(one)
		}
	}
	for s := range steer.SiteID(len(sites)) {
		sites[s].Site = s
		sites[s].Name = p.SiteName(r, s)
	}
	c.Sites = slices.DeleteFunc(sites, func(s SiteCount) bool { return s.All == 0 })
	for _, x := range slices.Concat(stranded(r, members)...) {
		if !slices.Contains(c.Stranded, x.SiteName()) {
			c.Stranded = append(c.Stranded, x.SiteName())
		}
	}
}

// stranded returns the groups of records that an only=yes keeps clients at, if none in the group is
// eligible but others are.
func stranded(r *steer.Rule, members []steer.Member) (groups [][]*steer.Member) {
	if !r.Confines() {
		return nil
	}
	bySite := make([][]*steer.Member, r.Sites())
	live := map[steer.SiteID]bool{}
	for i := range members {
		x := &members[i]
		if x.SiteID != steer.NoSite {
			bySite[x.SiteID] = append(bySite[x.SiteID], x)
		}
		if x.At(steer.BelowFloor) == steer.Eligible || (x.Standing(steer.AsIfLive) == steer.StandsBusy && r.Spec.Empty.KeepsRecords()) {
			live[x.SiteID] = true
		}
	}
	for _, sites := range r.Map().Confined {
		if len(live) == 0 || slices.ContainsFunc(sites, func(s steer.SiteID) bool { return live[s] }) {
			continue
		}
		var group []*steer.Member
		for _, s := range sites {
			group = append(group, bySite[s]...)
		}
		if group != nil {
			groups = append(groups, group)
		}
	}
	return groups
}

// UnitCounts returns the record counts of each node and site across all rules, indexed like
// steer.LiveProgram.Drained.
func UnitCounts(b *steer.LiveProgram, v *health.Verdicts, c *steer.Chooser) []Count {
	m := &steer.Inputs{LiveProgram: b, Verdicts: v}
	units := make([]Count, len(b.Nodes)+len(b.Sites))
	for _, r := range b.Rules() {
		if r.Traits().OnlySites {
			continue
		}
		countMembers(m, r, c, func(x *steer.Member, one Count) {
			if x.Node != nil {
				units[x.Unit].Add(one)
			}
			if x.Site != nil {
				units[b.SiteUnit(x.SiteIndex)].Add(one)
			}
		})
	}
	return units
}

// AddressCount counts the records, across all rules, that have address a or belong to the same
// node. declared reports whether the zone data drains the address.
func AddressCount(b *steer.LiveProgram, a netip.Addr, v *health.Verdicts) (c Count, declared bool) {
	units := map[uint32]bool{}
	b.Covered(&health.Drain{Name: a.String()}, func(unit uint32) { units[unit] = true })
	if len(units) == 0 {
		return c, false
	}
	m := &steer.Inputs{LiveProgram: b, Verdicts: v}
	chooser := steer.NewChooser()
	for _, r := range b.Rules() {
		countMembers(m, r, chooser, func(x *steer.Member, one Count) {
			if units[x.Unit] || units[x.Own] {
				c.Add(one)
				declared = declared || x.Drainer() == steer.DrainedInZone
			}
		})
	}
	return c, declared
}

// countMembers calls add with the tally of each record of a rule, and of each address of their hosts.
func countMembers(m *steer.Inputs, r *steer.Rule, c *steer.Chooser, add func(*steer.Member, Count)) {
	countAll := func(census *Census, members []steer.Member) {
		for i := range members {
			add(&members[i], census.countOne(&members[i]))
		}
	}
	if v := m.Verdicts; !v.Any(health.Flaky) && !v.Any(health.Serving) && !v.Any(health.Restarted) {
		countAll(&Census{}, m.AllMembers(r)) // no record's standing depends on the others
		return
	}
	for _, census := range CensusOf(m.LiveProgram, r, m.Verdicts, c) {
		members := m.Members(r, census.Type)
		countAll(&census, members)
		for i := range members {
			countAll(&census, members[i].Addresses())
		}
	}
}
