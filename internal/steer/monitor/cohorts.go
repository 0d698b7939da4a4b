package monitor

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"geodns/internal/base/due"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

// comparisons owns the cohorts. It derives them from the Snapshot, and not from each program as it is bound, because the
// CNAMEs and TLSA records of a name may be in any zone. compare.go has the rules.
//
// Invariant: a cohort is in byKey, and in the standing of its targets, exactly while some policy uses it.
type comparisons struct {
	hosts *Hosts
	tours *tours
	stale due.Signal // wakes followSnapshot

	// Only followSnapshot uses these, so they need no lock.
	snapshot *snapshot.Snapshot
	byKey    map[string]*cohort
	byOwner  map[steeredName][]*cohort
	visited  map[*cohort]bool // the cohorts with cnamesOf
	cnames   cnameIndex       // nil while visited is empty
}

// steeredName is the owner of some policies, in wire form.
type steeredName struct {
	rel  string
	apex wire.Domain
}

func newComparisons(hosts *Hosts, tours *tours) *comparisons {
	return &comparisons{
		hosts: hosts, tours: tours, stale: due.NewSignal(), snapshot: snapshot.New(),
		byKey: map[string]*cohort{}, byOwner: map[steeredName][]*cohort{}, visited: map[*cohort]bool{},
	}
}

// followSnapshot keeps the cohorts up to date. It has a goroutine of its own, so that a large zone delays no verdict.
func (m *Monitor) followSnapshot(ctx context.Context) {
	if m.o.Hosts == nil {
		return
	}
	cs := m.comparisons
	for {
		if snap := cs.hosts.served.Load(); snap.Zones != cs.snapshot.Zones {
			regrouped := m.updateCohorts(snap)
			m.updateVisits(snap, regrouped)
			cs.snapshot = snap
		}
		select {
		case <-ctx.Done():
			return
		case <-cs.stale:
		}
	}
}

// updateCohorts replaces the cohorts of the policies that have changed, and returns the new cohorts.
func (m *Monitor) updateCohorts(snap *snapshot.Snapshot) (added map[*cohort]bool) {
	cs := m.comparisons
	added = map[*cohort]bool{}
	snap.Zones.EachChanged(cs.snapshot.Zones, func(was, is *snapshot.Served) {
		if !comparesNodes(was) && !comparesNodes(is) {
			return
		}
		owners := map[string]bool{}
		boundAlike := was.Steering != nil && is.Steering != nil && slices.Equal(was.Steering.Slots, is.Steering.Slots)
		steer.EachChanged(was.Steering, is.Steering, func(r *steer.Rule) {
			if onlyStateChanged := boundAlike && was.Steering.HasRule(r) && is.Steering.HasRule(r); !onlyStateChanged {
				owners[string(r.Owner)] = true
			}
		})
		apex := is.Domain()
		for rel := range owners {
			m.mu.Lock()
			cs.replaceCohorts(steeredName{rel, apex}, m.targets.formCohorts(is.Steering, []byte(rel)), added)
			m.mu.Unlock()
		}
	})
	return added
}

// comparesNodes reports whether a zone can have cohorts.
func comparesNodes(s *snapshot.Served) bool {
	compares := func(c steer.Check) bool { return c.ComparesSites() || c.ComparesTLSA() }
	return s.Program() != nil && slices.ContainsFunc(s.Program().Checks, compares)
}

// updateVisits chooses the CNAMEs to probe for the added cohorts, and for those whose CNAMEs have changed.
func (m *Monitor) updateVisits(snap *snapshot.Snapshot, added map[*cohort]bool) {
	cs := m.comparisons
	if len(cs.visited) == 0 {
		cs.cnames = nil
		return
	}
	var affected map[string]bool
	if cs.cnames == nil { // no cohort had visits, so all are among the added ones
		cs.cnames = newCNAMEIndex(snap)
	} else {
		affected = cs.cnames.applyChanges(cs.snapshot, snap)
	}
	if len(added)+len(affected) == 0 {
		return
	}
	for c := range cs.visited {
		if !added[c] && !affected[c.cnamesOf] {
			continue
		}
		hosts := cs.cnames.chooseHosts(c)
		www := steertxt.Hostname(wire.Domain(wwwLabel + c.apex))
		steered := steertxt.Hostname(wire.Domain(c.cnamesOf))
		m.mu.Lock()
		for _, t := range c.targets {
			if t.check.Host == steered { // check-host= may give a node another name
				cs.tours.setVisits(t, hosts, www)
			}
		}
		m.mu.Unlock()
	}
}

// replaceCohorts gives a name its new cohorts before it releases the old ones, so that what stays keeps its evidence.
func (cs *comparisons) replaceCohorts(name steeredName, list []*cohort, added map[*cohort]bool) {
	for i, c := range list {
		key := fmt.Appendf(nil, "%t %t %t %q %q", c.certificates, c.staysPut, c.triesMail, c.cnamesOf, c.mailHosts)
		for _, t := range c.targets {
			key = fmt.Appendf(key, " %p", t) // a slot may pass to another target
		}
		c.key = string(key)
		if cs.byKey[c.key] == nil {
			cs.addCohort(c)
			added[c] = true
		}
		list[i] = cs.byKey[c.key]
		list[i].uses++
	}
	for _, c := range cs.byOwner[name] {
		if c.uses--; c.uses == 0 {
			cs.removeCohort(c)
		}
	}
	cs.byOwner[name] = list
	if len(list) == 0 {
		delete(cs.byOwner, name)
	}
}

