package steer_test

import (
	"testing"
	"time"
)

// Simultaneous failures are detected one by one, in any order. empty=hold keeps all those nodes,
// but none that failed much earlier.
func TestHoldOfWhatFailedTogether(t *testing.T) {
	const text = `
db._check TXT "v=check2; type=tcp; port=80; every=5s; timeout=2s; fall=3"
db._steer TXT "v=steer2; empty=hold; check=db"
`
	x := newPast(t, top+pool("db", 4)+text)
	for i, s := range []struct {
		after    time.Duration
		verdicts string
		want     string
	}{
		{0, "++++", "1234"},
		{time.Minute, "+++-", "123"},
		{18 * time.Second, "-++-", "23"},
		{6 * time.Second, "--+-", "3"},
		{6 * time.Second, "----", "123 held"},
		{time.Hour, "----", "123 held"},
		// One node recovers just before the others, then fails again.
		{time.Second, "+---", "1"},
		{17 * time.Second, "----", "123 held"},
		// One node was the only live one for longer than the detection time.
		{time.Second, "+---", "1"},
		{18 * time.Second, "----", "1 held"},
	} {
		x.now = x.now.Add(s.after)
		x.say(s.verdicts)
		x.next(0)
		if got := x.answer(t); got != s.want {
			t.Errorf("%d: of %s %q is answered, want %q", i, s.verdicts, got, s.want)
		}
	}
}
