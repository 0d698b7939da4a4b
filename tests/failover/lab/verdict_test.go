package lab

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
)

// row counts one client's requests in one phase.
type row struct {
	Phase  string
	Client string
	OK     int
	Total  int
	// Note says what happened to the other requests.
	Note string
}

func (r row) share() float64 { return float64(r.OK) / float64(r.Total) }

func (r row) String() string {
	text := fmt.Sprintf("%d of %d", r.OK, r.Total)
	if r.Note != "" {
		text += " (" + r.Note + ")"
	}
	return text
}

// counts are the rows of a run, in the order of their first request.
type counts []row

func (c counts) index(phase, client string) int {
	return slices.IndexFunc(c, func(r row) bool { return r.Phase == phase && r.Client == client })
}

func (c *counts) add(more row) {
	i := c.index(more.Phase, more.Client)
	if i < 0 {
		*c = append(*c, more)
		return
	}
	r := &(*c)[i]
	r.OK += more.OK
	r.Total += more.Total
	if r.Note == "" {
		r.Note = more.Note
	}
}

// sum adds up the phases that begin with a prefix.
func (c counts) sum(prefix string) (sum row) {
	for _, r := range c {
		if strings.HasPrefix(r.Phase, prefix) {
			sum.OK += r.OK
			sum.Total += r.Total
		}
	}
	return sum
}

func (e exception) covers(r row) bool {
	return strings.HasPrefix(r.Phase, e.phase) && strings.Contains(r.Client, e.client)
}

// judge lists the ways in which the steered run falls short.
func judge(s *scenario, steered, plain counts) (problems []string) {
	report := func(format string, args ...any) { problems = append(problems, fmt.Sprintf(format, args...)) }
	if plain.sum("").OK == 0 {
		report("no request succeeded with plain DNS, so the comparison proves nothing")
	}
	if len(steered) != len(plain) {
		report("the steered run counted %d rows, and the plain run %d", len(steered), len(plain))
	}
	for _, got := range steered {
		i := plain.index(got.Phase, got.Client)
		if i < 0 || got.Total == 0 || plain[i].Total == 0 {
			report("%s, %s: one of the runs made no request", got.Phase, got.Client)
			continue
		}
		excepted := slices.IndexFunc(s.exceptions, func(e exception) bool { return e.covers(got) })
		switch {
		case got.share() >= plain[i].share():
		case excepted < 0:
			report("%s, %s: %v succeeded with steering, want at least plain DNS's %v", got.Phase, got.Client, got, plain[i])
		case got.share() < s.exceptions[excepted].atLeast:
			e := s.exceptions[excepted]
			report("%s, %s: %v succeeded with steering, want at least %.0f %% (%s)", got.Phase, got.Client, got, 100*e.atLeast, e.why)
		case s.exceptions[excepted].behind > 0 && got.share() < plain[i].share()-s.exceptions[excepted].behind:
			e := s.exceptions[excepted]
			report("%s, %s: %v succeeded with steering, want at most %.0f points behind plain DNS's %v (%s)",
				got.Phase, got.Client, got, 100*e.behind, plain[i], e.why)
		}
	}
	for _, prefix := range s.better {
		got := steered.sum(prefix)
		baseline := plain.sum(prefix)
		if got.Total == 0 || got.share() <= baseline.share() {
			report("%s: %v succeeded with steering, want more than plain DNS's %v", prefix, got, baseline)
		}
	}
	for _, e := range s.exceptions {
		if steered.sum(e.phase).Total == 0 {
			report("the exception for %q matches no phase", e.phase)
		}
	}
	return problems
}

// totals sums each scenario's phases over all clients and variants.
type totals struct {
	mu      sync.Mutex
	steered map[string]counts
	plain   map[string]counts
}

var summary = totals{steered: map[string]counts{}, plain: map[string]counts{}}

func (s *totals) add(scenario string, steered, plain counts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.steered[scenario] = byPhase(s.steered[scenario], steered)
	s.plain[scenario] = byPhase(s.plain[scenario], plain)
}

func byPhase(sums, more counts) counts {
	for _, r := range more {
		r.Client = ""
		sums.add(r)
	}
	return sums
}

// cells returns two cells of the table: the requests that succeeded, and the share that failed.
func (r row) cells() string {
	return fmt.Sprintf("%d/%d\t%.1f %%", r.OK, r.Total, 100*(1-r.share()))
}

func (s *totals) table() string {
	var b strings.Builder
	w := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "scenario\tphase\tsteered\tfailed\tplain\tfailed\tfirst note with steering")
	for _, name := range slices.Sorted(maps.Keys(s.steered)) {
		for _, got := range s.steered[name] {
			plain := "-\t-"
			if i := s.plain[name].index(got.Phase, ""); i >= 0 {
				plain = s.plain[name][i].cells()
			}
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%.70s\n", name, got.Phase, got.cells(), plain, got.Note)
		}
	}
	_ = w.Flush()
	return b.String()
}

func TestJudge(t *testing.T) {
	t.Parallel()
	of := func(ok int) counts { return counts{{Phase: "kill host", Client: "bind", OK: ok, Total: 10}} }
	half := []exception{{phase: "kill", atLeast: 0.5}}
	near := []exception{{phase: "kill", behind: 0.15}}
	for _, c := range []struct {
		name     string
		scenario scenario
		steered  counts
		plain    counts
		want     string
	}{
		{name: "equal", steered: of(8), plain: of(8)},
		{name: "worse", steered: of(7), plain: of(8), want: "want at least plain DNS's 8 of 10"},
		{name: "better", scenario: scenario{better: []string{"kill"}}, steered: of(9), plain: of(8)},
		{name: "not better", scenario: scenario{better: []string{"kill"}}, steered: of(8), plain: of(8), want: "want more than"},
		{name: "better in no phase", scenario: scenario{better: []string{"slow"}}, steered: of(9), plain: of(8), want: "want more than"},
		{name: "within an exception", scenario: scenario{exceptions: half}, steered: of(5), plain: of(8)},
		{name: "beyond an exception", scenario: scenario{exceptions: half}, steered: of(4), plain: of(8), want: "at least 50 %"},
		{name: "close behind", scenario: scenario{exceptions: near}, steered: of(7), plain: of(8)},
		{name: "far behind", scenario: scenario{exceptions: near}, steered: of(6), plain: of(8), want: "at most 15 points behind"},
		{name: "unused exception", scenario: scenario{exceptions: []exception{{phase: "slow"}}}, steered: of(8), plain: of(8), want: "matches no phase"},
		{name: "nothing works", steered: of(0), plain: of(0), want: "proves nothing"},
		{name: "missing row", plain: of(8), want: "counted 0 rows"},
	} {
		got := strings.Join(judge(&c.scenario, c.steered, c.plain), "\n")
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: the verdict is %q, want %q", c.name, got, c.want)
		}
	}
}
