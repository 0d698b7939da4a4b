package drill

import (
	"fmt"
	"math"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/review"
	"geodns/internal/geo/coverage"
	"geodns/tests/harness/suite"
)

// randomSites returns a zone with a few sites at random places, and the same zone without the records of site s0.
func randomSites(rng *rand.Rand) (whole, without string) {
	const head = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 203.0.113.53\nweb._check TXT \"v=check2; type=tcp; port=80\"\n"
	var rest, lost strings.Builder
	for site := range 3 + rng.IntN(5) {
		tag := []string{"", "", "; country=" + []string{"DE", "US", "CN", "BR", "IN", "JP", "NG"}[site]}[rng.IntN(3)]
		fmt.Fprintf(&rest, "s%d._site TXT \"v=site1; net=198.18.%[1]d.0/24; at=%d,%d%s\"\n", site, rng.IntN(100)-40, rng.IntN(300)-150, tag)
		records := &rest
		if site == 0 {
			records = &lost
		}
		for node := range 1 + rng.IntN(3) {
			fmt.Fprintf(records, "www A 198.18.%d.%d\n", site, node+1)
		}
	}
	pick := []string{"", "; pick=sticky; answers=1", "; answers=1"}[rng.IntN(3)]
	fmt.Fprintf(&rest, "www._steer TXT \"v=steer2; policy=nearest; check=web%s\"\n", pick)
	return head + rest.String() + lost.String(), head + rest.String()
}

// Losing a site in drill plan and deleting its records in diff move the same clients to the same sites.
func TestLosingIsDeleting(t *testing.T) {
	t.Parallel()
	for seed := range suite.Seeds(t, suite.Count(t, 2, 6)) {
		whole, without := randomSites(rand.New(rand.NewPCG(seed, 45)))
		old, now, weight := clitest.ConfigFor(t, whole), clitest.ConfigFor(t, without), []string{"users", "addresses"}[seed%2]
		same := func(what string, a, b, tolerance float64) {
			if math.Abs(a-b) > tolerance {
				t.Errorf("seed %d, by %s: %s is %g, but the plan has %g\n%s", seed, weight, what, a, b, whole)
			}
		}
		plan := clitest.JSONOf[drill.Plan](t, geodns, "drill", "plan", "--lose", "s0", "--config", old, "--weight", weight)
		diff := clitest.JSONOf[review.Diff](t, geodns, "diff", old, now, "--weight", weight)
		if len(plan.Names) != 1 || len(diff.Names) != 1 {
			t.Fatalf("seed %d: the plan has %d names, and the diff %d", seed, len(plan.Names), len(diff.Names))
		}
		planned, deleted, moved := map[string]bool{}, map[string]bool{}, 0.0
		for _, m := range plan.Names[0].Moves {
			for _, code := range m.Countries {
				planned[code] = planned[code] || m.Moved
			}
			if m.Moved {
				moved += m.Percent
			}
		}
		for _, m := range diff.Names[0].Moves {
			for _, c := range m.Countries {
				deleted[c.Country] = true
			}
		}
		for code := range planned {
			if planned[code] != deleted[code] {
				t.Errorf("seed %d: %q moves in the plan: %v, in the diff: %v", seed, code, planned[code], deleted[code])
			}
		}
		same("the share that moves in the diff", diff.Percent, moved, 1e-6)
		loads := map[string]drill.Load{}
		for _, l := range plan.Sites {
			loads[l.Site] = l
		}
		for _, s := range diff.Names[0].Sites {
			same(s.Site+" before the diff", s.Before, loads[s.Site].Before, 1e-6)
			same(s.Site+" after the diff", s.After, loads[s.Site].After, 1e-6)
		}
		if weight == "users" {
			for _, s := range clitest.JSONOf[coverage.Report](t, geodns, "geo", "report", "--name", "www.f.example", "--config", old).Sites {
				same(s.Name+" in geo report", s.Percent, loads[s.Name].Before, 0.051)
			}
		}
	}
}

// Text weights by users, as diff does. JSON keeps the weighting that it was released with.
func TestPlanWeights(t *testing.T) {
	t.Parallel()
	zone, _ := randomSites(rand.New(rand.NewPCG(1, 1)))
	config := clitest.ConfigFor(t, zone+"www2 A 198.18.0.1\nwww2 A 198.18.1.1\nwww2 A 198.18.2.1\nwww2._steer TXT \"v=steer2; check=web\"\n")
	clitest.WriteTree(t, filepath.Dir(config), "geodns.yaml", "zones: .\nprobe-allow: [198.18.0.0/15]\ngeo: {database: geo.mmdb}\n",
		"geo.mmdb", clitest.ReviewDatabase(t, clitest.ReviewCountries))
	plan := "drill plan --lose s0 --config " + config
	geodns.Expect(t, plan, cli.ExitOK, "weighted by users", "s0 33%, s1 33%, s2 33% -> s1 50%, s2 50%")
	geodns.Expect(t, plan+" --weight addresses", cli.ExitOK, "weighted by address count per country")
	geodns.Expect(t, plan+" -o json", cli.ExitOK, `"weighed-by": "address count per country"`)
	geodns.Expect(t, plan+" --weight people", cli.ExitUsage, "expected users or addresses")
	geodns.Expect(t, "diff . . --weight people", cli.ExitUsage, "expected users or addresses")
}
