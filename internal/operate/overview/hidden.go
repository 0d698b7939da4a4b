package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
)

// This file fills Incident.Hides, so that no message ends an incident that is only out of sight.

// maxGrouped limits the servers whose groups are all listed, since each doubles their number.
const maxGrouped = 8

// idOf returns the ID of an incident with sorted subjects.
func idOf(kind string, subjects ...string) string {
	if len(subjects) == 0 {
		return kind
	}
	return kind + ":" + strings.Join(subjects, ",")
}

// groupsOf returns the subsets of sorted names, including the empty one. Of many names, it returns only single ones and pairs.
func groupsOf(names []string) [][]string {
	groups := [][]string{nil}
	for _, name := range names {
		for _, group := range groups {
			if len(names) <= maxGrouped || len(group) < 2 {
				groups = append(groups, append(slices.Clip(group), name))
			}
		}
	}
	return groups
}

// hiddenBy returns the IDs that an incident hides because of its kind.
func hiddenBy(s *survey, x *control.Incident) (ids []string) {
	k := s.kinds[x.Kind]
	for _, name := range k.hides {
		subjects := x.Subjects
		switch {
		case s.kinds[name].aboutUsers(): // nodes and names are not part of an ID
			subjects = nil
		case name == kindRelayed, name == kindDeaf: // a link has two ends
			subjects = slices.Sorted(slices.Values(append([]string{s.Server}, subjects...)))
		case name == kindPrimary: // a lost primary may return, and then wait
			subjects = []string{s.Status.Role.Primary}
		}
		for _, group := range groupsOf(subjects) {
			ids = append(ids, idOf(name, group...))
		}
	}
	if r := s.Status.Role; x.Kind == kindCutOff && r != nil && r.Primary != r.Self { // the primary judges changes itself
		ids = append(ids, kindRisky, kindRiskyRefused)
	}
	if k.unheard {
		ids = append(ids, knownOnlyTo(s, x.Subjects)...)
	}
	return ids
}

// knownOnlyTo returns the IDs of the incidents that servers report about themselves.
func knownOnlyTo(s *survey, servers []string) (ids []string) {
	for name, k := range s.kinds {
		if k.about != ofThisServer {
			continue
		}
		for _, server := range servers {
			ids = append(ids, idOf(name, server))
		}
	}
	return ids
}

// hiddenWithSteering returns what cannot be judged after the loss of all steered names. While some are left, a zone
// that stays broken must not keep their incidents open.
func (ai *alertIDs) hiddenWithSteering() []string {
	if len(ai.names) > 0 {
		return nil
	}
	ids := []string{kindNameDown, kindNodesDown, kindFlaky, kindBusy, kindSplit}
	for _, label := range serverSites(ai.Status) {
		ids = append(ids, idOf(kindSiteDown, label))
	}
	return ids
}

// sameFault is how far apart the probes may notice the nodes that one fault has taken down.
const sameFault = 10 * time.Second

// hiddenByFailure returns the earlier incidents of nodes that are down, the last of them since a time. Nodes that
// failed together had none, and must not keep those of other nodes open.
func hiddenByFailure(nodes []*node, since time.Time) (ids []string) {
	for _, n := range nodes {
		if since.Sub(n.Since) > sameFault {
			ids = append(ids, kindNodesDown)
		}
		if n.failure.Flaky != nil {
			ids = append(ids, kindFlaky)
		}
	}
	return ids
}

// truncateIncidents keeps the first n. The last of them hides the rest.
func truncateIncidents(list []finding, n int) []finding {
	kept := first(list, n)
	for _, x := range list[len(kept):] {
		last := &kept[len(kept)-1]
		last.Hides = append(last.Hides, x.Hides...)
		last.Hides = append(last.Hides, cmp.Or(x.ID, idOf(x.Kind, x.Subjects...)))
	}
	return kept
}

// tidyHidden sorts each Hides, and removes the incidents that are shown after all.
func tidyHidden(list []finding) {
	isShown := func(id string) bool {
		return slices.ContainsFunc(list, func(x finding) bool { return x.ID == id })
	}
	for i := range list {
		x := &list[i]
		slices.Sort(x.Hides)
		x.Hides = slices.DeleteFunc(slices.Compact(x.Hides), isShown)
	}
}
