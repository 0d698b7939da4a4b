package releases

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/health"
	"geodns/internal/zonestore"
	"geodns/tests/harness"
	"geodns/tests/harness/project"
	"geodns/tests/harness/suite"
)

// TestStores starts this build on the files of each fixture, and compares what it shows with what
// the fixture's own binary showed. To add a fixture:
//
//	GEODNS_TEST_RECORD=1.5=$PWD/bin/geodns go test ./tests/install/releases -count=1 -run TestStores
func TestStores(t *testing.T) {
	if name, binary, ok := strings.Cut(os.Getenv("GEODNS_TEST_RECORD"), "="); ok {
		recordFixture(t, name, binary)
		return
	}
	startNodes(t)
	fixtures, err := filepath.Glob("testdata/store-*.tar.gz")
	must(t, err)
	for minor := range currentMinor(t) + 1 {
		if prefix := fmt.Sprintf("testdata/store-1.%d", minor); !slices.ContainsFunc(fixtures, func(f string) bool { return strings.HasPrefix(f, prefix) }) {
			t.Errorf("store format 1.%d has no fixture", minor)
		}
	}
	for i, fixture := range fixtures {
		t.Run(nameOf(fixture), func(t *testing.T) {
			suite.Extra.Case(t, !superseded(fixture, fixtures)) // the release's fixture has the same format
			t.Parallel()
			geography := ""
			if i > 0 { // the built-in data takes most of each start, so only one fixture loads it
				geography = harness.TinyGeography(t)
			}
			reopen(t, fixture, geography)
		})
	}
}

func nameOf(fixture string) string { return strings.TrimSuffix(filepath.Base(fixture), ".tar.gz") }

// superseded reports whether a fixture was recorded before the release of its format, and that release has
// a fixture too. For example, store-1.8-1.2.0 supersedes store-1.8.
func superseded(fixture string, all []string) bool {
	return slices.ContainsFunc(all, func(other string) bool { return strings.HasPrefix(nameOf(other), nameOf(fixture)+"-") })
}

func currentMinor(t *testing.T) (minor int) {
	source, err := os.ReadFile(project.Path("internal/zonestore/store.go"))
	must(t, err)
	_, err = fmt.Sscanf(regexp.MustCompile(`layoutMinor = \d+`).FindString(string(source)), "layoutMinor = %d", &minor)
	must(t, err)
	return minor
}

func reopen(t *testing.T, fixture, settings string) {
	both := newPair(t, target.Binary)
	both.settings = settings
	harness.MustRun(t, "tar", "xzf", fixture, "--no-same-owner", "-C", both.dir)
	text, err := os.ReadFile(filepath.Join(both.dir, "shown.json"))
	must(t, err)
	var shown map[string]state
	must(t, json.Unmarshal(text, &shown))

	hadHistory := keepsHistory(both.primary)
	// The secondary starts first, so that it has only its store. The second start reads what the first wrote.
	for _, role := range []string{"secondary", "primary"} {
		s := map[string]*server{"primary": both.primary, "secondary": both.secondary}[role]
		want, ok := shown[role]
		if !ok {
			continue
		}
		compareVerdicts(t, s, want.Targets)
		for start := range 2 {
			both.start(s)
			s.until("all nodes are probed", func() bool {
				return !slices.ContainsFunc(s.nodes().Targets, func(n probed) bool { return (n.Verdict == "up") == strings.HasPrefix(n.Address, "127.28.1.12") })
			})
			compare(t, fmt.Sprintf("%s, start %d", role, start+1), want, s.state(len(want.Zones) > 0))
			s.Stop()
		}
	}
	if _, ok := shown["secondary"]; !ok {
		return
	}
	// Both continue from there.
	p, s := both.primary, both.secondary
	both.start(p)
	both.start(s)
	if hadHistory {
		awaitHistory(p)
	}
	p.command("undrain tyo")
	s.until("the drain has ended", func() bool { return strings.Contains(s.addresses("www.steer.example."), "127.28.3.10") })
	s.until("the serials agree", func() bool { return maps.Equal(s.serials(), p.serials()) })
	for zone := range p.serials() {
		a, b := p.transfer(zone, 0), s.transfer(zone, 0)
		if slices.Sort(a); !slices.Equal(a, slices.Sorted(slices.Values(b))) {
			t.Errorf("%s: the primary has %q, the secondary %q", zone, a, b)
		}
	}
}

// compareVerdicts reads a copy of the store itself, because a server replaces old verdicts at once.
func compareVerdicts(t *testing.T, s *server, want []probed) {
	path := filepath.Join(t.TempDir(), "geodns.db")
	harness.MustRun(t, "cp", filepath.Join(s.Dir, "geodns.db"), path)
	store, err := zonestore.Open(path, slog.New(slog.DiscardHandler))
	must(t, err)
	defer store.Close()
	stored, err := store.Verdicts()
	must(t, err)
	if len(want) == 0 {
		t.Error("the fixture has no verdicts")
	}
	for _, w := range want {
		if !slices.ContainsFunc(stored, func(v zonestore.Verdict) bool {
			return v.Addr.String() == strings.Split(w.Address, ":")[0] && health.State(v.State).String() == w.Verdict && second(v.Since).Equal(second(w.Since))
		}) {
			t.Errorf("the verdict %+v is not among %+v", w, stored)
		}
	}
}

func compare(t *testing.T, where string, want, got state) {
	contains(t, where+": drains", want.Drains, got.Drains)
	contains(t, where+": failovers", want.Sides, got.Sides)
	if len(got.Drains) != len(want.Drains) || !maps.Equal(want.Answers, got.Answers) {
		t.Errorf("%s: got %+v and %v, want %+v and %v", where, got.Drains, got.Answers, want.Drains, want.Answers)
	}
	for name, w := range want.Zones {
		g, where := got.Zones[name], where+": "+name
		if g == nil || g.Serial < w.Serial {
			t.Errorf("%s: got %+v, want serial %d", where, g, w.Serial)
			continue
		}
		a, b := w.Records, g.Records
		if g.Serial > w.Serial { // a release may add tags to _state records, in a new version
			a, b = withoutGenerated(a), withoutGenerated(b)
		}
		if !slices.Equal(a, b) {
			t.Errorf("%s: got the records %q, want %q", where, b, a)
		}
		contains(t, where+": history", w.Versions, g.Versions)
		// No IXFR leads across the version that replaces the copies of release 1.8.0. The history has shown the same changes.
		renewed := slices.ContainsFunc(g.Versions, func(v version) bool { return v.Note == zonestore.NoteStripChanged })
		if len(w.IXFR) > 0 && !renewed {
			contains(t, where+": IXFR", withoutGenerated(w.IXFR), g.IXFR)
		}
	}
}

func withoutGenerated(records []string) []string {
	generated := regexp.MustCompile(`(^|\.)_state\.| IN (SOA|ZONEMD|RRSIG|NSEC|CDS|CDNSKEY) |\._sigs\.`)
	return slices.DeleteFunc(slices.Clone(records), generated.MatchString)
}

func contains[T any](t *testing.T, where string, want, got []T) {
	t.Helper()
	for _, w := range want {
		if !slices.ContainsFunc(got, func(g T) bool { return reflect.DeepEqual(g, w) }) {
			t.Errorf("%s: lost %+v\ngot %+v", where, w, got)
			return
		}
	}
}
