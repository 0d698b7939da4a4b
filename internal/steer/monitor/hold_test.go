package monitor

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/steertxt"
	"geodns/internal/health"
	"geodns/internal/health/probe"
)

// line is a fake held connection.
type line struct {
	died   func(string)
	closed atomic.Bool
}

func (l *line) Close() { l.closed.Store(true) }

// holding is a Monitor with one target, whose connection is held.
type holding struct {
	m    *Monitor
	slot uint32
	dead atomic.Bool
	// closes makes the peer close each connection immediately.
	closes atomic.Bool

	mu    sync.Mutex
	lines []*line // read through the all method
}

// all returns every connection so far, oldest first.
func (h *holding) all() []*line {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.lines)
}

const heldCheck = "v=check2; type=tcp; port=80; every=5s; timeout=1s; fall=3; rise=2; hold=yes"

func hold(t *testing.T) *holding {
	h := &holding{}
	h.m = options{
		Options: Options{Changed: func() {}, MaxInFlight: 10, Log: slog.New(slog.DiscardHandler)},
		Probe: func(context.Context, Key, *steertxt.Check) probe.Result {
			t.Error("a check with hold=yes called Probe, want Hold")
			return probe.Result{}
		},
		Hold: func(_ context.Context, _ Key, _ *steertxt.Check, died func(string)) (Held, probe.Result) {
			if h.dead.Load() {
				return nil, probe.Result{Reason: "refused"}
			}
			l := &line{died: died}
			if h.closes.Load() {
				time.Sleep(time.Millisecond)
				died("closed")
			}
			h.mu.Lock()
			defer h.mu.Unlock()
			h.lines = append(h.lines, l)
			return l, probe.Result{OK: true}
		},
	}.monitor()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() { defer close(done); h.m.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-done })
	h.slot = h.m.Bind(program(t, heldCheck, addr(1)), nil)[0]
	h.m.AwaitFirstResults(t.Context(), time.Second)
	return h
}

// A dropped connection triggers back-to-back probes, so the target goes down in less than an
// interval.
func TestHeldDeath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t)
		synctest.Sleep(12 * time.Second)
		// Each probe opens a new connection and closes the previous one.
		lines := h.all()
		n := len(lines)
		if n < 3 || !lines[n-2].closed.Load() || lines[n-1].closed.Load() {
			t.Fatalf("%d connections, want at least 3, with the last one open and the previous one closed", n)
		}
		h.dead.Store(true)
		lines[n-1].died("reset")
		synctest.Sleep(time.Millisecond)
		if got := h.m.Verdicts().State(h.slot); got != health.Down {
			t.Errorf("a millisecond after the connection died, the target is %s", got)
		}
	})
}

// If a healthy target closes an idle connection, it gets one extra probe and its state is
// unchanged.
func TestHeldIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t)
		synctest.Sleep(time.Second)
		lines := h.all()
		lines[len(lines)-1].died("closed")
		synctest.Sleep(time.Second)
		if got, probes := h.m.Verdicts().State(h.slot), len(h.all())-len(lines); got != health.Up || probes != 1 {
			t.Errorf("the target is %s after %d probes, want up after one", got, probes)
		}
		// A later failure does not trigger back-to-back probes.
		h.dead.Store(true)
		synctest.Sleep(5 * time.Second)
		if got := h.m.Verdicts().State(h.slot); got != health.Up {
			t.Error("one failed probe takes the target down")
		}
	})
}

// Regression: a server that closed each connection right after responding was probed thousands of
// times a second.
func TestHeldClosedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t)
		h.closes.Store(true)
		synctest.Sleep(time.Minute)
		if n := len(h.all()); n < 10 || n > 26 {
			t.Errorf("%d connections in a minute with every=5s", n)
		}
		if got := h.m.Verdicts().State(h.slot); got != health.Up {
			t.Errorf("a target that responds is %s, want up", got)
		}
	})
}

// Removing a target closes its connection.
func TestHeldGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := hold(t)
		synctest.Sleep(time.Second)
		h.m.Unbind([]uint32{h.slot})
		synctest.Sleep(time.Minute)
		for i, l := range h.all() {
			if !l.closed.Load() {
				t.Errorf("connection %d is still open", i+1)
			}
		}
	})
}
