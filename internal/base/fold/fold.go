// Package fold owns the rule by which reports say a thing once for many domains. Items that differ only in their
// domain become one example, with a count and a few names. Folding is for display: no decision may depend on it.
package fold

import (
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

const (
	// Few is the number of domains that still get a line each.
	Few = 5
	// named is the number of domains that a summary names.
	named = 3
)

// Group is one item, or the items of more than Few domains that differ only in the domain.
type Group[T any] struct {
	Items []T
	// Domains lists the domains of the items, each once.
	Domains []string
	// Names has the name of each item, if ByName has folded them.
	Names []string
	// Partial may be set by a caller whose list was truncated, so that the group may have more items.
	Partial bool
}

// First returns the item that stands for the group.
func (g Group[T]) First() T { return g.Items[0] }

// IsFolded reports whether the group has more than one item.
func (g Group[T]) IsFolded() bool { return len(g.Items) > 1 }

// Summary returns the words that follow the first item, such as "the same for 300 zones: a, b, c and 297 more".
// It returns "" for a single item.
func (g Group[T]) Summary() string {
	start := "the same for "
	if g.Partial {
		start += "at least "
	}
	switch {
	case !g.IsFolded():
		return ""
	case g.Names == nil:
		return start + CountZones(g.Domains)
	}
	return start + humanize.Count(len(g.Names), "name") + " in " + humanize.Count(len(g.Domains), "zone") + ": " + humanize.List(g.Names, named)
}

// Annotate adds the summary in brackets to the first item's text.
func (g Group[T]) Annotate(text string) string { return text + humanize.Aside(g.Summary()) }

// CountZones returns a count with a few names, such as "300 zones: a, b, c and 297 more".
func CountZones(domains []string) string {
	return humanize.Count(len(domains), "zone") + ": " + humanize.List(domains, named)
}

// AnyFolded reports whether some group has more than one item.
func AnyFolded[T any](groups []Group[T]) bool { return slices.ContainsFunc(groups, Group[T].IsFolded) }

// ByDomain groups the items whose keys are equal apart from their domain. A key must have all that a reader needs of its
// item. An item without a domain stays alone. The order is kept, and a group takes the place of its first item.
func ByDomain[T any](items []T, describe func(T) (domain, key string)) []Group[T] {
	repeats := map[member]int{}
	return collect(items, lists.Map(items, func(item T) member {
		domain, key := describe(item)
		m := member{domain: domain, likeness: likeness{key: blank(key, domain)}}
		repeats[m]++
		m.repeat = repeats[m]
		return m
	}))
}

// ByName is like ByDomain for items that are about one name each. It also groups names whose first labels differ,
// such as www.a.example and shop.b.example.
func ByName[T any](items []T, describe func(T) (domain, name, key string)) []Group[T] {
	return collect(items, lists.Map(items, func(item T) member {
		domain, name, key := describe(item)
		return member{domain, name, likeness{key: blank(key, name)}}
	}))
}

// member describes an item.
type member struct {
	domain, name string
	likeness
}

// likeness is equal for the items of a group.
type likeness struct {
	key string
	// repeat makes a domain's second item with a key join the second items of other domains, so that it is not lost.
	repeat int
}

func collect[T any](items []T, members []member) (groups []Group[T]) {
	domains, seen := map[likeness][]string{}, map[member]bool{}
	for _, m := range members {
		if m.name = ""; m.domain != "" && !seen[m] {
			seen[m] = true
			domains[m.likeness] = append(domains[m.likeness], m.domain)
		}
	}
	places := map[likeness]int{}
	for i, m := range members {
		if m.domain == "" || len(domains[m.likeness]) <= Few {
			groups = append(groups, Group[T]{Items: items[i : i+1 : i+1], Domains: []string{m.domain}})
			continue
		}
		if _, found := places[m.likeness]; !found {
			places[m.likeness] = len(groups)
			groups = append(groups, Group[T]{Domains: domains[m.likeness]})
		}
		g := &groups[places[m.likeness]]
		g.Items = append(g.Items, items[i])
		if m.name != "" {
			g.Names = append(g.Names, m.name)
		}
	}
	return groups
}

// Line is a text about one domain, or about none.
type Line struct{ Domain, Text string }

// Lines folds texts. Each group becomes its first text, with the summary in brackets.
func Lines(lines []Line) (texts []string) {
	for _, g := range ByDomain(lines, func(l Line) (string, string) { return l.Domain, l.Text }) {
		texts = append(texts, g.Annotate(g.First().Text))
	}
	return texts
}

// blank replaces a domain wherever text has it as whole labels. That includes the names below it, and its file's name.
func blank(text, domain string) string {
	domain = strings.TrimSuffix(domain, ".")
	if domain == "" {
		return text
	}
	var b strings.Builder
	for done, from := 0, 0; ; {
		i := strings.Index(text[from:], domain)
		if i < 0 {
			return b.String() + text[done:]
		}
		start, end := from+i, from+i+len(domain)
		if isInLabel(text, start-1) || isInLabel(text, end) {
			from = start + 1
			continue
		}
		b.WriteString(text[done:start])
		b.WriteByte(0)
		done, from = end, end
	}
}

func isInLabel(text string, i int) bool {
	if i < 0 || i >= len(text) {
		return false
	}
	c := text[i]
	return c == '-' || ('0' <= c && c <= '9') || ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z')
}
