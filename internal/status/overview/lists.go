package overview

import (
	"maps"
	"slices"

	"geodns/internal/base/lists"
)

func first[T any](list []T, n int) []T { return list[:min(n, len(list))] }

func where[T any](list []T, keep func(T) bool) []T {
	return lists.Filter(list, keep)
}

// gather joins the parts of all entries.
func gather[T, P any](list []T, partsOf func(T) []P) (parts []P) {
	for _, x := range list {
		parts = append(parts, partsOf(x)...)
	}
	return parts
}

// prefer is like where, but returns the whole list if nothing matches.
func prefer[T any](list []T, keep func(T) bool) []T {
	if kept := where(list, keep); kept != nil {
		return kept
	}
	return list
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// allAre reports whether there are entries, and all of them meet a condition.
func allAre[T any](list []T, is func(T) bool) bool {
	return len(list) > 0 && !slices.ContainsFunc(list, func(x T) bool { return !is(x) })
}

// groupBy splits a list into the entries with the same key, in the order of the keys.
func groupBy[T any](list []T, keyOf func(T) string) [][]T {
	groups := map[string][]T{}
	for _, x := range list {
		key := keyOf(x)
		groups[key] = append(groups[key], x)
	}
	return lists.Map(slices.Sorted(maps.Keys(groups)), func(key string) []T { return groups[key] })
}

func last[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

func setOf[T comparable](list []T) map[T]bool {
	set := map[T]bool{}
	for _, x := range list {
		set[x] = true
	}
	return set
}

// sortedSet returns a sorted copy without duplicates.
func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }
