package notification

import (
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

func textOf(m message) string {
	m.Server = "ns1"
	return strings.Join(m.lines(), "\n")
}

func TestWordsForParts(t *testing.T) {
	const empty = "www (no records)"
	x := control.Incident{Kind: "name-down", Level: control.LevelCritical, Headline: "H."}
	outcomes := control.Aftermath{Switches: "db has been switched to nyc.", Outcomes: map[string]control.Outcome{
		"web1": control.OutcomeDrained, "www A": control.OutcomeRecovered, "db A": control.OutcomeSwitched, "old A": control.OutcomeRemoved,
	}}
	for _, c := range []struct {
		m    message
		want string
	}{
		{message{Event: eventStarted, New: []string{"www A", "www AAAA", empty}}, "CRITICAL (geodns on ns1): H."},
		{
			message{Event: eventWorsened, New: []string{empty}, Ended: []string{"web1"}, aftermath: outcomes},
			"CRITICAL, WORSENED (geodns on ns1): H. Now empty: www.\ndb has been switched to nyc. Drained: web1.",
		},
		{
			message{Event: eventImproved, New: []string{"web1"}, Ended: []string{empty}},
			"IMPROVED (geodns on ns1): No longer empty: www. Still open: H.\nFailed: web1.",
		},
		{
			message{Event: eventEnded, Ended: []string{empty, "db A", "old A", "web2", "www A"}, aftermath: outcomes},
			"ENDED (geodns on ns1): db has been switched to nyc. This alert is over: \"H.\"\n" +
				"Recovered: www A. No longer steered: old A. Ended for web2.",
		},
	} {
		c.m.Incident = x
		if got := textOf(c.m); got != c.want {
			t.Errorf("the message reads %q, want %q", got, c.want)
		}
	}
}

func TestEndSaysWhatRemains(t *testing.T) {
	warnings := control.Incident{ID: "warnings:ns1", Kind: control.KindWarnings, Headline: "It has 2 warnings.", Detail: "the disk is slow"}
	pull := control.Incident{ID: "pull", Kind: "pull", Headline: "The pull fails."}
	for want, rest := range map[string][]control.Incident{
		"Status now: No incident is open. A warning remains on ns1: the disk is slow": {warnings},
		"Status now: The pull fails.": {warnings, pull},
	} {
		if got := textOf(ended("ns1", "name-down", record{}, rest)); !strings.HasSuffix(got, want) {
			t.Errorf("the message reads %q, want it to end with %q", got, want)
		}
	}
}

func TestCommandNamesItsServer(t *testing.T) {
	for cli, want := range map[control.CLI]bool{
		control.OnPrimary():                 false,
		{Program: "geodns", Local: true}:    true,
		{Program: "geodns", Socket: "/a b"}: true,
	} {
		next := &control.Advice{Short: "Run this:", Commands: []string{cli.Command("zone", "history", "example")}}
		got := textOf(message{Event: eventStarted, Incident: control.Incident{Next: next}})
		if strings.Contains(got, "\nRun this (on ns1):\ngeodns") != want {
			t.Errorf("the message reads %q; want the server before the command: %t", got, want)
		}
	}
}

// Regression: a long remedy was cut off before its command.
func TestLongStepKeepsItsEnd(t *testing.T) {
	long := strings.Repeat("word ", 200)
	next := &control.Advice{Long: long + "If it is safe, run:", Commands: []string{"geodns promote"}}
	x := control.Incident{Headline: long, Detail: long, Next: next, Advice: []control.Advice{{Question: control.UsersQuestion, Long: long}}}
	if got, want := textOf(message{Event: eventStarted, Incident: x}), "If it is safe, run:\ngeodns promote"; !strings.Contains(got, want) {
		t.Errorf("the message reads %q, want %q in it", got, want)
	}
}

func TestLaterMessageKnowsTheFirst(t *testing.T) {
	tr := &tracker{self: "ns1", entries: map[string]*entry{}}
	now := time.Date(2030, 1, 2, 3, 4, 0, 0, time.UTC)
	for _, want := range []string{"First reported on 2 Jan at 03:04 UTC.", "First reported on 2 Jan at 03:34 UTC."} {
		hold(tr, &now, deadNames("www"))
		hold(tr, &now, deadNames("www", "shop"))
		if got := textOf(message{Event: eventWorsened, first: tr.entries["name-down"].first}); !strings.Contains(got, want) {
			t.Errorf("the message reads %q, want %q in it", got, want)
		}
		hold(tr, &now, nil)
	}
}

func TestDeadAddressImprovesEmptyName(t *testing.T) {
	node := control.Incident{ID: "nodes-down", Cause: "name-down", Failed: []string{"web1"}}
	for want, names := range map[event][]string{eventImproved: {"www A"}, eventWorsened: {"www A", "shop A"}} {
		tr, now := &tracker{self: "ns1", entries: map[string]*entry{}}, time.Now()
		hold(tr, &now, deadNames("www A", control.EmptyPart("www")))
		r := record{Open: true, Worsened: true}
		if got := eventOf(r, tr.describe("name-down", &r, append(deadNames(names...), node)), false); got != want {
			t.Errorf("when %q are dead in place of an empty www, the event is %q, want %q", names, got, want)
		}
	}
}

// Regression: the end of an incident repeated the alarm in the present tense.
func TestEndIsInThePast(t *testing.T) {
	for headline, want := range map[string]string{
		"London is down. Some users may get errors until 12:48:23 UTC.": "London is down.",
		"Rack 2 St. Louis is down. Users are served from New York.":     "Rack 2 St. Louis is down.",
		"web1 is down for www.example. Other nodes serve the users.":    "web1 is down for www.example.",
		"The pull fails.": "The pull fails.",
	} {
		m := ended("ns1", "site-down", record{Headline: headline}, nil)
		want = `ENDED (geodns on ns1): This alert is over: "` + want + `"`
		if got := textOf(m); got != want || m.Incident.Headline != headline {
			t.Errorf("got %q with the headline %q, want %q with %q", got, m.Incident.Headline, want, headline)
		}
	}
}

// Regression: every text began with a backtick, so a pager's rule for CRITICAL never matched.
func TestTextBeginsWithLevel(t *testing.T) {
	for occasion, want := range map[event]string{
		eventStarted:  "CRITICAL `(geodns on ns1): H.`",
		eventWorsened: "CRITICAL, WORSENED `(geodns on ns1): H.`",
	} {
		m := message{Event: occasion, Server: "ns1", Incident: control.Incident{Level: control.LevelCritical, Headline: "H."}}
		if got := m.formatForChat(); got != want {
			t.Errorf("the text is %q, want %q", got, want)
		}
	}
}
