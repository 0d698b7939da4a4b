package history

import (
	"slices"

	"geodns/internal/status/record"
)

// followRenames gives a renamed site its new ID in the earlier lines too, so that it keeps its past.
func followRenames(lines []*record.Line) {
	renames := findRenames(lines)
	if len(renames) == 0 {
		return
	}
	for _, l := range lines {
		for _, r := range renames { // oldest first, so that a site can be renamed twice
			if r.server == l.Server && l.At < r.at {
				r.apply(l)
			}
		}
	}
	// The line with the renaming must not end what has just begun.
	for _, r := range renames {
		isOfOldID := func(g record.Group) bool { return isOfSite(&g) && slices.Contains(g.IDs, r.from) }
		r.line.Removed = slices.DeleteFunc(r.line.Removed, isOfOldID)
		for i := range r.line.Ended {
			r.applyToGroup(&r.line.Ended[i])
		}
	}
}

// rename is a line in which one server replaced a site by another with its nodes.
type rename struct {
	line     *record.Line
	server   string
	at       record.Time
	from, to string
}

func isOfSite(g *record.Group) bool { return g.Kind == record.Site || g.Kind == record.SiteDrain }

func findRenames(lines []*record.Line) (list []rename) {
	sites := map[[2]string]string{} // by server and node
	for _, l := range lines {
		for node, g := range subjectsOf(l.Added) {
			if node.Kind != record.Node {
				continue
			}
			key := [2]string{l.Server, node.ID}
			r := rename{l, l.Server, l.At, sites[key], g.Site}
			sites[key] = g.Site
			if r.from != r.to && !slices.Contains(list, r) && hasSite(l.Added, r.to) && isRemoved(l, r.from) {
				list = append(list, r)
			}
		}
	}
	return list
}

func hasSite(groups []record.Group, id string) bool {
	return slices.ContainsFunc(groups, func(g record.Group) bool { return g.Kind == record.Site && slices.Contains(g.IDs, id) })
}

func isRemoved(l *record.Line, site string) bool {
	return hasSite(l.Removed, site) || (l.Inventory && site != "" && !hasSite(l.Added, site))
}

func (r rename) apply(l *record.Line) {
	eachGroup([]*record.Line{l}, func(_ int, g *record.Group) { r.applyToGroup(g) })
	for i := range l.Events {
		if e := &l.Events[i]; (e.Act == record.DrainSet || e.Act == record.DrainCancelled) && slices.Equal(e.Subjects, []string{r.from}) {
			e.Subjects = []string{r.to}
		}
	}
}

func (r rename) applyToGroup(g *record.Group) {
	if isOfSite(g) && slices.Equal(g.IDs, []string{r.from}) {
		g.IDs = []string{r.to}
	}
	if g.Site == r.from {
		g.Site = r.to
	}
}
