package drill

import (
	"slices"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
)

func TestReportFitsOneScreen(t *testing.T) {
	r := &drill.Report{Names: slices.Repeat([]drill.Measured{{Result: drill.Held}}, drill.MaxWatched), NamesAll: 1800, LeftOut: 2}
	r.Names[150] = drill.Measured{Name: "late.example.", Result: drill.Broken}
	var out strings.Builder
	reportText(term.NewPrinter(&out), r, true)
	for line := range strings.Lines(out.String()) {
		if len(line) > 80 {
			t.Errorf("the report has the line %q, want at most 80 columns", line)
		}
	}
	if text := out.String(); strings.Count(text, "\n") > 16 || !strings.Contains(text, "late.example.") {
		t.Errorf("the report is\n%s\nwant at most 16 lines, with the late name", text)
	}
}

func TestShortDrillBlamesNoName(t *testing.T) {
	var out strings.Builder
	printDrillResult(term.NewPrinter(&out), &drill.Report{Names: []drill.Measured{{Result: drill.NotJudged}}, Back: true})
	if got := out.String(); !strings.Contains(got, "too short") {
		t.Errorf("the result is %q, want it to say that the drill was too short", got)
	}
}

// Regression: a terminal got one row of the guide's plan, and not all of its report.
func TestSmallDrillIsShownWhole(t *testing.T) {
	const names = 20
	if got := fitPlanInto(&drill.Plan{Names: make([]drill.Name, names), NamesAll: names}, 80, 24); got != unabridged {
		t.Errorf("the plan has at most %d rows, want all %d", got, names)
	}
	var out strings.Builder
	reportText(term.NewPrinter(&out), &drill.Report{Names: make([]drill.Measured, names), NamesAll: names}, true)
	if strings.Contains(out.String(), "more names") {
		t.Errorf("the report is\n%s\nwant all %d names", &out, names)
	}
}

func TestStoppedDrillBlamesNoServer(t *testing.T) {
	for result, want := range map[string]string{drill.NotJudged: ": ns1\n", drill.Broken: ": ns1 (did not pass)\n"} {
		var out strings.Builder
		printDrilledServers(term.NewPrinter(&out), &drill.Report{
			Early: true, Names: []drill.Measured{{Result: result}}, Members: []drill.Member{{Name: "ns1", Back: true}},
		})
		if got := out.String(); !strings.HasSuffix(got, want) {
			t.Errorf("with a name that is %s, the servers are %q, want %q", result, got, want)
		}
	}
}

func TestShortReportFitsTheWidth(t *testing.T) {
	const why = "its hosts stay in the answer by design, and clients try the next"
	r := &drill.Report{End: "the drill ended on schedule", Names: []drill.Measured{
		{Name: "www.world.example.", Type: "AAAA", Result: drill.Held, Gone: new(16621.0), Before: []drill.Answers{{Site: "lon", N: 1}}},
		{Name: "world.example.", Type: "MX", Result: drill.NotJudged, Why: why},
	}}
	var terminal, pipe strings.Builder
	reportText(term.NewPrinter(&terminal), r, true)
	for line := range strings.SplitSeq(terminal.String(), "\n") {
		if len(line) > 80 {
			t.Errorf("the report has the line %q, want at most 80 columns", line)
		}
	}
	if !strings.Contains(terminal.String(), why) {
		t.Errorf("a terminal got\n%s\nwant the reason %q", &terminal, why)
	}
	reportText(term.NewPrinter(&pipe), r, false)
	if got := pipe.String(); !strings.Contains(got, "lon 100%") || !strings.Contains(got, "not evaluated: "+why) {
		t.Errorf("a pipe got\n%s\nwant the shares and the reason in the table", got)
	}
}

func TestProgressKeepsNumbersWhole(t *testing.T) {
	for _, tt := range []struct {
		names int
		want  string
	}{
		{2, "0 of 2 names failed over; sampled answers: nyc 12800, ..."},
		{200, "0 of 200 names failed over; ..."},
	} {
		var out strings.Builder
		v := drillView{out: &out, live: true}
		v.progress(tickText(&drill.Tick{Seconds: 5, Left: 5, Names: tt.names, Answers: []drill.Answers{{Site: "nyc", N: 12800}, {Site: "lon", N: 640}}}))
		if got := out.String(); !strings.HasSuffix(got, tt.want) || v.shown >= 80 {
			t.Errorf("the progress is %q, want under 80 columns that end in %q", got, tt.want)
		}
	}
}
