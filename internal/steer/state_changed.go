package steer

import (
	"slices"

	"geodns/internal/base/paged"
)

// EachChanged calls f with each rule of old and lp that may answer differently in the other, given the same
// verdicts. Either may be nil, and a rule may repeat. The rules that a revision shares cost nearly nothing.
func EachChanged(old, lp *LiveProgram, f func(*Rule)) {
	if old == lp {
		return
	}
	// Slots and drains belong to the whole program, so a change to them can affect any rule.
	all := old == nil || lp == nil || !sameSlots(old.Slots, lp.Slots) || !sameBits(old.Drained, lp.Drained)
	spillChanged := !all && !slices.Equal(old.Spill, lp.Spill)
	for _, p := range [...]*LiveProgram{old, lp} {
		if p == nil {
			continue
		}
		if all || spillChanged {
			for _, r := range p.rules.All {
				if all || r.Spreads() { // Spill affects only the rules that shed load
					f(r)
				}
			}
		}
		// Vacant policies have no numbers, so they cannot be compared one by one.
		if all || old.Program != lp.Program {
			p.VacantRules(func(r *Rule) bool { f(r); return true })
		}
	}
	if all {
		return
	}
	// The rest is stored by rule number, in pages that the two programs share unless they have changed.
	numbered := func(i int) {
		for _, p := range [...]*LiveProgram{old, lp} {
			if i < p.rules.Len() {
				f(p.Rule(i))
			}
		}
	}
	paged.EachChanged(&old.rules, &lp.rules, numbered)
	paged.EachChanged(&old.States, &lp.States, numbered)
	paged.EachChanged(&old.Now, &lp.Now, numbered)
	paged.EachChanged(&old.Until, &lp.Until, numbered)
}

// sameSlots reports whether the targets that two programs have in common are bound alike.
func sameSlots(a, b []uint32) bool {
	n := min(len(a), len(b))
	if n == 0 {
		return len(a) == len(b)
	}
	return &a[0] == &b[0] || slices.Equal(a[:n], b[:n])
}

func sameBits(a, b []uint64) bool {
	n := min(len(a), len(b))
	set := func(word uint64) bool { return word != 0 }
	return slices.Equal(a[:n], b[:n]) && !slices.ContainsFunc(a[n:], set) && !slices.ContainsFunc(b[n:], set)
}
