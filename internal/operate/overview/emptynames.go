package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/alias"
	"geodns/internal/dns/wire"
	"geodns/internal/operate/cached"
	"geodns/internal/steer/world"
)

// EmptyName is a steered name or an ALIAS that has lost its last address, or its last MX or SRV record.
type EmptyName struct {
	cached.Gap
	// Pool is the name in wire form if its policy chooses among hosts, or else nil.
	Pool []byte
	// hosts lists the names that it had its addresses from, in wire form.
	hosts [][]byte
	// loss is zero if the ledger does not know it.
	loss cached.Loss
}

// suspects holds the names of some zones that may be empty.
type suspects struct {
	gaps           []cached.Gap
	aliases, pools []EmptyName
}

func (x *suspects) add(s *world.Served) {
	p := s.Program()
	if p == nil {
		return
	}
	for g := range cached.GapsOf(s) {
		x.gaps = append(x.gaps, g)
	}
	gapAt := func(owner []byte) cached.Gap {
		return cached.Gap{Zone: wire.NameString(s.Apex()), Name: wire.NameString(slices.Concat(owner, s.Apex())), Type: wire.TypeA}
	}
	for _, owner := range p.EmptiedAliases() {
		n := EmptyName{Gap: gapAt(owner)}
		found, _ := alias.Notes(s.Zone, owner)
		for _, f := range found {
			n.hosts = append(n.hosts, []byte(f.Host()))
		}
		x.aliases = append(x.aliases, n)
	}
	for _, r := range p.Rules() {
		if hosts := r.PoolHosts(); hosts != nil {
			x.pools = append(x.pools, EmptyName{Gap: gapAt(r.Owner), Pool: slices.Concat(r.Owner, s.Apex()), hosts: hosts})
		}
	}
}

// EmptyNames lists the empty names, sorted. A policy that is not known to have had a record is not among them.
func (a *Alarms) EmptyNames(w *world.World, ledger *cached.Ledger) (list []EmptyName) {
	a.mu.Lock()
	defer a.mu.Unlock()
	mayHaveAddress := func(host []byte) bool { return !w.LacksAddress(host) }
	gaps := map[cached.Gap]bool{}
	for x := range a.suspects.Each(w.Zones, (*suspects).add) {
		list = append(list, x.aliases...)
		list = append(list, where(x.pools, func(n EmptyName) bool { return !slices.ContainsFunc(n.hosts, mayHaveAddress) })...)
		for _, g := range x.gaps {
			gaps[g] = true
		}
	}
	for _, n := range list {
		gaps[n.Gap] = true
	}
	losses := ledger.Losses(gaps)
	for i, n := range list {
		list[i].loss = losses[n.Gap]
		delete(losses, n.Gap)
	}
	for g, loss := range losses {
		list = append(list, EmptyName{Gap: g, loss: loss})
	}
	slices.SortFunc(list, func(a, b EmptyName) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type)) })
	return list
}

// String returns the name for a sentence.
func (n EmptyName) String() string { return short(n.Name) }

// asFailed is like name.asFailed, so that a type that was dead before does not seem to recover.
func (n EmptyName) asFailed() []string {
	types := slices.Sorted(slices.Values(n.loss.Types))
	switch {
	case n.Pool != nil:
		types = []wire.Type{wire.TypeCNAME}
	case len(types) == 0:
		types = []wire.Type{n.Type}
	}
	return lists.Map(types, func(t wire.Type) string { return n.String() + " " + wire.TypeString(t) })
}

// findEmptyNames reports the empty names. It shares its kind with findDeadNames, so that a name whose nodes first fail
// and then deregister has one incident.
func findEmptyNames(s *survey) (list []finding) {
	zoneOf := func(n EmptyName) string { return n.Zone }
	var shared, own []EmptyName
	for _, group := range groupBy(s.Empty, func(n EmptyName) string { return s.sourcesOf(n)[0] }) {
		if len(groupBy(group, zoneOf)) > 1 {
			shared = append(shared, group...)
		} else {
			own = append(own, group...)
		}
	}
	if shared != nil {
		list = append(list, examineEmpty(s, shared))
	}
	groups := groupBy(own, zoneOf)
	if len(groups) > fewZones {
		x := examineEmpty(s, own)
		zones := distinct(lists.Map(own, zoneOf))
		x.ID = idOfManyPools
		x.onlyNonCritical = s.areNonCritical(zones...)
		x.Hides = lists.Map(zones, s.ids.idOfPool)
		return append(list, x)
	}
	for _, group := range groups {
		x := examineEmpty(s, group)
		x.ID = s.ids.idOfPool(group[0].Zone)
		x.onlyNonCritical = s.areNonCritical(group[0].Zone)
		list = append(list, x)
	}
	return list
}

