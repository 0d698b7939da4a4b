package overview

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// fromProblems reports the kinds that have their headline in the table.
func fromProblems(s *survey) (list []finding) {
	for _, name := range slices.Sorted(maps.Keys(s.kinds)) {
		k := s.kinds[name]
		if k.headline == "" {
			continue
		}
		problems := s.problems.listed(k.explains...)
		// A young problem must not join the messages about an older one.
		if lasting := where(problems, func(p problem.Problem) bool { return !s.isYoung(name, p.Since) }); len(lasting) > 0 {
			problems = lasting
		}
		for _, x := range problemIncident(name, headlineOf(s, name), k.affected, problems) {
			if k.patience > 0 {
				x.Since = problem.Oldest(problems).Since
			}
			if name == kindRisky {
				x.onlyNonCritical = s.areNonCritical(zonesOfProblems(problems)...)
			}
			if name == kindPull && failingPulls(s) != nil {
				x.Failed = members(s, func(m control.RoleServer) bool {
					return m.PullFailure != "" && !s.isYoung(name, m.PullSince)
				})
			}
			list = append(list, x)
		}
	}
	return list
}

// problemIncident returns one finding for problems, if there are any.
func problemIncident(kind, headline, affected string, problems []problem.Problem) []finding {
	if len(problems) == 0 {
		return nil
	}
	f := newFinding(kind, time.Time{})
	f.Failed = where(lists.Map(problems, subjectOf), func(subject string) bool { return subject != "" })
	f.FailedTruncated = len(problems) > plain.MaxListed
	f.describe = func(x *control.Incident) { describeProblems(x, headline, affected, problems) }
	return []finding{f}
}

func describeProblems(x *control.Incident, headline, affected string, problems []problem.Problem) {
	x.Headline = headline
	x.Advice = []control.Advice{users(affected, ""), adviseOnProblem(problems[0])}
	if len(problems) > 1 {
		x.Detail = "The long status has " + plain.Count(len(problems), "message") + " about this."
	}
}

func headlineOf(s *survey, kind string) string {
	if kind == kindPull && failingPulls(s) != nil {
		return "geodns pull is failing on " + join(failingPulls(s)) + "."
	}
	return s.kinds[kind].headline
}

func zonesOfProblems(problems []problem.Problem) []string {
	return lists.Map(problems, func(p problem.Problem) string { return p.Zone })
}

func adviseOnProblem(p problem.Problem) control.Advice {
	return todo(sentence(cmp.Or(p.Remedy, "fix the cause")), "Reported: "+p.Text+".")
}

// subjectOf returns the node, file or zone that a problem is about, or "".
func subjectOf(p problem.Problem) string {
	if p.Code == problem.StoreRefusesChanges { // its zone is only the last that was refused
		return ""
	}
	return short(cmp.Or(p.Node, p.File, p.Zone))
}

// problemList looks up the problems of the status.
type problemList struct{ *Input }

// listed returns the problems with any of the codes, in the order of the codes.
func (pl *problemList) listed(codes ...problem.Code) (list []problem.Problem) {
	for _, code := range codes {
		list = append(list, where(pl.Status.Problems, func(p problem.Problem) bool { return p.Code == code })...)
	}
	return list
}

// complete adds to an incident what follows from its kind.
func (k kind) complete(s *survey, x *control.Incident) {
	x.Runbook = cmp.Or(x.Runbook, k.runbook)
	if k.about == ofThisServer {
		x.Subjects = []string{s.Server}
	}
	x.ID = cmp.Or(x.ID, x.Kind)
	x.Subjects = slices.Compact(slices.Sorted(slices.Values(x.Subjects)))
	// Nodes and names come and go during one incident.
	if k.about != ofNodes && k.about != ofNames {
		x.ID = idOf(x.Kind, x.Subjects...)
	}
	x.Hides = append(x.Hides, hiddenBy(s, x)...)
	x.FailedFor = k.failedFor(x.Kind)
	explained := s.problems.listed(append(x.Explains, k.explains...)...)
	x.Explains = nil
	for _, p := range explained {
		x.Explains = lists.AppendNew(x.Explains, p.Code)
	}
}

// failedFor returns Incident.FailedFor for the kind with a name. One fault of a zone must not hide the end of
// another, but a part that moves on to a worse kind has not recovered.
func (k kind) failedFor(name string) []string {
	switch {
	case k.aboutUsers(), name == kindUnprobed, name == kindZoneDown:
		return nil
	case name == kindDNSSECBogus:
		return []string{name, kindDNSSECFailing}
	case name == kindExpired:
		return []string{name, kindExpiring}
	}
	return []string{name}
}

