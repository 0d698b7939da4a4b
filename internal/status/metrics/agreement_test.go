package metrics

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"geodns/internal/analyze/forecast"
	"geodns/internal/control"
	"geodns/internal/resolver/explain"
	"geodns/internal/status/overview"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
)

// Every report must agree with the resolver's answers, and with the table in docs/health.md. The test is in this
// package because it is the last that imports the others.
func TestReportsAgreeWithAnswers(t *testing.T) {
	checks := []func(*rapid.T, *situation){checkCounts, checkRoutes, checkNodes, checkMetrics, checkExplain, checkLog, checkForecast}
	rapid.Check(t, func(t *rapid.T) {
		for range 5 {
			s := drawSituation(t)
			for _, check := range checks {
				check(t, s)
			}
		}
	})
}

// These counts are the status's tables of names and places.
func checkCounts(t *rapid.T, s *situation) {
	census := report.CensusOf(s.program, s.program.Rule(0), s.snapshot.Verdicts, steer.NewChooser())[0]
	places := report.UnitCounts(s.program, s.snapshot.Verdicts, steer.NewChooser())
	for _, at := range census.Sites {
		if want := s.countLive(at.Name); at.Live != want && !s.mayStandBy(at.Name) {
			t.Errorf("%s has %d live records, want %d", at.Name, at.Live, want)
		}
	}
	for i, at := range s.program.Sites {
		if got, want := places[s.program.SiteUnit(i)].Live, s.countLive(at.Name); got != want && !s.mayStandBy(at.Name) {
			t.Errorf("the place %s has %d live records, want %d", at.Name, got, want)
		}
	}
}

func checkRoutes(t *rapid.T, s *situation) {
	o := overview.Build(s.input())
	routes := o.Names[0].Routes
	for i, site := range testSites {
		region := slices.IndexFunc(o.Regions, func(r control.Region) bool { return r.Code == site.Continent })
		var want []string
		for _, n := range s.listLive(s.answers[i]) {
			want = append(want, n.site)
		}
		want = forecast.Distinct(want)
		if got := routes[min(region, len(routes)-1)].To; !slices.Equal(got, want) {
			t.Errorf("the page sends %s to %v, want %v", site.Continent, got, want)
		}
	}
}

func checkNodes(t *rapid.T, s *situation) {
	for _, site := range overview.Build(s.input()).Sites {
		for _, view := range site.Nodes {
			n := s.nodes[view.Name]
			if got, want := string(view.Standing), s.wordFor(n); got != want {
				t.Errorf("%s is called %q, want %q", view.Name, got, want)
			}
			if view.Live != s.isLive(n) && !s.mayStandBy(n.site) {
				t.Errorf("%s is live: got %v, want %v", view.Name, view.Live, s.isLive(n))
			}
		}
	}
}

func checkMetrics(t *rapid.T, s *situation) {
	want := "whole"
	for _, n := range s.nodes {
		if word := s.wordFor(n); word != "up" && word != "unknown" {
			want = "reduced"
		}
	}
	if slices.ContainsFunc(s.answers, func(a answer) bool { return len(s.listLive(a)) == 0 }) {
		want = "nothing-live"
	}
	isDead := want == "nothing-live"
	if !s.someNode((*testNode).hasGoodVerdict) {
		want = "nothing-live" // users' own alert rules may have no other sign that all nodes are busy
	}
	if got := new(totals).countNames(s.snapshot, nil); got[want] != 1 {
		t.Errorf("the names are counted as %v, want %s", got, want)
	}
	all := new(overview.Alarms).Inventory(s.input(), 1)
	if level := all.Zones[0].Level; (level == control.LevelCritical) != isDead {
		t.Errorf("the zone is %s, want critical: %v", level, isDead)
	}
	for _, at := range all.Sites {
		if want := s.countLive(at.ID); at.Live != want && !s.mayStandBy(at.ID) {
			t.Errorf("%s has %d live nodes, want %d", at.ID, at.Live, want)
		}
	}
}

func checkExplain(t *rapid.T, s *situation) {
	for _, a := range s.answers {
		r, err := explain.Explain(s.snapshot, nil, &explain.Query{Name: []byte(testName), Type: s.typ, Client: a.client}, 1)
		if err != nil {
			t.Fatal(err)
		}
		steps := r.Choices[0].Steps
		live := steps[slices.IndexFunc(steps, func(x explain.Step) bool { return x.Step == "live" })]
		for _, it := range live.Out {
			if slices.Contains(a.nodes, s.nodes[it.Name]) {
				t.Errorf("%s is left out for %s, want it kept as in the answer", it.Name, a.client)
			}
		}
		for _, it := range slices.Concat(live.In, live.Out) {
			want := s.wordFor(s.nodes[it.Name])
			if !slices.Contains([]string{"up", "unknown", "drained"}, want) && !strings.HasPrefix(it.Why, want) {
				t.Errorf("for %s, %s is %q, want %q", a.client, it.Name, it.Why, want)
			}
		}
	}
}

var skippedSite = regexp.MustCompile(`(\w+):([a-z-]+)`)

func checkLog(t *rapid.T, s *situation) {
	if got := testing.AllocsPerRun(20, s.answers[0].repeat); got != 0 {
		t.Errorf("a query with its reason allocates %v times, want 0", got)
	}
	for _, a := range s.answers {
		for _, n := range s.listLive(a) {
			if word := s.wordFor(n); (word == "busy" || word == "returning") && !strings.Contains(a.reason, word) {
				t.Errorf("the reason for %s is %q, want %q in it", a.client, a.reason, word)
			}
		}
		for _, match := range skippedSite.FindAllStringSubmatch(a.reason, -1) {
			site, got := match[1], match[2]
			fits := (got == "standby" && strings.Contains(s.tags, "failover")) || (got == "below-floor" && strings.Contains(s.tags, "floor"))
			for _, n := range s.nodes {
				fits = fits || (n.site == site && s.wordFor(n) == got)
			}
			if !fits || slices.ContainsFunc(a.nodes, func(n *testNode) bool { return n.site == site }) {
				t.Errorf("the reason for %s is %q, want only sites that are not answered, each with the word for a node", a.client, a.reason)
			}
		}
	}
}

func checkForecast(t *rapid.T, s *situation) {
	m := forecast.New(s.snapshot, testPlaces)
	for _, a := range s.answers {
		var got, want []string
		client := forecast.ExactClient(testPlaces(), netip.PrefixFrom(a.client, 24).Masked())
		for _, r := range m.Ask(forecast.Question{Name: testName, Type: s.typ}, client).Records {
			if n := s.nodes[r.Data[strings.LastIndex(r.Data, " ")+1:]]; n != nil {
				got = append(got, n.address)
			}
		}
		for _, n := range a.nodes {
			want = append(want, n.address)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("the forecast for %s is %v, want %v", a.client, got, want)
		}
	}
}