func examineEmpty(s *survey, empty []EmptyName) finding {
	f := newFinding(kindNameDown, time.Time{}, distinct(empty)...)
	f.Explains = []problem.Code{problem.PolicyIdle, problem.AliasEmpty}
	for _, n := range empty {
		f.Since = due.Later(f.Since, n.loss.At)
		f.Failed = append(f.Failed, n.asFailed()...)
		f.Failed = append(f.Failed, control.EmptyPart(n.String())) // this is news, even if its nodes were down before
	}
	f.describe = func(x *control.Incident) { describeEmpty(s, x, empty) }
	return f
}

func describeEmpty(s *survey, x *control.Incident, empty []EmptyName) {
	x.Runbook = "runbooks/everything-is-down.md#a-name-has-no-address"
	x.Headline = clause(empty, "has", "have") + " no address left."
	var hosts []string
	for _, n := range empty {
		hosts = append(hosts, lists.Map(n.hosts, func(host []byte) string { return short(wire.NameString(host)) })...)
		if n.Type != wire.TypeA {
			x.Headline = clause(empty, "has", "have") + " no records left to steer."
		}
	}
	if hosts != nil {
		x.Detail = "No address is left at " + join(hosts) + "."
	}
	n := empty[0]
	fix := todo(redirect(s.Status.Workflows.Zones, "Add the records again, or remove the name's policy or ALIAS."),
		"To see which change deleted them, run:", s.adviser.here().Command("zone", "history", short(s.sourcesOf(n)[0])))
	x.Advice = []control.Advice{
		users("Yes.", "They get no address, unless the policy's empty= or a wildcard gives one."),
		done("It serves the zone as it is.", "It does not bring deleted records back."),
		fix,
	}
}

// isEmpty reports whether findEmptyNames reports a name, whose probes then fail only for that reason.
func (tp *topology) isEmpty(n *name) bool {
	return n.rule.PoolHosts() != nil && slices.ContainsFunc(tp.Empty, func(x EmptyName) bool { return x.String() == n.Name })
}

// sourcesOf returns the zones in which a change can have emptied a name, the likeliest first.
func (tp *topology) sourcesOf(n EmptyName) (zones []string) {
	for _, host := range n.hosts {
		if _, z := tp.World.Addresses(host); z != nil {
			zones = append(zones, wire.NameString(z.Apex()))
		}
	}
	return append(zones, n.Zone)
}

// sameChange is how far apart a loss and the warning about its change may be, since a member gets them separately.
const sameChange = 10 * time.Second

// emptiedBy reports whether cause is about empty names, and accounts for all problems with the codes. Each must be
// only about those names and their hosts, or have begun with a loss. A name may be empty for days, and must not
// hide what else happens in its zone.
func emptiedBy(s *survey, cause *control.Incident, codes []problem.Code) bool {
	isSubject := func(n EmptyName) bool { return slices.Contains(first(cause.Subjects, 1), n.String()) }
	if !slices.ContainsFunc(s.Empty, isSubject) {
		return false
	}
	names := map[string]bool{}
	losses := map[string][]time.Time{} // by source
	for _, n := range s.Empty {
		names[n.Name] = true
		for _, host := range n.hosts {
			_, behindCNAMEs := s.World.Records(host, wire.TypeA)
			names[wire.NameString(host)] = true
			names[wire.NameString(behindCNAMEs)] = true
		}
		for _, zone := range s.sourcesOf(n) {
			losses[zone] = append(losses[zone], n.loss.At)
		}
	}
	isOtherName := func(name string) bool { return !names[name] }
	unrelated := func(p problem.Problem) bool {
		beganAt := func(loss time.Time) bool { return !loss.IsZero() && p.Since.Sub(loss).Abs() <= sameChange }
		aboutThem := p.Names != "" && !slices.ContainsFunc(strings.Split(p.Names, "\n"), isOtherName)
		return !aboutThem && !slices.ContainsFunc(losses[p.Zone], beganAt)
	}
	return !slices.ContainsFunc(s.problems.listed(codes...), unrelated)
}
