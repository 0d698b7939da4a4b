package history

import (
	"slices"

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

// restoreLists gives groups the lists that they only refer to. It returns the positions of the lines whose lists are lost.
func restoreLists(lines []*record.Line) (broken map[int]bool) {
	lists := map[uint64][]string{}
	eachGroup(lines, func(_ int, g *record.Group) {
		if g.Set != 0 && g.IDs != nil {
			lists[g.Set] = g.IDs
		}
	})
	broken = map[int]bool{}
	eachGroup(lines, func(line int, g *record.Group) {
		if g.Set != 0 {
			g.IDs = lists[g.Set]
			broken[line] = broken[line] || g.IDs == nil
		}
	})
	return broken
}

func isOfNames(g *record.Group) bool { return g.Kind == record.Name || g.Kind == record.UncheckedName }

// groupNames leaves in each group only the first of the names that are always together. It returns them all, by that first.
func groupNames(lines []*record.Line) (peers map[string][]string) {
	classes := map[string]int{}
	lastClass := 0
	seen := map[uint64]bool{}
	eachGroup(lines, func(_ int, g *record.Group) {
		if !isOfNames(g) || seen[g.Set] {
			return
		}
		seen[g.Set] = g.Set != 0
		split := map[int]int{} // the names in the group leave their class for a new one
		for _, name := range g.IDs {
			was := classes[name]
			if split[was] == 0 {
				lastClass++
				split[was] = lastClass
			}
			classes[name] = split[was]
		}
	})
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
	eachGroup(lines, func(_ int, g *record.Group) {
		if !isOfNames(g) {
			return
		}
		if g.Set == 0 || shortened[g.Set] == nil {
			shortened[g.Set] = slices.DeleteFunc(slices.Clone(g.IDs), func(name string) bool { return peers[name] == nil })
		}
		g.IDs = shortened[g.Set]
	})
	return peers
}
