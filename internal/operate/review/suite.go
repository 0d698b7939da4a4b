package review

import (
	"fmt"
	"slices"

	"geodns/internal/base/mistake"
	"geodns/internal/operate/forecast"
)

// Suite is a parsed expectation file, for testing many versions of a zone.
type Suite struct {
	file  string
	apex  []byte
	lines []expectation
}

// Parse reads the expectations in data. If it returns an error, the Suite has the lines that are valid.
func Parse(file string, data, apex []byte) (Suite, error) {
	lines, err := parse(file, data, apex)
	return Suite{file, slices.Clone(apex), lines}, err
}

// Select returns the lines whose name, in lower-case wire form, is wanted, and whether there are any.
func (s Suite) Select(wanted func(name string) bool) (Suite, bool) {
	some := Suite{file: s.file, apex: s.apex}
	for i := range s.lines {
		if wanted(s.lines[i].Name) {
			some.lines = append(some.lines, s.lines[i])
		}
	}
	return some, some.lines != nil
}

// Flaws returns the lines that m fails. m must apply query-allow.
func (s Suite) Flaws(m *forecast.Model, cells *forecast.CellCache) []mistake.Flaw {
	var results []Result
	cells.Use(m, func(crowds *forecast.Crowds) {
		results, _ = (&Tester{m: m, crowds: crowds}).run(s) // only a server can cause an error
	})
	return Flaws(results)
}

// Flaws returns the failed results, for mistake.Decide.
func Flaws(results []Result) (list []mistake.Flaw) {
	for i := range results {
		if r := &results[i]; r.Status == Failed {
			list = append(list, mistake.Flaw{
				Summary: mistake.FailsTest, ID: r.File + ": " + r.Text, RefusedFrom: mistake.Refuse,
				Text: fmt.Sprintf("%s:%d: failed: %s: %s", r.File, r.Line, r.Text, r.Why),
			})
		}
	}
	return list
}
