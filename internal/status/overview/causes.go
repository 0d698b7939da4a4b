package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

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
	advisesRepair := map[*finding]bool{} // the causes whose next step is for names that cannot switch
	for i := range list {
		x, r := &list[i], &list[root(i)]
		if x.Subjects = first(x.Subjects, humanize.MaxListed); x != r {
			x.Cause = r.ID
		}
		if x != r && !s.kinds[x.Kind].aboutUsers() {
			// Such consequences come and go with their cause. Their reported parts have not recovered.
			x.Failed = nil
			x.FailedTruncated = true
		}
		// A lost site's nodes may stay down for hours, while a new primary can move its names. A switch by hand
		// needs no primary, and no promotion replaces it.
		open := r.Next == nil || (x.Kind == kindPrimary && r.Kind == kindSiteDown && !r.awaitsSwitch)
		switchHelpsSooner := x.staysStuck && r.Kind == kindSiteDown && advisesRepair[r]
		if s.kinds[x.Kind].urgent && (open || switchHelpsSooner) && !comesFirst(r) {
			advisesRepair[r] = x.Kind == kindNameDown && !x.awaitsSwitch && !x.staysStuck
			r.Next, r.Runbook = x.Answer(control.TodoQuestion), x.Runbook
			r.awaitsSwitch = x.awaitsSwitch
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
	if cause.Kind == kindCopySaved && effect.Kind == kindZoneFile {
		return slices.Contains(cause.Explains, problem.FileBroken)
	}
	if effect.Kind == kindReplaced {
		saved := setOf(zonesOfProblems(s.problems.all(problem.CopySaved)))
		return allAre(s.problems.all(problem.SecondaryReplaced), func(p problem.Problem) bool { return saved[p.Zone] })
	}
	if cause.Kind == kindCopySaved {
		return diverged(s, effect.Subjects[0]) && savesAllCopies(s)
	}
	if effect.Kind == kindSecondary && diverged(s, effect.Subjects[0]) {
		return false
	}
	isOfSite := cause.Kind == kindSiteDown || cause.Kind == kindDrain
	if effect.Kind == kindSecondary && isOfSite && !isSilentOutsider(s, effect.Subjects[0]) {
		return false // a member's silence in the fleet comes between
	}
	if cause.Kind == kindNameDown && (effect.Kind == kindRisky || effect.Kind == kindZoneDiffers) {
		return emptiedBy(s, &cause.Incident, s.kinds[effect.Kind].explains)
	}
	parts, failed := s.kinds[effect.Kind].parts(s, effect.Subjects), setOf(s.kinds[cause.Kind].parts(s, cause.Subjects))
	hit := func(p part) bool { return failed[p] }
	switch cause.Kind {
	case kindIsolated, kindEtcd, kindNameServers:
		return true
	case kindCutOff:
		home, _ := cutOff(s.Status)
		hit = func(p part) bool { return p.node == nil || p.node.site.Label != home }
	case kindDrain:
		sites := placeServers(s)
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
		return slices.ContainsFunc(parts, hit)
	}
	if effect.Kind == kindNameDown && len(parts) == 0 {
		return false // its nodes are drained
	}
	return len(where(parts, hit)) == len(parts)
}

// part is a name server or a node.
type part struct {
	server string
	node   *node
}

// parts returns the name servers and nodes that sorted subjects stand for.
func (k kind) parts(s *survey, subjects []string) []part {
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
		nodes = failedNodesOf(where(s.names, func(n *name) bool { return n.dead() && has(n.Name) }))
	case ofSite:
		// A site whose nodes still run explains nothing.
		nodes = where(s.nodes, func(n *node) bool { return has(n.site.ID) && n.failure != nil })
		for name, label := range placeServers(s) {
			if len(nodes) > 0 && nodes[0].site.Label == label {
				servers = append(servers, name)
			}
		}
	}
	return slices.Concat(
		lists.Map(servers, func(name string) part { return part{server: name} }),
		lists.Map(nodes, func(n *node) part { return part{node: n} }),
	)
}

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
			_, behindCNAMEs := s.Snapshot.Records(host, wire.TypeA)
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

// sameChange is how far apart a loss and the warning about its change may be, since a member gets them separately.
const sameChange = 10 * time.Second
