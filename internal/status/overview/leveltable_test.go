package overview

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"geodns/internal/control"
	"geodns/tests/harness/project"
)

const waitRow = "The kind's wait is not over"

// factsOfRows translates the first column of the manual's tables.
func factsOfRows() map[string]func(*facts) {
	const ownFault = "It is the [own fault](many-domains.md#alerts) of zones with `critical: false`"
	return map[string]func(*facts){
		"All failed nodes pass their probes again, and no name lacks them": func(f *facts) { f.nodesReturn = true },
		"No node can serve some users":                                     func(f *facts) { f.effect = unserved },
		"A name server still steers users to the lost site":                func(f *facts) { f.effect = sentToLostSite },
		"The deadline is near":                                             func(f *facts) { f.deadlineIsNear = true },
		"Another member reports the incident":                              func(f *facts) { f.fromPeer = true },
		"Some answers still lead to failed nodes":                          func(f *facts) { f.effect = sentToFailedNodes },
		"Users go to another site, or further nodes are drained or busy":   func(f *facts) { f.effect = shortOfNodes },
		"No address of the ALIAS target is known":                          func(f *facts) { f.effect = missAliasTarget },
		"`failover=manual` keeps users on drained nodes that work":         func(f *facts) { f.effect = keptOnDrained },
		waitRow: func(f *facts) { f.age = 0 },
		"A secondary keeps catching up on many zones, for at most a minute": func(f *facts) { f.catchesUp = true },
		"Most sites do not see the failures":                                func(f *facts) { f.outvoted = true },
		"The drained node was removed":                                      func(f *facts) { f.nodeRetired = true },
		"The drain names nothing that is being served":                      func(f *facts) { f.drainUnmatched = true },
		"A name has no live node, but its answered nodes pass their probes": func(f *facts) { f.answeredNodesPass = true },
		ownFault: func(f *facts) { f.onlyNonCritical = true },
		"Only one resolver shows it, and the other members are stopped": func(f *facts) { f.unconfirmed = true },
		"Its cause is the planned stop of a member":                     func(f *facts) { f.followsStop = true },
	}
}

func readLevelRows(t *testing.T, header string) (rows [][]string) {
	page, err := os.ReadFile(project.Path("docs/incidents.md"))
	_, rest, found := strings.Cut(string(page), header+"\n|---|---|---|\n")
	if !found {
		t.Fatalf("docs/incidents.md lacks the table %s (%v)", header, err)
	}
	table, _, _ := strings.Cut(rest, "\n\n")
	for line := range strings.Lines(table) {
		row := strings.Split(strings.Trim(line, "| \n"), " | ")
		if factsOfRows()[row[0]] == nil {
			t.Fatalf("the manual has the row %q; add it to factsOfRows", row[0])
		}
		rows = append(rows, row)
	}
	return rows
}

// Each row must win over each later one, and then be lowered as the second table says.
func TestManualPredictsLevels(t *testing.T) {
	replacing := readLevelRows(t, "| fact | kinds | level |")
	lowering := readLevelRows(t, "| fact | from | to |")
	// Each field has one row, except for effect, which has one for each value.
	if got, want := len(replacing)+len(lowering), reflect.TypeFor[facts]().NumField()-1+int(unserved); got != want {
		t.Errorf("the manual has %d rows, want one for each of %d facts", got, want)
	}
	set := factsOfRows()
	for name, k := range kinds() {
		expect := func(f facts, want string) {
			if got := chooseLevel(k, f); got != control.Level(want) {
				t.Fatalf("%s with %+v has the level %s, but the manual says %s", name, f, got, want)
			}
		}
		expect(facts{age: day}, string(k.level))
		rows := where(replacing, func(row []string) bool { return row[0] != waitRow || k.patience > 0 })
		for i, row := range rows {
			want := strings.Replace(row[2], "usual", string(k.level), 1)
			for _, later := range rows[i:] {
				f := facts{age: day}
				set[later[0]](&f)
				set[row[0]](&f)
				expect(f, want)
				for _, limit := range lowering {
					lowered := f
					set[limit[0]](&lowered)
					expect(lowered, strings.Replace(want, limit[1], limit[2], 1))
				}
			}
		}
	}
}

func TestFindersAndWordsSetNoLevel(t *testing.T) {
	setsLevel := regexp.MustCompile(`\bLevel(:|(, \S+)? = ).*`)
	for _, pattern := range []string{"find_*.go", "simple_*.go", "words*.go", "incidents.go", "hidden.go", "causes*.go"} {
		files, err := filepath.Glob(pattern)
		if len(files) == 0 {
			t.Fatalf("no file matches %s (%v)", pattern, err)
		}
		for _, file := range files {
			if source, err := os.ReadFile(file); err != nil || setsLevel.Match(source) {
				t.Errorf("%s has %q (%v), want a fact for chooseLevel instead", file, setsLevel.Find(source), err)
			}
		}
	}
}
