package admin

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/overview"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// nameList collects the steered names for the status. It formats only those that may be listed.
type nameList struct{ well, ill, dead names }

func newNameList(limit int) nameList {
	return nameList{names{limit: limit}, names{limit: limit}, names{limit: limit}}
}

// visit implements overview.Input.Visit.
func (l *nameList) visit(zone string, z *snapshot.Served, r *steer.Rule, c *report.Census, state control.NameState, failed []string) {
	to := &l.ill
	switch state {
	case control.NameWhole:
		to = &l.well
	case control.NameDead, control.NameBroken:
		to = &l.dead
	}
	to.count++
	format := func() control.Name {
		name := nameOf(zone, wire.NameString(slices.Concat(r.Owner, z.Apex())), r.PolicyName(), c)
		name.State = state // only the overview can tell that a name is broken
		name.FailedNodes = failed[:min(len(failed), humanize.MaxListed)]
		return name
	}
	if to.lastZone == "" || zone <= to.lastZone {
		to.add(format())
	}
	if state != control.NameWhole {
		to.noteFault(fault{c.Type, r.PolicyName(), state, c.Stage, c.Count, strings.Join(failed, " ")}, zone, format)
	}
}

// addTo adds the names to n, those without a live record first, and then the other degraded ones.
// If they do not all fit, each fault keeps a name, so that hundreds of names on one node cannot hide another node.
func (l *nameList) addTo(n *control.Nodes) {
	n.NamesDegraded = l.dead.count + l.ill.count
	n.NamesAll = n.NamesDegraded + l.well.count
	room := l.ill.limit
	dead := l.dead.choose(max(room-len(l.ill.examples), len(l.dead.examples)))
	ill := l.ill.choose(room - len(dead))
	n.Names = slices.Concat(dead, ill, l.well.choose(room-len(dead)-len(ill)))
}

func nameOf(zone, name, policy string, c *report.Census) control.Name {
	out := control.Name{
		Name: name, Zone: zone, Type: wire.TypeString(c.Type), Policy: policy, State: overview.StateOf(c),
		Stage: c.Stage.String(), Writer: c.Writer, Records: overview.RecordsOf(c.Count), Sites: []control.SiteRecord{}, Stranded: c.Stranded,
		Unfiltered: c.Unfiltered, Unsignable: c.Unsignable,
		Kept: c.Kept, Step: control.StepRecord{Name: c.Step.Name, Records: overview.RecordsOf(c.Step.Count)},
	}
	for i := range c.Sites {
		out.Sites = append(out.Sites, control.SiteRecord{Site: c.Sites[i].Name, Records: overview.RecordsOf(c.Sites[i].Count)})
	}
	slices.SortFunc(out.Sites, func(a, b control.SiteRecord) int { return cmp.Compare(a.Site, b.Site) })
	return out
}

// names collects steered names sorted by zone, name and type, and discards those beyond limit.
type names struct {
	limit, count int
	lastZone     string // once the list is full, names in later zones are skipped
	list         []control.Name
	// examples has the first name of each fault, for at most limit faults.
	examples map[fault]control.Name
}

// fault is equal for the degraded names that need the same action.
type fault struct {
	recordType  wire.Type
	policy      string
	state       control.NameState
	stage       steer.Stage
	records     report.Count
	failedNodes string
}

// noteFault keeps a name of the zone if it is the first with its fault.
func (n *names) noteFault(f fault, zone string, format func() control.Name) {
	known, isKnown := n.examples[f]
	if (isKnown && zone > known.Zone) || (!isKnown && len(n.examples) == n.limit) {
		return
	}
	if n.examples == nil {
		n.examples = map[fault]control.Name{}
	}
	if name := format(); !isKnown || compareNames(name, known) < 0 {
		n.examples[f] = name
	}
}

// choose returns at most room names in order. It prefers the examples to the first names.
func (n *names) choose(room int) []control.Name {
	examples := slices.SortedFunc(maps.Values(n.examples), compareNames)
	others := slices.DeleteFunc(slices.Clone(n.first()), func(x control.Name) bool {
		_, isExample := slices.BinarySearchFunc(examples, x, compareNames)
		return isExample
	})
	chosen := slices.Concat(examples, others)
	chosen = chosen[:min(len(chosen), room)]
	slices.SortFunc(chosen, compareNames)
	return chosen
}

func compareNames(a, b control.Name) int {
	return cmp.Or(cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Type, b.Type))
}

func (n *names) add(one control.Name) {
	n.list = append(n.list, one)
	if len(n.list)/2 >= n.limit {
		n.lastZone = n.first()[n.limit-1].Zone
	}
}

func (n *names) first() []control.Name {
	slices.SortFunc(n.list, compareNames)
	n.list = n.list[:min(len(n.list), n.limit)]
	return n.list
}