// link sets the Cause of each consequence, and the Next step of each incident that has no cause.
func link(s *survey, list []finding) {
	causes := map[int]int{}
	root := func(i int) int {
		for cause, ok := causes[i]; ok; cause, ok = causes[i] {
			i = cause
		}
		return i
	}
	for i, x := range list {
		if x.deadlineIsNear {
			continue // it needs a message of its own, because that of its cause may be weeks old
		}
		if j := explainer(s, x.Kind, list); j >= 0 {
			causes[i] = j
		}
		for _, name := range s.kinds[x.Kind].causes {
			for j, cause := range list {
				if root(i) == i && cause.Kind == name && root(j) != i && covers(s, &cause, &x) {
					causes[i] = j
				}
			}
		}
	}
	for i := range list {
		x, r := &list[i], &list[root(i)]
		if x.Subjects = first(x.Subjects, plain.MaxListed); x != r {
			x.Cause = r.ID
		}
		if x != r && !s.kinds[x.Kind].aboutUsers() {
			// Such consequences come and go with their cause. Their reported parts have not recovered.
			x.Failed = nil
			x.FailedTruncated = true
		}
		// A lost site's nodes may stay down for hours, while a new primary can move its names. A switch by hand
		// needs no primary, and no promotion replaces it.
		open := r.Next == nil || (x.Kind == kindPrimary && r.Kind == kindSiteDown && r.Runbook != switchRunbook)
		if s.kinds[x.Kind].urgent && open && !comesFirst(r) {
			r.Next, r.Runbook = x.Answer(control.TodoQuestion), x.Runbook
		}
	}
	for i := range list {
		if x := &list[i]; x.Cause == "" {
			x.Next = cmp.Or(x.Next, x.Answer(control.TodoQuestion))
		}
	}
}

// comesFirst reports whether a cause must be repaired before an urgent consequence. A server that may be cut off must
// not act on what it sees, without etcd a promotion is unsafe, and a server with another key or address still runs.
func comesFirst(cause *finding) bool {
	return slices.Contains([]string{kindIsolated, kindCutOff, kindEtcd, kindAddress}, cause.Kind) ||
		slices.Contains(cause.Explains, problem.FleetWrongKey)
}

// explainer returns the index of the cause of an incident that only collects problems, if others explain all of them, or -1.
func explainer(s *survey, kind string, list []finding) int {
	if kind != kindDegraded && (kind != kindWarnings || len(s.Status.Restart) > 0) {
		return -1
	}
	i := -1
	for _, p := range where(s.Status.Problems, func(p problem.Problem) bool { return p.Unready == (kind == kindDegraded) }) {
		if i = slices.IndexFunc(list, func(x finding) bool { return slices.Contains(x.Explains, p.Code) }); i < 0 {
			break
		}
	}
	return i
}

// covers reports whether cause accounts for all the name servers and nodes of effect.
func covers(s *survey, cause, effect *finding) bool {
	if effect.Kind == kindSecondary && diverged(s, effect.Subjects[0]) {
		return false
	}
	if cause.Kind == kindNameDown && (effect.Kind == kindRisky || effect.Kind == kindZoneDiffers) {
		return emptiedBy(s, &cause.Incident, s.kinds[effect.Kind].explains)
	}
	parts, failed := s.kinds[effect.Kind].parts(s, effect.Subjects), s.kinds[cause.Kind].parts(s, cause.Subjects)
	hit := func(p part) bool { return failed[p] }
	switch cause.Kind {
	case kindIsolated, kindEtcd, kindNameServers:
		return true
	case kindCutOff:
		home, _ := cutOff(s.Status)
		hit = func(p part) bool { return p.node == nil || p.node.site.Label != home }
	case kindDrain:
		sites := serverSites(s.Status)
		hit = func(p part) bool {
			return failed[p] || (slices.Equal(cause.Subjects, []string{sites[p.server]}) && s.drains.underMaintenance(sites[p.server]))
		}
	case kindRelayed:
		sites := serverSites(s.Status)
		hit = func(p part) bool {
			if failed[p] {
				return true
			}
			return p.node != nil && slices.ContainsFunc(cause.Subjects, func(x string) bool { return sites[x] == p.node.site.Label })
		}
	case kindNameDown: // no one site explains it, so it stands for all that share its nodes
		return slices.ContainsFunc(slices.Collect(maps.Keys(parts)), hit)
	}
	if effect.Kind == kindNameDown && len(parts) == 0 {
		return false // its nodes are drained
	}
	return len(where(slices.Collect(maps.Keys(parts)), hit)) == len(parts)
}

// part is a name server or a node.
type part struct {
	server string
	node   *node
}

// parts returns the name servers and nodes that sorted subjects stand for.
func (k kind) parts(s *survey, subjects []string) map[part]bool {
	has := func(name string) bool { _, found := slices.BinarySearch(subjects, name); return found }
	var servers []string
	var nodes []*node
	if k.servers != nil {
		servers = k.servers(s)
	}
	switch k.about {
	case ofServers, ofThisServer:
		servers = subjects
	case ofNodes:
		nodes = where(s.nodes, func(n *node) bool { return has(n.Name) })
	case ofNames:
		for _, n := range where(s.names, func(n *name) bool { return n.dead() && has(n.Name) }) {
			nodes = append(nodes, n.failed...)
		}
	case ofSite:
		// A site whose nodes still run explains nothing.
		nodes = where(s.nodes, func(n *node) bool { return has(n.site.ID) && n.failure != nil })
		for name, label := range serverSites(s.Status) {
			if len(nodes) > 0 && nodes[0].site.Label == label {
				servers = append(servers, name)
			}
		}
	}
	parts := map[part]bool{}
	for _, name := range servers {
		parts[part{server: name}] = true
	}
	for _, n := range nodes {
		parts[part{node: n}] = true
	}
	return parts
}
