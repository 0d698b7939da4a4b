package page

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

const day = 24 * time.Hour

// number formats a non-negative integer of any type with thousands separators.
func number(n any) string {
	s := fmt.Sprint(n)
	for i := len(s) - 3; i > 0; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// rate formats a rate, with one decimal place below 10 so that light traffic does not round to
// zero.
func rate(x float64) string {
	switch {
	case x > 0 && x < 0.05:
		return "<0.1"
	case x < 10:
		return strings.TrimSuffix(fmt.Sprintf("%.1f", x), ".0")
	}
	return number(int64(math.Round(x)))
}

func percent(x float64) string { return rate(x) + "\u00a0%" }

// share returns part as a percentage of whole, or 0 if whole is 0.
func share(part, whole float64) float64 {
	if whole <= 0 {
		return 0
	}
	return 100 * part / whole
}

func latency(seconds float64) string {
	if seconds < 1e-3 {
		return rate(seconds*1e6) + " µs"
	}
	return rate(seconds*1e3) + " ms"
}

// sentence capitalises a phrase, unless it starts with a domain name, and adds a full stop.
func sentence(s string) string {
	if word, _, _ := strings.Cut(s, " "); word != "" && !strings.ContainsAny(word, ".=") {
		first, n := utf8.DecodeRuneInString(s)
		s = string(unicode.ToUpper(first)) + s[n:]
	}
	return strings.TrimSuffix(s, ".") + "."
}

// shorten truncates a label, because SVG text does not wrap.
// It counts characters, unlike humanize.Clip.
func shorten(s string, limit int) string {
	if r := []rune(s); len(r) > limit {
		return string(r[:limit-1]) + "…"
	}
	return s
}

// folded splits a list into visible and collapsed items.
type folded[T any] struct{ Shown, More []T }

func fold[T any](list []T, shown int) folded[T] {
	shown = min(shown, len(list))
	return folded[T]{list[:shown], list[shown:]}
}

// groupBy groups items by key, in order of first appearance.
func groupBy[T any](list []T, key func(T) string) [][]T {
	var groups [][]T
	index := map[string]int{}
	for _, item := range list {
		k := key(item)
		if _, seen := index[k]; !seen {
			index[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], item)
	}
	return groups
}
