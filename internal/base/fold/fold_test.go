package fold

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"geodns/tests/harness/suite"
)

// forDomains returns a line for each of n domains, which replaces the @ in text.
func forDomains(n int, text string) (lines []Line) {
	for i := range n {
		domain := fmt.Sprintf("c%d.example", i)
		lines = append(lines, Line{domain + ".", strings.ReplaceAll(text, "@", domain)})
	}
	return lines
}

func TestLines(t *testing.T) {
	const six = " (the same for 6 zones: c0.example., c1.example., c2.example. and 3 more)"
	for name, c := range map[string]struct {
		lines []Line
		want  []string
	}{
		"few": {forDomains(Few, "@"), []string{"c0.example", "c1.example", "c2.example", "c3.example", "c4.example"}},
		"many": {
			forDomains(6, "zones/@.zone: www.@. is bad"),
			[]string{"zones/c0.example.zone: www.c0.example. is bad" + six},
		},
		"an exception keeps its place": {
			slices.Insert(forDomains(6, "@ moves"), 3, Line{"x.example.", "x.example stays"}),
			[]string{"c0.example moves" + six, "x.example stays"},
		},
		"twice in each domain": {
			slices.Concat(forDomains(6, "bad"), forDomains(6, "bad"), forDomains(1, "bad")),
			[]string{"bad" + six, "bad" + six, "bad"},
		},
		"the domain is part of another name": {
			append(forDomains(6, "@ uses abc1.example"), Line{"ab.", "ab uses abc1.example"}),
			[]string{"c0.example uses abc1.example" + strings.NewReplacer("6", "7", "3", "4").Replace(six)},
		},
		"no domain": {slices.Repeat([]Line{{"", "x"}}, 6), slices.Repeat([]string{"x"}, 6)},
		"the root":  {[]Line{{".", "a."}}, []string{"a."}},
	} {
		if got := Lines(c.lines); !slices.Equal(got, c.want) {
			t.Errorf("%s: Lines() = %q, want %q", name, got, c.want)
		}
	}
}

// A reader must be able to rebuild every line from a group's example and its domains.
func TestNothingIsLost(t *testing.T) {
	r := suite.Rand(t, 1)
	texts := []string{"@ is down", "www.@ is down", "@ needs mx.example", "bad", "@ and @"}
	for range 200 {
		var lines []Line
		var want, got []string
		for range r.IntN(100) {
			line := forDomains(12, texts[r.IntN(len(texts))])[r.IntN(12)]
			lines, want = append(lines, line), append(want, line.Domain+line.Text)
		}
		for _, g := range ByDomain(lines, func(l Line) (string, string) { return l.Domain, l.Text }) {
			for _, domain := range g.Domains {
				from, to := strings.TrimSuffix(g.First().Domain, "."), strings.TrimSuffix(domain, ".")
				got = append(got, domain+strings.ReplaceAll(g.First().Text, from, to))
			}
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Fatalf("the groups stand for %q, want %q", got, want)
		}
	}
}

func TestByName(t *testing.T) {
	for domains, want := range map[int]string{
		Few: "",
		6:   "the same for 12 names in 6 zones: www.c0.example., www.c1.example., www.c2.example. and 9 more",
	} {
		names := slices.Concat(forDomains(domains, "www.@."), forDomains(domains, "shop.@."))
		groups := ByName(names, func(l Line) (string, string, string) { return l.Domain, l.Text, "switch " + l.Text })
		if got := groups[0].Summary(); got != want || AnyFolded(groups) != (len(groups) == 1) {
			t.Errorf("%d domains give %d groups, and the summary %q; want %q", domains, len(groups), got, want)
		}
	}
}
