package review

import (
	"fmt"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review"
	"geodns/internal/base/fold"
	"geodns/internal/base/lists"
)

// This file decides which parts of a diff are the same for many zones.

// findZones returns a function that gives the closest zone of a name in either version, or "".
func findZones(before, after *offline.Version) func(name string) string {
	return func(name string) string {
		for ; name != ""; _, name, _ = strings.Cut(name, ".") {
			if before.Model.Zones[name] != nil || after.Model.Zones[name] != nil {
				return name
			}
		}
		return ""
	}
}

func (w *diffPrinter) foldZones(list []review.ZoneDiff) []fold.Group[review.ZoneDiff] {
	return fold.ByDomain(list, func(z review.ZoneDiff) (string, string) {
		if len(list) <= fold.Few { // one zone can have a million changes
			return "", ""
		}
		return w.Foldable(z.Zone), fmt.Sprint(z.Removed, z.Added, z.Defaults)
	})
}

func (w *diffPrinter) foldHolds(list []review.Hold) []fold.Group[review.Hold] {
	return fold.ByDomain(list, func(h review.Hold) (string, string) { return w.Foldable(h.Zone), fmt.Sprint(h) })
}

func (w *diffPrinter) foldAddresses(list []review.AddressMove) []fold.Group[review.AddressMove] {
	return fold.ByName(list, func(m review.AddressMove) (domain, name, key string) {
		return w.Foldable(w.zoneOf(m.Name)), m.Name, fmt.Sprint(m.Type, m.From, m.To, m.Place)
	})
}

func (w *diffPrinter) foldNames(list []review.NameDiff) []fold.Group[review.NameDiff] {
	describeMove := func(m review.Move) string {
		countries := lists.Map(m.Countries, func(c review.CountryShare) string { return c.Country })
		slices.Sort(countries)
		return fmt.Sprint([]string{m.Down, m.From, m.To, shareText(m.Percent)}, m.Everyone, countries, m.Networks)
	}
	describeSite := func(s review.SiteDiff) string { return s.Site + " " + shareText(s.Before) + shareText(s.After) }
	return fold.ByName(list, func(n review.NameDiff) (domain, name, key string) {
		key = fmt.Sprint(n.Type, n.New, n.ACLChange, shareText(n.Percent),
			lists.Map(n.Moves, describeMove), lists.Map(n.Fallbacks, describeMove), lists.Map(n.Sites, describeSite))
		return w.Foldable(w.zoneOf(n.Name)), n.Name, key
	})
}

// isAboutManyZones reports whether a diff changes the records or the answers of more than a few zones.
func (w *diffPrinter) isAboutManyZones(d *review.Diff) bool {
	zones := map[string]bool{}
	for _, z := range d.Zones {
		zones[z.Zone] = true
	}
	for _, n := range d.Names {
		zones[w.zoneOf(n.Name)] = true
	}
	for _, m := range d.Addresses {
		zones[w.zoneOf(m.Name)] = true
	}
	return len(zones) > fold.Few
}

// printGroups prints the first groups, and counts the items of the others.
func printGroups[T any](w *diffPrinter, groups []fold.Group[T], what string, printGroup func(fold.Group[T])) {
	all := 0
	for i, g := range groups {
		if all += len(g.Items); i < w.most {
			printGroup(g)
		}
	}
	w.omitted(all, countShown(w, groups), what)
}

// countShown returns the number of items in the groups that are printed.
func countShown[T any](w *diffPrinter, groups []fold.Group[T]) (n int) {
	for _, g := range term.FirstOf(groups, w.most) {
		n += len(g.Items)
	}
	return n
}
