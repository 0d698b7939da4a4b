package fleet

import (
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Regression: a server with a wrong key was logged every minute.
func TestLastingProblemIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		p := &problems{log: slog.New(slog.NewTextHandler(&log, nil))}
		for range 2 {
			for second := range 720 {
				if second < 600 {
					p.reject(wrongKey, "192.0.2.53:7946")
				}
				time.Sleep(time.Second)
				p.logEnded(time.Now())
			}
		}
		got := regexp.MustCompile(`event=\S+`).FindAllString(log.String(), -1)
		if want := slices.Repeat([]string{"event=fleet-wrong-key", "event=fleet-problem-ended"}, 2); !slices.Equal(got, want) {
			t.Errorf("the log has %q, want %q", got, want)
		}
	})
}
