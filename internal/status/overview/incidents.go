package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// finding is an incident on its way through the three steps. Its finder sets the kind, the identity and the facts.
type finding struct {
	control.Incident
	facts
	// awaitsSwitch is set if the next step is to switch a name that has failover=manual, or that a minority holds back.
	awaitsSwitch bool
	// staysStuck is true for failovers without failover=manual that will not switch by themselves.
	staysStuck bool
	// namesStoppedPrimary is set if the first line of a lost site's message says that the primary was stopped.
	namesStoppedPrimary bool
	// namesWaitingFollowers is set if the first line of the message has the names that wait for geodns promote.
	namesWaitingFollowers bool
	// impact is set for a lost site and for failed nodes.
	impact *impact
	// deadNames is set for names without a live node.
	deadNames []*name
	// describe adds the words. It is nil if the incident came with them: see withoutFacts.
	describe func(*control.Incident)
}

func newFinding(kind string, since time.Time, subjects ...string) finding {
	return finding{Incident: control.Incident{Kind: kind, Since: since, Subjects: subjects}}
}

// withoutFacts converts incidents whose kind and age alone decide their level.
func withoutFacts(groups ...[]control.Incident) []finding {
	return lists.Map(slices.Concat(groups...), func(x control.Incident) finding { return finding{Incident: x} })
}

// incidents lists everything that needs attention, worst first.
func incidents(s *survey) []control.Incident {
	list, limit := findIncidents(s)
	setLevels(s, list)
	addWords(s, list)
	return addReported(s, arrangeIncidents(s, list, limit))
}

// findIncidents returns the findings in their order within a level, and how many of them may be shown.
func findIncidents(s *survey) (list []finding, limit int) {
	broken := findBrokenNames(s)
	unreachable := findUnreachableZones(s)
	list = slices.Concat(
		withoutFacts(findIsolation(s)), findFailingNameServers(s), withoutFacts(findWriterFaults(s)),
		findDeadNames(s, vacant), findDeadNames(s, awaitsCommand), findEmptyNames(s),
		findDeadNames(s, noNode), findDeadNames(s, stuck), findDeadNames(s, lostFamily), findDeadNames(s, stranded),
		withoutFacts(findOverload(s), findUnavailableZones(s)), findBogusZones(s), findSigningFaults(s),
		findLostSites(s), findBusyNodes(s), broken, findFailedNodes(s), findFlakyNodes(s),
		withoutFacts(findMissingPrimary(s)), findUnsteered(s), findSavedCopies(s),
		findSecondaryFaults(s), findUnrefreshed(s), findSplits(s),
		withoutFacts(findSpills(s), findDegradation(s), findUnchecked(s.names), findUnprobed(s), findDrill(s)),
		findDrains(s), withoutFacts(findLocalDrains(s)),
		withoutFacts(findDisputes(s), findMisaddressed(s), findFleetProblems(s), findStoppedServers(s)),
		withoutFacts(findFailbacks(s), findRemovedNames(s), findWarnings(s)),
		findAliasFaults(s), withoutFacts(findCutOff(s)), findEtcdFaults(s), findTableProblems(s),
		withoutFacts(findLostKeyFiles(s)), unreachable, withoutFacts(findWaitingKeys(s), findUnneededCopies(s)),
		findCheckEdits(s),
	)
	// The first incident's answer to "Are users affected?" is read as the answer for all of them.
	slices.SortStableFunc(list, func(a, b finding) int {
		return trueFirst(!s.kinds[a.Kind].sparesUsers, !s.kinds[b.Kind].sparesUsers)
	})
	if len(list) == 0 {
		list = []finding{{Incident: describeHealthy(s)}}
	}
	return list, maxIncidents + len(unreachable) + len(broken) // the faults of customers must not displace the rest
}

func addWords(s *survey, list []finding) {
	for i := range list {
		x := &list[i]
		if x.describe != nil {
			x.describe(&x.Incident)
		}
		s.kinds[x.Kind].complete(s, &x.Incident)
		x.Brief.Detail = briefDetail(s, &x.Incident)
		x.Detail = strings.TrimSpace(s.clock.since(x.Since) + x.Detail)
		fromProbes := slices.Contains([]string{kindWriter, kindNameDown, kindSplit, kindSiteDown, kindNodesDown}, x.Kind)
		if list[0].Kind == kindIsolated && fromProbes {
			x.Headline, x.Advice = fromHere+x.Headline, nil
			x.Brief.Headline = ""
		}
	}
}

// arrangeIncidents sorts and limits the findings, and relates them to each other.
func arrangeIncidents(s *survey, list []finding, limit int) []control.Incident {
	slices.SortStableFunc(list, finding.compare)
	list = truncateIncidents(list, limit)
	hideFailbacks(s, list)
	accountForStoppedPrimary(s, list)
	tidyHidden(list)
	link(s, list)
	calmStops(s, list)
	mentionTakeover(s, list)
	mentionWaitingFollowers(s, list)
	shortenOutages(s, list)
	return lists.Map(list, func(f finding) control.Incident { return f.Incident })
}

// keepWorst limits the findings of many zones. The newest of a level come first, because the others have had their messages.
func keepWorst(s *survey, list []finding) []finding {
	setLevels(s, list)
	slices.SortStableFunc(list, func(a, b finding) int { return cmp.Or(a.compare(b), b.Since.Compare(a.Since)) })
	return truncateIncidents(list, maxIncidents)
}

func (f finding) compare(other finding) int { return worstFirst(f.Incident, other.Incident) }

// worstFirst orders incidents by level. Isolation comes first, because it puts every probe result in doubt.
func worstFirst(a, b control.Incident) int {
	return cmp.Or(trueFirst(a.Kind == kindIsolated, b.Kind == kindIsolated), control.WorstFirst(a.Level, b.Level))
}

// complete adds to an incident what follows from its kind.
func (k kind) complete(s *survey, x *control.Incident) {
	x.Runbook = cmp.Or(x.Runbook, k.runbook)
	x.NeedsPerson = k.needsPerson
	if k.about == ofThisServer {
		x.Subjects = []string{s.Server}
	}
	x.ID = cmp.Or(x.ID, x.Kind)
	x.Subjects = sortedSet(x.Subjects)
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

// mentionTakeover names the new primary if the former one has been silent since it was replaced. That goes into
// a headline too, because notifications omit what geodns did.
func mentionTakeover(s *survey, list []finding) {
	r := s.Status.Role
	i := slices.IndexFunc(list, func(x finding) bool { return x.Kind == kindSilent })
	replaced := func(x control.FleetServer) bool {
		return x.Name == r.Former && x.LastHeard.Before(r.Replaced) && slices.Contains(x.Problems, control.FleetSilent)
	}
	hearsNewPrimary := r != nil && r.Takeover != nil && r.Heard
	if i < 0 || !hearsNewPrimary || !slices.ContainsFunc(s.Status.Fleet.Servers, replaced) {
		return
	}
	list[i].extendHeadline(r.Primary + " has replaced " + r.Former + " as the primary.")
	for _, x := range list {
		if did := x.Answer(control.DoneQuestion); did != nil && x.ID == cmp.Or(list[i].Cause, list[i].ID) {
			did.Long = sentences(did.Long, r.Primary+" took over as the primary.")
		}
	}
}

// idOf returns the ID of an incident with sorted subjects.
func idOf(kind string, subjects ...string) string {
	if len(subjects) == 0 {
		return kind
	}
	return kind + ":" + strings.Join(subjects, ",")
}
