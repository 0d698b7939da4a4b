package notification

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
)

// Regression: each failed attempt, and each withheld heartbeat, was logged.
func TestLastingFaultsAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	var stalled bool
	s := New(Uses{Log: slog.New(slog.NewTextHandler(&log, nil)), Stalled: func() bool { return stalled }})
	for _, program := range []string{"false", "false", "false", "true", "true"} {
		_ = s.attempt(t.Context(), config.Receiver{Name: "script", Command: []string{program}}, message{routine: true})
		stalled = program == "false"
		s.mayBeat(config.Notifications{})
	}
	got := regexp.MustCompile(`(notification|heartbeat)-\w+`).FindAllString(log.String(), -1)
	want := []string{"notification-failed", "heartbeat-withheld", "notification-recovered", "heartbeat-resumed"}
	if !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}
