package main

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

// Regression: below "The primary is lost", its lost site had no advice, so users seemed unaffected.
func TestLostPrimaryHidesNoAdvice(t *testing.T) {
	incident := func(kind string) control.Incident {
		return control.Incident{Kind: kind, Headline: kind, Advice: []control.Advice{{Short: "advice on " + kind}}}
	}
	primary, site, other := incident(control.KindPrimary), incident("site-down"), incident("secondary")
	for _, list := range [][]control.Incident{{primary, site, other}, {site, primary, other}} {
		var out strings.Builder
		incidentsText(newPrinter(&out), list)
		for _, x := range list {
			if strings.Contains(out.String(), x.Advice[0].Short) == (x.Kind == other.Kind) {
				t.Errorf("want advice on the primary and the site only, got:\n%s", &out)
			}
		}
	}
}

func TestEveryFormHasRunbookAndFits(t *testing.T) {
	prose := strings.Repeat("some words ", 9)
	commands := []string{
		"geodns zone rollback example.org. 2027010201", "geodns zone reload example.org --force",
		"geodns drain lon --for 2h --reason repair", "dig @192.0.2.1 example.org AXFR",
		"git -C /srv/dns config core.autocrlf false", "chmod o= /etc/geodns/fleet.key",
	}
	isCopied := func(line string) bool { return strings.Contains(line, "geodns") || strings.Contains(line, "git -C") }
	for width := minColumns; width <= maxColumns; width++ {
		for _, short := range []bool{false, true} {
			var out strings.Builder
			statusText(&printer{w: &out, width: width}, &control.Status{
				Incidents: []control.Incident{{
					Headline: prose, Detail: "Since 02:14 UTC.", Runbook: "a.md",
					Advice: []control.Advice{{Question: control.TodoQuestion, Long: prose + "run " + strings.Join(commands[:2], ", then ")}},
				}},
				Warnings: []string{prose + "run " + strings.Join(commands[2:], " and then ")},
			}, time.Now(), short)
			for _, want := range append(commands, "/a.md", "Since 02:14 UTC.") {
				if !strings.Contains(out.String(), want) {
					t.Fatalf("with %d columns and short=%t, want %q on one line, got:\n%s", width, short, want, &out)
				}
			}
			for line := range strings.SplitSeq(out.String(), "\n") {
				isProse := short || strings.Contains(line, "words") // tables are not wrapped
				if isProse && len(line) > width && !isCopied(line) {
					t.Fatalf("got the line %q, want at most %d columns", line, width)
				}
			}
		}
	}
}

func TestSigningLine(t *testing.T) {
	type states = map[control.KeyPhase]int
	now := time.Now()
	for want, sum := range map[string]control.SigningSummary{
		"2 zones in state secure; signatures valid for 1h0m": {States: states{control.KeysSecure: 2}, Expires: now.Add(time.Hour)},
		"1 zone signed by the primary":                       {States: states{control.KeysElsewhere: 1}, ByPrimary: 1},
		"1 zone in state secure, 1 zone in state awaiting-ds; geodns dnssec status shows the next step": {
			States: states{control.KeysSecure: 1, control.KeysAwaitingDS: 1},
		},
	} {
		var out strings.Builder
		signingLine(newPrinter(&out), &sum, now)
		if got := strings.Join(strings.Fields(out.String()), " "); got != "DNSSEC "+want {
			t.Errorf("the line is %q, want %q", got, "DNSSEC "+want)
		}
	}
}
