//go:build linux

package main

import (
	"fmt"
	"testing"
)

func TestCompare(t *testing.T) {
	answers := func(siteOf func(query int) int) *sample {
		s := &sample{}
		for i := range checked {
			s.answers = append(s.answers, fmt.Sprintf("\tA\t%s.1; \tA\t%[1]s.2", sites[siteOf(i)%len(sites)].net))
		}
		return s
	}
	good, unsteered := answers(func(i int) int { return i }), answers(func(int) int { return 0 })
	nearly, wrong := answers(func(i int) int { return max(i, 1) }), answers(func(i int) int { return i + 1 })
	for name, c := range map[string]struct {
		got, first  *sample
		steered, ok bool
	}{
		"the same":              {good, good, false, true},
		"one plain one differs": {nearly, good, false, false},
		"one steered one":       {nearly, good, true, true},
		"other sites":           {wrong, good, true, false},
		"nobody steers":         {unsteered, unsteered, true, false},
	} {
		if err := c.got.compare(c.first, c.steered); (err == nil) != c.ok {
			t.Errorf("%s: compare returned %v; want success: %t", name, err, c.ok)
		}
	}
}
