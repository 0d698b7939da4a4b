package differential

import (
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	queriesPerZone = 400
	zonesPerStart  = 250
	// clients is the number of zones that are queried at once.
	clients = 6
	// mostShrunk limits the differences to shrink, because each step restarts two servers.
	mostShrunk = 3
	// mostListed limits the differences to log.
	mostListed = 200
	// longRun is the number of queries in which every rule must be needed.
	longRun = 2_000_000
	// rareRule applies to so few zones that even a long run may not need it.
	rareRule = "occluded-glue"
)

var target harness.Target

func TestMain(m *testing.M) {
	debug.SetGCPercent(400)
	os.Exit(harness.Main(m, &target))
}

func needGeodns(t *testing.T) {
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	if target.Kind != harness.Geodns {
		t.Skip("the rules describe differences from geodns")
	}
}

// survey visits the exchanges for the zones first to end-1 of a seed.
func survey(t *testing.T, seed, first, end int, visit func(*exchange)) {
	var samples []*sample
	for n := first; n < end; n++ {
		samples = append(samples, drawSample(t, seed, n))
	}
	visitAll(t, samples, visit)
}

// visitAll serves the samples on all servers, and visits one exchange at a time.
func visitAll(t *testing.T, samples []*sample, visit func(*exchange)) {
	var servers []*harness.Server
	for _, kind := range []harness.Kind{harness.Geodns, harness.Knot, harness.NSD, harness.BIND} {
		server, stop := start(t, kind, samples...)
		defer stop()
		servers = append(servers, server)
	}
	var running sync.WaitGroup
	var visiting sync.Mutex
	for part := range slices.Chunk(samples, len(samples)/clients+1) {
		running.Go(func() {
			for _, s := range part {
				all, err := s.exchanges(servers[0], servers[1:]...)
				if err != nil {
					t.Errorf("querying the servers failed: %v\nzone:\n%s", err, s.source.Text())
					return
				}
				visiting.Lock()
				for i := range all {
					visit(&all[i])
				}
				visiting.Unlock()
			}
		})
	}
	running.Wait()
}

func TestDifferential(t *testing.T) {
	needGeodns(t)
	seed := int(suite.Seed(t))
	zones := (suite.Count(t, 16_000, 50_000) + queriesPerZone - 1) / queriesPerZone
	counts, examples := map[string]int{}, map[finding]exchange{}
	for first := 0; first < zones; first += zonesPerStart {
		t.Run(fmt.Sprint("from-z", first), func(t *testing.T) {
			survey(t, seed, first, min(first+zonesPerStart, zones), func(x *exchange) {
				counts["queries"]++
				for _, f := range x.findings(counts) {
					counts["unexplained"]++
					if counts["unexplained"] <= mostListed {
						t.Logf("%s differs from %s in %s for %+v", f.what, f.peer, x.zone.Apex, x.q)
					}
					if len(examples) < mostShrunk {
						examples[f] = *x
					}
				}
			})
		})
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%9d %s", counts[name], name)
	}
	for f, x := range examples {
		report(t, f, x)
	}
	for _, r := range rules {
		for peer := range strings.FieldsSeq(r.peers) {
			if counts["queries"] >= longRun && r.name != rareRule && counts[r.name+" "+peer] == 0 {
				t.Errorf("%s never needed the rule %s: remove it", peer, r.name)
			}
		}
	}
}

func TestRulesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("README.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range rules {
		if row := fmt.Sprintf("\n| `%s` | %s | %s |", r.name, r.peers, r.clause); !strings.Contains(string(page), row) {
			t.Errorf("tests/dig/differential/README.md lacks the row:%s", row)
		}
	}
	if n := strings.Count(string(page), "\n| `"); n != len(rules) {
		t.Errorf("tests/dig/differential/README.md lists %d rules, want %d", n, len(rules))
	}
}
