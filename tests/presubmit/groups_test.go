package presubmit

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// groups lists the directories in internal. A group imports only the ones before it.
var groups = []string{"base", "dns", "config", "control", "geo", "health", "steer", "resolver", "zonestore", "server", "change", "transfer", "cluster", "service", "analyze", "status", "daemon", "tools"}

// groupOf returns the position of a package's group, or -1 if the group is not listed.
func groupOf(importPath string) (position int, internal bool) {
	name, internal := strings.CutPrefix(importPath, module+"internal/")
	group, _, _ := strings.Cut(name, "/")
	return slices.Index(groups, group), internal
}

// againstOrder lists the packages outside the groups, and the imports of later groups.
func againstOrder(all map[string]*pkg) (problems []string) {
	for _, p := range all {
		from, internal := groupOf(p.ImportPath)
		if internal && from < 0 {
			problems = append(problems, p.name()+" is in none of the groups")
			continue
		}
		for _, path := range p.Imports {
			if to, _ := groupOf(path); internal && to > from {
				problems = append(problems, fmt.Sprintf("%s imports the later group %s", p.name(), groups[to]))
			}
		}
	}
	slices.Sort(problems)
	return problems
}

func TestGroups(t *testing.T) {
	for _, problem := range againstOrder(list(t)) {
		t.Error(problem)
	}
}

func TestGroupChecker(t *testing.T) {
	got := againstOrder(map[string]*pkg{
		"a": {ImportPath: "geodns/internal/attic"},
		"b": {ImportPath: "geodns/internal/dns/zone", Imports: []string{"fmt", "geodns/internal/base/humanize", "geodns/internal/steer/snapshot"}},
		"d": {ImportPath: "geodns/internal/analyze/check", Imports: []string{"geodns/internal/status/overview"}},
		"c": {ImportPath: "geodns/cmd/geodns", Imports: []string{"geodns/internal/daemon"}},
	})
	want := []string{
		"internal/analyze/check imports the later group status",
		"internal/attic is in none of the groups",
		"internal/dns/zone imports the later group steer",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
