// Package lists owns the operations on slices that package slices lacks.
package lists

import (
	"fmt"
	"slices"
)

// Map returns the result of f for each item. It returns nil for an empty list, which is null in JSON.
func Map[T, R any](list []T, f func(T) R) []R {
	results := slices.Grow([]R(nil), len(list))
	for _, item := range list {
		results = append(results, f(item))
	}
	return results
}

// Strings returns the text of each item.
func Strings[T fmt.Stringer](list []T) []string { return Map(list, T.String) }

// AppendNew appends an item unless the list already contains it.
func AppendNew[T comparable](list []T, item T) []T {
	if slices.Contains(list, item) {
		return list
	}
	return append(list, item)
}

// Filter returns a new list of the items that are wanted, or nil.
func Filter[T any](list []T, wanted func(T) bool) (kept []T) {
	for _, item := range list {
		if wanted(item) {
			kept = append(kept, item)
		}
	}
	return kept
}
