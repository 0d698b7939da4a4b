package history

import (
	"cmp"
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/status/record"
)

// This file finds the outages and drains of sites, nodes and names, and gives each consequence to its cause.

// episode is one root cause.
type episode struct {
	kind control.EpisodeKind
	span
	subjects []record.Subject
	ids      []string // see idsOf
	record.Details
	// atLeast is set if no server saw its start or its end.
	atLeast bool

	// servers names the servers that it is about, or those that failed to reach the subject of a dispute.
	servers []string
	why     gapCause
	// reachedBy names the servers that reached the subject although others did not.
	reachedBy []string
	// off is how long a drained site or node failed its probes, and count how often a flapping one did.
	off   record.Time
	count int

	// consequences has dead names, absent servers and critical incidents.
	consequences []*episode
	events       []record.Event
}

// findEpisodes returns all root causes, oldest first.
func (ev *evidence) findEpisodes() []*episode {
	ofNodes := fold(slices.Concat(
		ev.findOutages(record.Site), ev.findOutages(record.Node), ev.findDrains(record.Site), ev.findDrains(record.Node),
	))
	isDispute := func(e *episode) bool { return e.kind == control.EpisodeDisputed }
	all := newTimeline(slices.DeleteFunc(slices.Clone(ofNodes), isDispute))
	all.adopt(ev.findServerEpisodes(), ev.explainsServer)
	all.adopt(lists.Filter(ofNodes, isDispute), explainsDispute)
	all.adopt(fold(ev.findOutages(record.Name)), explainsName)
	all.adopt(ev.findIncidents(), explainsIncident)
	ev.addEvents(all)
	all.add(ev.findFlapping())
	return slices.DeleteFunc(all.list, func(e *episode) bool { return e.Caused })
}

// findOutages returns the outages and disputes of one kind of subject.
func (ev *evidence) findOutages(kind record.Kind) (list []*episode) {
	kinds := map[record.Kind]control.EpisodeKind{
		record.Site: control.EpisodeSiteDown, record.Node: control.EpisodeNodeDown, record.Name: control.EpisodeNameDown,
	}
	for _, subject := range ev.listSubjects(kind) {
		v := ev.judge(subject)
		var withSite spans
		if kind == record.Node {
			site := ev.judge(record.Subject{Kind: record.Site, ID: ev.labels[subject].Site})
			withSite = unite(site.down, site.disputed)
		}
		isOwn := func(s span) bool {
			overlap := withSite.within(s).length()
			return overlap == 0 || v.down.within(s).without(withSite).length() > lag
		}
		outages := v.outage().bridge(unite(v.up, v.off, v.disputed), blink)
		for _, s := range outages {
			endsDrain := v.off.has(s.from-1) && s.length() <= lag      // as when a deploy undrains a node that is still starting
			onlySwitched := kind == record.Name && s.length() <= blink // a failover asks its next choice first
			if isOwn(s) && !endsDrain && !onlySwitched {
				list = append(list, ev.newOutage(kinds[kind], subject, s))
			}
		}
		for _, s := range v.disputed.without(outages).without(v.drained).bridge(unite(v.up, outages), blink) {
			// A name follows its nodes, so their dispute says all.
			if kind != record.Name && s.length() > lag && withSite.within(s).length() == 0 {
				list = append(list, ev.newOutage(control.EpisodeDisputed, subject, s))
			}
		}
	}
	return list
}

func (ev *evidence) newOutage(kind control.EpisodeKind, subject record.Subject, s span) *episode {
	v := ev.judge(subject)
	e := &episode{kind: kind, span: s, subjects: []record.Subject{subject}, Details: ev.findDetails(subject, s)}
	// After a gap, a subject counts as up until its next probe, which proves nothing.
	sawStart := v.up.within(span{s.from - lag, s.from}).length() > blink || v.off.has(s.from-1)
	e.atLeast = !sawStart || !v.up.has(s.to)
	if subject.Kind == record.Name {
		return e
	}
	for _, w := range ev.witnesses {
		down, unknown := w.findFaults(subject)
		reached := w.alert.within(s).within(w.watched[subject]...).without(down).without(unknown)
		if failed := down.within(s).length(); failed > reached.length() {
			e.servers = append(e.servers, w.name)
		} else if reached.length() > max(lag, s.length()/2) {
			e.reachedBy = append(e.reachedBy, w.name)
		}
	}
	return e
}

// findDrains returns the drains of one kind of subject. A drain of what was already down belongs to that outage.
func (ev *evidence) findDrains(kind record.Kind) (list []*episode) {
	for _, subject := range ev.listSubjects(kind) {
		v := ev.judge(subject)
		drain := record.Subject{Kind: record.SiteDrain, ID: subject.ID}
		var withSite spans
		if kind == record.Node {
			drain.Kind = record.NodeDrain
			withSite = ev.judge(record.Subject{Kind: record.Site, ID: ev.labels[subject].Site}).drained
		}
		seen, outage := unite(v.up, v.down, v.disputed), v.outage()
		if len(seen) == 0 { // it is not probed
			seen = ev.findWatch()
		}
		for _, s := range v.drained.bridge(seen, blink) {
			onlyWithSite := withSite.within(s).length() > 0 && v.drained.within(s).without(withSite).length() <= lag
			if !onlyWithSite && !outage.has(s.from) {
				list = append(list, &episode{
					kind: control.EpisodeDrain, span: s, subjects: []record.Subject{subject},
					Details: ev.findDetails(drain, s), off: v.off.within(s).length(), atLeast: !seen.has(s.from - 1),
				})
			}
		}
	}
	return list
}

// findWatch returns when any server was running.
func (ev *evidence) findWatch() (all spans) {
	for _, w := range ev.witnesses {
		all = unite(all, w.running)
	}
	return all
}

func oldestFirst(a, b *episode) int { return cmp.Compare(a.from, b.from) }

// foldedWithin is how far apart the starts and the ends of episodes may be that share a line, and so a length.
const foldedWithin = 4 * record.Second

// fold joins the episodes of nodes or names that began and ended together.
func fold(list []*episode) (folded []*episode) {
	slices.SortStableFunc(list, oldestFirst)
	for _, e := range list {
		var same *episode
		for _, other := range slices.Backward(folded) {
			if e.from-other.from > foldedWithin {
				break
			}
			isAlike := e.kind == other.kind && e.subjects[0].Kind == other.subjects[0].Kind && e.subjects[0].Kind != record.Site
			if isAlike && max(e.to-other.to, other.to-e.to) <= foldedWithin {
				same = other
			}
		}
		if same == nil {
			folded = append(folded, e)
			continue
		}
		same.subjects = append(same.subjects, e.subjects...)
		same.atLeast = same.atLeast || e.atLeast
		if same.MovedTo == nil {
			same.MovedTo = e.MovedTo
		}
	}
	return folded
}

// timeline is a list of episodes in which those around a moment are quick to find.
type timeline struct {
	list []*episode // oldest first
	// byDay has the episodes that touch each day, or come within reach of it.
	byDay map[record.Time][]*episode
}

// reach is how long after an episode something may still belong to it.
const reach = 2 * record.Minute

func newTimeline(list []*episode) *timeline {
	t := &timeline{byDay: map[record.Time][]*episode{}}
	t.add(list)
	return t
}

func (t *timeline) add(list []*episode) {
	for _, e := range list {
		for day := (e.from - reach) / record.Day; day <= (e.to+reach)/record.Day; day++ {
			t.byDay[day] = append(t.byDay[day], e)
		}
	}
	t.list = append(t.list, list...)
	slices.SortStableFunc(t.list, oldestFirst)
}

// find returns the fitting episode around a moment that began closest to it, or nil.
func (t *timeline) find(at record.Time, fits func(*episode) bool) (best *episode) {
	distance := func(e *episode) record.Time { return max(e.from-at, at-e.from) }
	for _, e := range t.byDay[at/record.Day] {
		if e.widen(reach, reach).has(at) && (best == nil || distance(e) < distance(best)) && fits(e) {
			best = e
		}
	}
	return best
}

// adopt makes each episode a consequence of one that explains it, or else adds it.
func (t *timeline) adopt(list []*episode, explains func(cause, effect *episode) bool) {
	var roots []*episode
	for _, e := range list {
		if cause := t.find(e.from, func(cause *episode) bool { return explains(cause, e) }); cause != nil {
			cause.consequences = append(cause.consequences, e)
		} else {
			roots = append(roots, e)
		}
	}
	t.add(roots)
}

// explainsName requires that the name died just then, because a node can be down for weeks beside other faults.
func explainsName(cause, name *episode) bool {
	isOfNodes := cause.kind == control.EpisodeSiteDown || cause.kind == control.EpisodeNodeDown || cause.kind == control.EpisodeDrain
	return isOfNodes && span{cause.from, cause.from}.widen(lag, lag).has(name.from)
}

func explainsIncident(cause, incident *episode) bool {
	_, about, _ := strings.Cut(incident.subjects[0].ID, ":")
	isOfAbsentServer := cause.concerns(nil, about)
	return (incident.Caused || isOfAbsentServer) && cause.isMajor() && cause.widen(lag, 0).has(incident.from)
}

// isMajor reports whether an episode concerns a whole site, a name or a name server.
func (e *episode) isMajor() bool {
	switch e.kind {
	case control.EpisodeSiteDown, control.EpisodeNameDown, control.EpisodeServerDown, control.EpisodeCutOff:
		return true
	case control.EpisodeDisputed, control.EpisodeDrain, control.EpisodeFlapping:
		return e.subjects[0].Kind != record.Node || e.hasDeadNames()
	}
	return e.Critical || e.hasDeadNames()
}

func (e *episode) hasDeadNames() bool {
	isOfNames := func(x *episode) bool { return x.kind == control.EpisodeNameDown }
	return isOfNames(e) || slices.ContainsFunc(e.consequences, isOfNames)
}

// findIncidents returns the incidents that are not about sites, nodes or absent servers.
func (ev *evidence) findIncidents() (list []*episode) {
	for _, subject := range ev.listSubjects(record.Incident) {
		var seen, watch spans
		for _, w := range ev.witnesses {
			if own := w.saw(subject.Kind, subject.ID); len(own) > 0 {
				seen, watch = unite(seen, own), unite(watch, w.running)
			}
		}
		// After a start, a server takes up to a minute to report an incident again.
		for _, s := range seen.bridge(watch, 90*record.Second) {
			e := &episode{kind: control.EpisodeIncident, span: s, subjects: []record.Subject{subject}, Details: ev.findDetails(subject, s)}
			for _, w := range ev.witnesses {
				if len(w.findFaultsDuring(subject, s)) > 0 {
					e.servers = append(e.servers, w.name)
				}
			}
			list = append(list, e)
		}
	}
	return list
}
