package presubmit

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	codeRow     = regexp.MustCompile(`(\w+) += Of\w+\.(?:present|remembered)\(\s*"([^"]*)"`)
	literalCode = regexp.MustCompile(`(?:\bCode:\s+|\.Code =+ )("[^"]+")`)
)

// tooCostly is the one code without a case. Its cause is over 250,000 probe targets, which take minutes to load.
const tooCostly = "FleetRosterFull"

// untestedCodes lists the rows of the table of problem codes that no case has, or that repeat a code.
func untestedCodes(table, cases string) (findings []string) {
	seen := map[string]bool{}
	for _, row := range codeRow.FindAllStringSubmatch(table, -1) {
		name, code := row[1], row[2]
		if seen[code] {
			findings = append(findings, fmt.Sprintf("the code %s has two rows, want one", code))
		}
		seen[code] = true
		hasCase := regexp.MustCompile(`(?m)^\s*\{?code: +problem\.` + name + `,`).MatchString(cases)
		if !hasCase && name != tooCostly {
			findings = append(findings, fmt.Sprintf("problem.%s has no case in tests/monitoring/remedies; add one that follows its remedy", name))
		}
	}
	if len(seen) == 0 {
		return []string{"the table has no rows"}
	}
	return findings
}

func TestEveryProblemHasARemedyTest(t *testing.T) {
	dir := root(t)
	files, err := filepath.Glob(filepath.Join(dir, "tests/monitoring/remedies/*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	var cases strings.Builder
	for _, file := range files {
		cases.Write(read(t, file))
	}
	table := read(t, filepath.Join(dir, "internal/base/problem/codes.go"))
	for _, finding := range untestedCodes(string(table), cases.String()) {
		t.Error(finding)
	}
}

// A literal would compile, but it would be missing from the manual, the inventory and the remedy tests.
func TestProblemCodesComeFromTheTable(t *testing.T) {
	for _, p := range list(t) {
		if !p.ours() {
			continue
		}
		for _, file := range p.files() {
			text := string(read(t, file))
			if strings.HasSuffix(file, "_test.go") || !strings.Contains(text, "problem.Problem") {
				continue
			}
			for _, match := range literalCode.FindAllStringSubmatch(text, -1) {
				t.Errorf("%s has the code %s; use a row of internal/base/problem/codes.go", file, match[1])
			}
		}
	}
}

func TestUntestedCodes(t *testing.T) {
	const (
		table   = `Lost    = OfStore.present("lost", "It is lost.")` + "\n" + `LostAll = OfStore.remembered("lost-all", "All is lost.")`
		missing = "problem.Lost has no case in tests/monitoring/remedies; add one that follows its remedy"
		other   = "\t{code: problem.LostAll, play: f},\n"
	)
	for _, tt := range []struct {
		table, cases string
		want         []string
	}{
		{table, other + "\t{code: problem.Lost, play: f},\n", nil},
		{table, other, []string{missing}},
		{table, other + "\t// {code: problem.Lost, play: f},\n\ts.reportsOther(problem.Lost)\n", []string{missing}},
		{`LostAll = OfStore.present("a", "") LostAll = OfZones.remembered("a", "")`, other, []string{"the code a has two rows, want one"}},
		{"", other, []string{"the table has no rows"}},
	} {
		if got := untestedCodes(tt.table, tt.cases); !slices.Equal(got, tt.want) {
			t.Errorf("untestedCodes(%q, %q) = %q, want %q", tt.table, tt.cases, got, tt.want)
		}
	}
}
