package overview

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/base/problem"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/status/notification"
	"geodns/tests/harness/phone"
)

// receiveFirstMessages returns the plain texts that a real sender delivers about lasting incidents.
func receiveFirstMessages(t *testing.T, server string, all []control.Incident) []string {
	return receiveMessages(t, server, time.Minute, func(time.Duration) []control.Incident { return all })
}

// receiveMessages is like receiveFirstMessages, for incidents that depend on the time since the start.
func receiveMessages(t *testing.T, server string, lasts time.Duration, after func(time.Duration) []control.Incident) []string {
	file := filepath.Join(t.TempDir(), "messages")
	synctest.Test(t, func(t *testing.T) {
		receiver := config.Receiver{Name: "pager", Command: []string{"/bin/sh", "-c", `printf '%s\n\n' "$GEODNS_TEXT" >>"$0"`, file}}
		cfg := &config.Config{Notifications: config.Notifications{Wait: 30 * time.Second, Receivers: []config.Receiver{receiver}}}
		ctx, stop := context.WithTimeout(t.Context(), lasts)
		defer stop()
		began := time.Now()
		notification.New(notification.Uses{
			Log: slog.New(slog.DiscardHandler), Name: server, Config: func() *config.Config { return cfg },
			Incidents: func(bool) []control.Incident { return slices.Clone(after(time.Since(began))) },
		}).Run(ctx)
	})
	text, _ := os.ReadFile(file) // it exists only after a message
	return where(strings.Split(string(text), "\n\n"), func(text string) bool { return text != "" })
}

// Regression: the remedy of a problem was cut off before its command.
func TestRemedyKeepsItsCommand(t *testing.T) {
	p := problem.Problem{Code: problem.RecordsMissing, Zone: "example.", Text: strings.Repeat("a long report ", 200)}
	o := scene{edit: func(in *Input) {
		in.Status.Problems = []problem.Problem{p.Advise("if the file is right, run", "geodns reload").Then("then check the zone")}
	}}.overview(t)
	const want = " If the file is right, run:\ngeodns reload\nThen check the zone."
	if got := receiveFirstMessages(t, o.Server, o.Incidents); len(got) != 1 || !strings.Contains(got[0], want) {
		t.Errorf("the messages are %q, want one with %q", got, want)
	}
}

func TestFirstMessagesCanBeReadOnAPhone(t *testing.T) {
	var b strings.Builder
	var seen []string
	for _, sc := range scenes(t) {
		o := sc.overview(t)
		for _, text := range receiveFirstMessages(t, o.Server, o.Incidents) {
			if faults := phone.FindFaults(text); faults != nil {
				t.Errorf("%s: the message is\n%s\nbut %s", sc.name, text, strings.Join(faults, "; "))
			}
			text = regexp.MustCompile(`[a-e]\.example and other`).ReplaceAllString(text, "a.example and other") // any of them
			if !slices.Contains(seen, text) {
				seen = append(seen, text)
				fmt.Fprintf(&b, "# %s\n%s\n\n", sc.name, text)
			}
		}
	}
	const golden = "testdata/messages.txt"
	if *update {
		_ = os.WriteFile(golden, []byte(b.String()), 0o644) // a failure shows below
	}
	want, _ := os.ReadFile(golden)
	if diff := cmp.Diff(string(want), b.String()); diff != "" {
		t.Errorf("%s differs; if that is intended, run this test with -update (-want +got):\n%s", golden, diff)
	}
}

// Regression: a certificate's address took the name of its dead node, which sent false IMPROVED and WORSENED messages.
func TestCertificateDoesNotFollowItsDeadNode(t *testing.T) {
	for _, code := range []problem.Code{problem.CertificateExpiring, problem.CertificateExpired} {
		certificate := func(in *Input) {
			in.Status.Problems = []problem.Problem{{Code: code, Zone: "example.", Node: "10.0.1.1", Text: "old", Remedy: "renew it"}}
		}
		up := scene{after: time.Hour, edit: certificate}.overview(t)
		down := scene{down: "10.0.1.1", after: time.Hour, edit: certificate}.overview(t)
		got := receiveMessages(t, up.Server, 20*time.Minute, func(passed time.Duration) []control.Incident {
			if passed > 5*time.Minute && passed < 10*time.Minute {
				return down.Incidents
			}
			return up.Incidents
		})
		if len(got) != 3 {
			t.Errorf("%s: got the messages %q, want one about the certificate and two about the node", code, got)
		}
	}
}

// Regression: the message gave one reason, as if there were no other.
func TestDegradedMessageCountsItsReasons(t *testing.T) {
	o := scene{edit: func(in *Input) {
		in.Status.Problems = problem.Arrange([]problem.Problem{
			problem.Problem{Code: problem.ReloadFailed, Text: "the last reload failed"}.Advise("correct that, then run", "geodns reload"),
			problem.Problem{Code: problem.TLSInvalid, Text: "the certificate expired"}.Advise("renew it and run", "geodns reload"),
		})
	}}.overview(t)
	expectFirstMessage(t, o, "2 reasons")
}

// expectFirstMessage checks that there is one readable message, and that it has each fact once.
func expectFirstMessage(t *testing.T, o control.Overview, facts ...string) {
	t.Helper()
	got := receiveFirstMessages(t, o.Server, o.Incidents)
	if len(got) != 1 {
		t.Fatalf("got the messages %q, want one", got)
	}
	faults := phone.FindFaults(got[0])
	for _, fact := range facts {
		if n := strings.Count(got[0], fact); n != 1 {
			faults = append(faults, fmt.Sprintf("it has %q %d times, want once", fact, n))
		}
	}
	if faults != nil {
		t.Errorf("the message is\n%s\nbut %s", got[0], strings.Join(faults, "; "))
	}
}
