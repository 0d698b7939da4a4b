package history

import (
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/status/record"
)

func TestSpansEqualSetsOfMoments(t *testing.T) {
	const end = 40
	drawn := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) span {
		return span{record.Time(rapid.IntRange(0, end).Draw(t, "from")), record.Time(rapid.IntRange(0, end).Draw(t, "to"))}
	}), 0, 6)
	contains := func(list []span, at record.Time) (found bool) {
		for _, s := range list {
			found = found || (s.from <= at && at < s.to)
		}
		return found
	}
	rapid.Check(t, func(t *rapid.T) {
		rawA, rawB := drawn.Draw(t, "a"), drawn.Draw(t, "b")
		a, b := unite(rawA), unite(rawB)
		var length record.Time
		for at := range record.Time(end) {
			inA, inB := contains(rawA, at), contains(rawB, at)
			got := [4]bool{a.has(at), unite(a, b).has(at), a.within(b...).has(at), a.without(b).has(at)}
			if want := [4]bool{inA, inA || inB, inA && inB, inA && !inB}; got != want {
				t.Fatalf("at %d, a and its union, intersection and difference with b give %v, want %v", at, got, want)
			}
			if inA {
				length++
			}
		}
		if a.length() != length {
			t.Fatalf("the length is %d, want %d", a.length(), length)
		}
	})
}
