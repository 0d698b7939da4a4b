package overview

import (
	"cmp"
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// hideFailbacks keeps the message about a move open while the preferred choice is out again, so that it is sent only once.
func hideFailbacks(s *survey, list []finding) {
	if !slices.ContainsFunc(s.names, func(n *name) bool { return isFailedOver(n) && !mayReturn(n) }) {
		return
	}
	for i := range list {
		if x := &list[i]; s.kinds[x.Kind].aboutUsers() || x.Kind == kindDrill {
			x.Hides = append(x.Hides, kindFailback)
		}
	}
}

// maxGrouped limits the servers whose groups are all listed, since each doubles their number.
const maxGrouped = 8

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

// hiddenBy returns the IDs that an incident hides because of its kind, so that no message ends them.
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
		ids = append(ids, lists.Map(groupsOf(subjects), func(group []string) string { return idOf(name, group...) })...)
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
		if k.about == ofThisServer {
			ids = append(ids, lists.Map(servers, func(server string) string { return idOf(name, server) })...)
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
		x.Hides = slices.DeleteFunc(sortedSet(x.Hides), isShown)
	}
}
