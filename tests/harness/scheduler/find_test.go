//go:build linux

package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/project"
)

func TestRandomTestsAreFound(t *testing.T) {
	const source = `package x
type world struct{}
type other struct{}
func (world) play(t *testing.T) { suite.Rand(t, 0) }
func (other) play(t *testing.T) {}
func seeded(t *testing.T)       { world{}.play(t); seeded(t) }
var table = []func(*testing.T){seeded}

func TestProperty(t *testing.T) { rapid.Check(t, nil) }
func TestByHelpers(t *testing.T) { t.Run("", func(t *testing.T) { seeded(t) }) }
func TestByTable(t *testing.T)  { table[0](t) }
func TestSameNames(t *testing.T) { seeded := other{}; seeded.play(t) }
func TestOfOtherPart(t *testing.T) { suite.Timings.Only(t); seeded(t) }
func TestMain(m *testing.M)     { seeded(nil) }
`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "x_test.go"), []byte(source), 0o644); err != nil {
		t.Fatal(err)
	}
	functions, err := functionsIn("internal/x", dir, []string{"x_test.go"})
	var got []string
	for _, f := range functions {
		if isProperty(f) {
			got = append(got, f.name)
		}
	}
	if want := []string{"TestProperty", "TestByHelpers", "TestByTable"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("the random tests are %v, %v; want %v", got, err, want)
	}
}

// A renamed test or helper must not empty a part, and no long or random test may be without a part.
func TestPartsCoverTheTree(t *testing.T) {
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	functions, err := findFunctions(t.Context(), project.Root())
	if err != nil {
		t.Fatal(err)
	}
	parts := allParts()
	marksCase := regexp.MustCompile(`\.(Only|Case)$`)
	for _, p := range parts {
		if !slices.ContainsFunc(functions, p.has) {
			t.Errorf("the part %s has no tests, want some", p.name)
		}
	}
	for _, f := range functions {
		isLong := slices.ContainsFunc(f.selectors, marksCase.MatchString)
		hasPart := slices.ContainsFunc(parts, func(p *part) bool { return p.has(f) })
		if isLong && !hasPart {
			t.Errorf("%s:%s has long cases, but no part of make conformance runs it", f.pkg, f.name)
		}
	}
	for _, id := range otherTimeLimits() {
		if !slices.ContainsFunc(functions, func(f function) bool { return f.pkg+":"+f.name == id }) {
			t.Errorf("otherTimeLimits lists %s, which does not exist; correct or remove it", id)
		}
	}
}
