package history

import (
	"slices"

	"geodns/internal/base/lists"
	"geodns/internal/status/record"
)

// This file lets one name stand for all that the record never tells apart, so thousands of domains cost as much as one.

// eachGroup calls visit with all groups of the lines, and the position of their line.
func eachGroup(lines []*record.Line, visit func(line int, g *record.Group)) {
	for i, l := range lines {
		for _, groups := range [...][]record.Group{l.Added, l.Removed, l.Began, l.Ended, l.Counted} {
			for j := range groups {
				visit(i, &groups[j])
			}
		}
	}
}

func isOfNames(g *record.Group) bool { return g.Kind == record.Name || g.Kind == record.UncheckedName }

// restoreLists returns the groups of names, and gives them the lists that they only refer to. broken has the positions of
// the lines whose lists are lost.
func restoreLists(lines []*record.Line) (groups []*record.Group, broken map[int]bool) {
	bySet := map[uint64][]string{}
	broken = map[int]bool{}
	eachGroup(lines, func(line int, g *record.Group) {
		if !isOfNames(g) {
			return
		}
		groups = append(groups, g)
		if g.Set == 0 {
			return
		}
		if bySet[g.Set] == nil {
			bySet[g.Set] = g.IDs
		}
		g.IDs = bySet[g.Set]
		broken[line] = broken[line] || g.IDs == nil
	})
	return groups, broken
}

// groupNames leaves in each group only the first of the names that are always together. It returns them all, by that first.
func groupNames(groups []*record.Group) (peers map[string][]string) {
	classes := map[string]int{}
	lastClass := 0
	seen := map[uint64]bool{}
	for _, g := range groups {
		if seen[g.Set] {
			continue
		}
		seen[g.Set] = g.Set != 0 && g.IDs != nil
		split := map[int]int{} // the names in the group leave their class for a new one
		for _, name := range g.IDs {
			was := classes[name]
			if split[was] == 0 {
				lastClass++
				split[was] = lastClass
			}
			classes[name] = split[was]
		}
	}
	members := map[int][]string{}
	for name, class := range classes {
		members[class] = append(members[class], name)
	}
	peers = map[string][]string{}
	for _, names := range members {
		slices.Sort(names)
		peers[names[0]] = names
	}
	shortened := map[uint64][]string{}
	for _, g := range groups {
		if g.Set == 0 || shortened[g.Set] == nil {
			shortened[g.Set] = lists.Filter(g.IDs, func(name string) bool { return peers[name] != nil })
		}
		g.IDs = shortened[g.Set]
	}
	return peers
}
