package conditions

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
)

func (w *waiting) report(tags string) error {
	const apex = "\x01a\x07example\x00"
	rr := wire.RR{Owner: []byte("\x02db\x06_state" + apex), Type: wire.TypeTXT, Data: wire.AppendText(nil, "v=state1; "+tags)}
	return w.Adopt(wire.Domain(apex), []wire.RR{rr}, "ns2")
}

func TestAdopt(t *testing.T) {
	w := wait(t)
	for _, tt := range []struct{ tags, want, err string }{
		{"active=192.0.2.3", "1", ""},
		{"active=192.0.2.2; turns=2", "2", ""},
		{"active=192.0.2.1; turns=2", "2", ""},
		{"active=192.0.2.3; turns=2", "3", ""},
		{"active=192.0.2.1; commands=1", "1", ""},
		{"active=192.0.2.2; turns=9", "1", ""},
		{"active=192.0.2.9; commands=2", "1", ""},
		{"active=192.0.2.2; commands=4000000000", "1", "implausibly high"},
		{"drain", "1", "not a valid failover decision"},
	} {
		if err := w.report(tt.tags); (err == nil) != (tt.err == "") || err != nil && !strings.Contains(err.Error(), tt.err) {
			t.Errorf("%s: error %v, want %q", tt.tags, err, tt.err)
		}
		w.serves(t, "after "+tt.tags, "192.0.2."+tt.want)
	}
}

// After a partition, the primary still considers the target that the other servers chose to be
// down. Only a fresh failure may switch the failover back.
func TestAdoptedStepWithStaleVerdict(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wait(t)
		pass := func(d time.Duration) { w.turns.Add(1); time.Sleep(d); synctest.Wait() }
		w.states[1] = health.Down
		w.ApplyLinks("\x01a\x07example\x00")
		pass(time.Second)
		if err := w.report("active=192.0.2.2; turns=2"); err != nil {
			t.Fatal(err)
		}
		pass(time.Second)
		w.heard[0] = time.Now()
		pass(time.Second)
		w.serves(t, "before it is probed", "192.0.2.2")
		w.rising = map[uint32]bool{1: true}
		w.answer()
		pass(time.Minute)
		w.serves(t, "while it passes its probes", "192.0.2.2")
		w.rising = nil
		pass(time.Second)
		w.serves(t, "after a failure", "192.0.2.1")
	})
}

// Regression: each lost probe of the only standby restarted the active step's ten-second grace
// period.
func TestLossyStandbyTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wait(t)
		w.states[0], w.states[2] = health.Down, health.Down
		for i := range 13 {
			synctest.Sleep(time.Second)
			w.silent[1] = i%4 == 0
			w.answer()
			w.ApplyLinks("\x01a\x07example\x00")
		}
		w.serves(t, "after ten seconds", "192.0.2.2")
	})
}
