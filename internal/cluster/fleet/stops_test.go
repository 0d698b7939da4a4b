package fleet

import (
	"testing"
	"time"
)

func (h *host) wantStop(name string, at time.Time, when string) {
	h.network.t.Helper()
	got := h.Stops()
	if len(got) != 1 || got[0].Name != name || got[0].At.Sub(at).Abs() > time.Second {
		h.network.t.Errorf("%s, ns%d knows the stops %v; want only %s at %v", when, h.number, got, name, at)
	}
}

func (h *host) wantNoStop(when string) {
	h.network.t.Helper()
	if got := h.Stops(); got != nil {
		h.network.t.Errorf("%s, ns%d knows the stops %v; want none", when, h.number, got)
	}
}

func TestStopIsPassedOnAndEnds(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		at := time.Now()
		ns[2].AnnounceStop()
		ns[2].Close()
		time.Sleep(time.Minute)
		ns[3].Close()
		ns[3] = n.open(3, "c").start(nil)
		time.Sleep(2 * heardFor)
		ns[3].wantStop("ns2", at, "after its own restart")

		time.Sleep(time.Until(at.Add(StopLasts - time.Second)))
		ns[1].wantStop("ns2", at, "just before the end")
		time.Sleep(2 * time.Second)
		ns[1].wantNoStop("after the end")
		ns[3].wantNoStop("after the end")
	})
}

func TestStopDoesNotExplainALaterCrash(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		for range 2 {
			at := time.Now()
			ns[2].AnnounceStop()
			ns[2].Close()
			time.Sleep(2 * heardFor)
			ns[1].wantStop("ns2", at, "after the stop")
			ns[2] = n.open(2, "b").start(nil)
			time.Sleep(2 * heardFor)
			ns[1].wantNoStop("after the start")
			ns[2].wantNoStop("after its own start")
		}
		ns[2].Close()
		time.Sleep(2 * heardFor)
		ns[1].wantNoStop("after the crash")
		ns[3].wantNoStop("after the crash")
	})
}

// Other releases read these bytes.
func TestStopOnTheWire(t *testing.T) {
	simulate(t, func(t *testing.T, _ *network) {
		m := Stop{Name: "ns2", At: time.Now().Add(-258 * time.Millisecond), boot: 0x3132333435363738}.message()
		got := m.topic + " " + string(m.values[0]) + " " + string(m.values[1])
		if want := "stopped ns2 12345678\x00\x00\x00\x00\x00\x00\x01\x02"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestLongStopIsRememberedUntilAfterTheReturn(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("ab")
		expect := func(after time.Duration, event string, want bool) {
			time.Sleep(after)
			if got := ns[1].WasOffLately("ns2"); got != want {
				t.Errorf("%v after %s, WasOffLately is %t, want %t", after, event, got, want)
			}
		}
		expect(time.Second, "the start", false)
		ns[2].AnnounceStop()
		ns[2].Close()
		expect(2*StopLasts, "the stop", true)
		ns[2] = n.open(2, "b").start(nil)
		expect(time.Minute, "the return", true)
		ns[2].Close()
		expect(StopLasts, "a crash", false)
	})
}

// Regression: a supervisor that kept stopping the primary renewed its quiet minutes each time, so nobody was paged.
func TestRepeatedStopsShareTheirQuietMinutes(t *testing.T) {
	simulate(t, func(t *testing.T, n *network) {
		ns := n.fleet("abc")
		first := time.Now()
		stop := func() time.Time {
			at := time.Now()
			ns[2].AnnounceStop()
			ns[2].Close()
			time.Sleep(time.Minute)
			return at
		}
		run := func(length time.Duration) {
			ns[2] = n.open(2, "b").start(nil)
			time.Sleep(length)
		}
		for time.Since(first) < StopLasts+3*time.Minute {
			at := stop()
			for _, h := range []*host{ns[1], ns[3]} {
				if time.Since(first) < StopLasts {
					h.wantStop("ns2", at, "within the quiet minutes of the first stop")
				} else {
					h.wantNoStop("after the quiet minutes of the first stop")
				}
			}
			run(7 * time.Second)
		}
		time.Sleep(settlesAfter + 2*heardFor)
		ns[1].wantStop("ns2", stop(), "after a long run")
	})
}
