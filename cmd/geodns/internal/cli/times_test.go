package cli

import (
	"testing"
	"time"
)

func TestWhen(t *testing.T) {
	zone := time.FixedZone("here", 3600)
	now := time.Date(2026, 11, 20, 12, 30, 0, 0, zone)
	tests := []struct {
		text string
		want time.Time
	}{
		{"", time.Time{}},
		{"13:00", time.Date(2026, 11, 20, 13, 0, 0, 0, zone)},
		{"02:00", time.Date(2026, 11, 21, 2, 0, 0, 0, zone)},
		{"12:30", time.Date(2026, 11, 21, 12, 30, 0, 0, zone)},
		{"2026-12-28 02:00", time.Date(2026, 12, 28, 2, 0, 0, 0, zone)},
		{"2026-12-31T23:00:00Z", time.Date(2026, 12, 31, 23, 0, 0, 0, time.UTC)},
	}
	for _, tt := range tests {
		if got, err := ParseAt(tt.text, now); err != nil || !got.Equal(tt.want) {
			t.Errorf("--at %s: %v %v, want %v", tt.text, got, err, tt.want)
		}
	}
	for text, want := range map[string]time.Duration{"90s": 90 * time.Second, "2h30m": 150 * time.Minute, "3d": 72 * time.Hour} {
		if got, err := ParseDuration(text); err != nil || got != want {
			t.Errorf("--for %s: %v %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "d", "1.5d", "99999999d", "1h1d", "0"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("--for %q: %v, want an error", text, got)
		}
	}
}
