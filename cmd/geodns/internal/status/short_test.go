package status

import (
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func TestShortStatus(t *testing.T) {
	step := func(command string) control.Advice {
		return control.Advice{Question: control.TodoQuestion, Short: "Run this:", Commands: []string{command}}
	}
	site := control.Incident{
		ID: "site", Headline: "lon is down.", Advice: []control.Advice{step("geodns drain lon")}, Next: new(step("geodns promote")),
		Runbook: "a.md#b-c",
	}
	primary := control.Incident{Cause: "site", Headline: "The primary is lost.", Explains: []problem.Code{"silent"}}
	drain := control.Incident{Headline: "nyc is drained.", Advice: []control.Advice{{Question: control.SwitchOffQuestion, Short: "No."}}}
	long := strings.Repeat("é\x1b[2J\n words ", 90) + strings.Repeat("x", 300)
	wordy := site
	wordy.Headline, wordy.Detail = long, long
	wordy.Advice = []control.Advice{{Question: control.UsersQuestion, Long: long}, {Question: control.DoneQuestion, Long: long}, step("")}
	for name, c := range map[string]struct {
		status    control.Status
		want, not []string
	}{
		"one outage": {
			control.Status{Incidents: []control.Incident{primary, site, drain}, Problems: []problem.Problem{{Code: "silent", Text: "explained"}, {Text: "other"}}},
			[]string{
				"lon is down.\n  - The primary is lost.\n", "geodns promote\n", ` /usr/share/doc/geodns/docs/a.md under "b c"`,
				"Also: nyc is drained. Can I switch it off? No.", "! other",
			},
			[]string{"geodns drain", "explained", "did not fit"},
		},
		"remarks without an incident": {
			control.Status{
				Incidents: []control.Incident{{Headline: "All sites are up."}}, Restart: []string{"listen"}, Draining: true,
				Nodes: control.Nodes{Drains: []control.Drain{{Name: "tyo"}}, Unprobed: &control.Unprobed{ProbeAllow: "probe-allow:[a]"}},
			},
			[]string{"restart required for: listen", "shutting down", "tyo will be drained", "probe-allow:[a]"},
			nil,
		},
		"too many": {
			control.Status{Incidents: []control.Incident{{Headline: "All sites are up."}}, Problems: slices.Repeat([]problem.Problem{{Text: "a"}}, 30)},
			[]string{"11 more messages did not fit", "--long"},
			nil,
		},
		"too long": {
			control.Status{Incidents: append(slices.Repeat([]control.Incident{primary}, 18), wordy, drain), Problems: []problem.Problem{{Text: long}}},
			[]string{" ...\n", "  - and 1", "geodns promote\n", "Also: nyc", "1 more message did not fit"},
			[]string{"\x1b"},
		},
	} {
		var out strings.Builder
		c.status.Reasons, c.status.Warnings = problem.Lines(c.status.Problems)
		Print(term.NewPrinter(&out), &c.status, time.Now(), true)
		got := out.String()
		lines := strings.Split(strings.TrimSpace(got), "\n")
		if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > 100 }) {
			t.Errorf("%s: want at most 24 lines of 100 columns, got:\n%s", name, got)
		}
		for _, text := range slices.Concat(c.want, c.not) {
			if want := slices.Contains(c.want, text); strings.Contains(got, text) != want {
				t.Errorf("%s: contains %q = %v, want %v:\n%s", name, text, !want, want, got)
			}
		}
	}
}

// Regression: the status had both "Nothing to do" and "at risk", and no hint at the reason.
func TestShortStatusPointsToTakeoverReason(t *testing.T) {
	for _, protected := range []bool{false, true} {
		var out strings.Builder
		shortStatus(&term.Printer{Out: &out}, &control.Status{
			Incidents: []control.Incident{{Headline: "All sites are up."}},
			Role:      &control.Role{Term: 1, Takeover: &control.Takeover{Etcd: true, Protected: protected}},
		}, time.Now())
		if strings.Contains(out.String(), "To see why takeover is not ready") == protected {
			t.Errorf("with protected=%t, got %q, want a hint only without protection", protected, out.String())
		}
	}
}

// Regression: a long finding displaced the condition, but the command with --force was printed.
func TestShortStatusKeepsConditionOfCommand(t *testing.T) {
	a := control.Advice{
		Question: control.TodoQuestion, Short: "Revert the change, or confirm it.",
		Long:     strings.Repeat("This change sends clients to a standby. ", 20) + "Only if the change is intended, run this on ns1:",
		Commands: []string{"geodns zone reload example.org. --force"},
	}
	lines := formatAdvice(&term.Printer{Width: term.MaxColumns}, []control.Advice{a}, 1)
	if !slices.ContainsFunc(lines, func(line term.Styled) bool { return strings.Contains(string(line), "intended") }) {
		t.Errorf("got %q, want the condition before the command", lines)
	}
}
