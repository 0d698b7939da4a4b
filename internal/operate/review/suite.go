package review

import (
	"slices"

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

// Failures returns the lines that m fails.
func (s Suite) Failures(m *forecast.Model, cells *forecast.CellCache) []Result {
	var results []Result
	m = m.WithQueryAllow()
	cells.Use(m, func(list []*forecast.Client) {
		results, _ = (&Tester{m: m, cells: list}).run(s) // only a server can cause an error
	})
	return slices.DeleteFunc(results, func(r Result) bool { return r.Status != Failed })
}