func (cs *comparisons) addCohort(c *cohort) {
	cs.byKey[c.key] = c
	if c.cnamesOf != "" {
		cs.visited[c] = true
	}
	for i, t := range c.targets {
		if t.standing.cohorts == nil {
			t.standing.cohorts = map[*cohort]int{}
		}
		t.standing.cohorts[c] = i
	}
}

func (cs *comparisons) removeCohort(c *cohort) {
	delete(cs.byKey, c.key)
	delete(cs.visited, c)
	for _, t := range c.targets {
		delete(t.standing.cohorts, c)
		if t.standing.tour != nil && !t.standing.needsVisits() {
			cs.tours.setVisits(t, nil, "")
		}
	}
}

func (s *standing) needsVisits() bool {
	for c := range s.cohorts {
		if c.cnamesOf != "" {
			return true
		}
	}
	return false
}

// formCohorts returns the cohorts of the policies at a relative name. p may be nil.
func (s *targetSet) formCohorts(p *steer.LiveProgram, owner []byte) (list []*cohort) {
	if p == nil || p.Slots == nil {
		return nil
	}
	in := &steer.Inputs{LiveProgram: p}
	name := slices.Concat(owner, p.Zone().Apex())
	for r := range p.RulesAt(owner) {
		b := cohortBuilder{
			targets: s, program: p, rule: r, name: wire.Domain(name), host: steertxt.Hostname(wire.Domain(name)),
			writer: r.Traits().Writer, byKind: map[cohortKind]*cohort{},
		}
		for _, t := range r.TypeList() {
			for _, x := range in.Members(r, t) {
				b.addMember(&x)
			}
		}
		list = append(list, b.list...)
	}
	return list
}

// cohortBuilder sorts the targets of one rule into cohorts.
type cohortBuilder struct {
	targets *targetSet
	program *steer.LiveProgram
	rule    *steer.Rule
	name    wire.Domain
	host    string // name as a host name
	writer  bool

	byKind map[cohortKind]*cohort
	list   []*cohort
}

// cohortKind tells the cohorts of a rule apart. The families are apart so that a machine counts once.
type cohortKind struct {
	check string
	ipv6  bool
}

func (b *cohortBuilder) addMember(x *steer.Member) {
	if x.Stray() {
		return
	}
	host := b.host
	if x.Host != "" {
		host = strings.ToLower(strings.TrimSuffix(x.Host, "."))
	}
	for _, part := range append(x.Addresses(), *x) {
		for _, local := range part.Targets {
			b.addTarget(local, host)
		}
	}
}

// addTarget adds a target, which clients know under the given host name.
func (b *cohortBuilder) addTarget(local uint32, host string) {
	spec := b.program.Targets[local]
	check := &b.program.Checks[spec.Check]
	if !check.ComparesSites() && !check.ComparesTLSA() {
		return
	}
	// If the Snapshot has been replaced meanwhile, the slot may be free or reused. The next pass corrects the cohort.
	t := b.targets.bySlot[b.program.Slots[local]]
	if t == nil || t.task == nil || t.key.Node() != spec.Name() || t.check.Type != check.Type {
		return
	}
	kind := cohortKind{check.Name, spec.Addr.Is6()}
	c := b.byKind[kind]
	if c == nil {
		c = &cohort{}
		// These failovers never move back by themselves. Their cohorts still exist, to protect shared targets.
		c.staysPut = b.rule.Shared() || b.writer
		c.certificates = !check.AcceptsAnyCertificate()
		c.triesMail = check.MayTryMail() && b.rule.CanAddAddresses()
		b.byKind[kind] = c
		b.list = append(b.list, c)
	}
	if slices.Contains(c.targets, t) {
		return
	}
	c.targets = append(c.targets, t)
	if check.ComparesTLSA() && !check.AcceptsAnyCertificate() {
		c.mailHosts = append(c.mailHosts, host)
	}
	if len(c.targets) > 1 && b.probesCNAMEs(check) { // a single node has none to be compared with
		c.cnamesOf = string(b.name)
		c.apex = string(b.program.Zone().Apex())
	}
}

// probesCNAMEs reports whether a check sends the steered name by default, although visitors may use other names.
func (b *cohortBuilder) probesCNAMEs(check *steer.Check) bool {
	visitorsUseName := len(b.rule.Owner) == 0 || bytes.HasPrefix(b.rule.Owner, []byte(wwwLabel))
	sendsSteeredName := check.For != "" && check.For == b.host
	return check.ComparesSites() && sendsSteeredName && !visitorsUseName && !b.writer
}
