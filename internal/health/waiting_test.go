package health

import (
	"testing"
	"time"
)

func TestCancellationKnowsOnlyWhatWasSeen(t *testing.T) {
	seen := Drain{Name: "lon", From: start, Until: start.Add(time.Hour), Reason: "kernel"}
	sent := seen
	sent.Wait = Wait{Since: start, Sent: true}
	tests := []struct {
		title           string
		cancelled       Drain
		from, until     time.Duration // added to those of seen
		reason          string
		hides, includes bool
	}{
		{"the primary's exact times", seen, 900 * time.Millisecond, -100 * time.Millisecond, "kernel", true, true},
		{"extended", seen, 0, time.Second, "kernel", false, false},
		{"repeated with another reason", seen, 0, 0, "disk", false, false},
		{"a shorter drain from before the loss", seen, time.Minute, -time.Minute, "", false, true},
		{"a shorter drain from after the loss", seen, 11 * time.Minute, -time.Minute, "kernel", false, false},
		{"a drain whose result was lost", sent, 2 * time.Second, 2 * time.Second, "kernel", true, true},
		{"a longer drain than that", sent, 2 * time.Second, time.Hour, "kernel", false, false},
	}
	for _, tt := range tests {
		c := Cancellation{Drain: tt.cancelled, Heard: start.Add(10 * time.Minute)}
		d := Drain{Name: "lon", Zone: "example.org.", From: seen.From.Add(tt.from), Until: seen.Until.Add(tt.until), Reason: tt.reason}
		if hides, includes := c.Hides(&d), c.Includes(&d); hides != tt.hides || includes != tt.includes {
			t.Errorf("%s: Hides = %t and Includes = %t, want %t and %t", tt.title, hides, includes, tt.hides, tt.includes)
		}
	}
}

func TestLocalDrainKeepsWaitingOne(t *testing.T) {
	waiting := Drain{Name: "lon", From: start, Until: start.Add(time.Hour), Wait: Wait{Since: start}}
	if got := (Drains{waiting}).With(Drain{Name: "lon", From: start}, start); len(got) != 2 {
		t.Errorf("With = %v, want both drains", got)
	}
}
