package process

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// bubble runs a Loop under synctest, where time advances only when all goroutines are
// blocked.
type bubble struct {
	*Loop
	signals chan os.Signal
	cancel  context.CancelCauseFunc
	result  chan error
	logged  *bytes.Buffer

	mu     sync.Mutex
	events []string
}

func (h *bubble) note(event string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, event)
}

func start() *bubble {
	h := &bubble{signals: make(chan os.Signal, 8), result: make(chan error, 1), logged: &bytes.Buffer{}}
	h.Loop = &Loop{
		Signals:   h.signals,
		Grace:     Grace,
		Log:       slog.New(slog.NewTextHandler(h.logged, nil)),
		Reload:    func() error { h.note("reload"); return nil },
		Interrupt: func() {},
		Shutdown:  func(context.Context) error { h.note("shutdown"); return nil },
	}
	return h
}

func (h *bubble) run(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	h.cancel = cancel
	go func() { h.result <- h.Loop.Run(ctx) }()
	synctest.Wait()
}

func (h *bubble) send(s syscall.Signal) {
	h.signals <- s
	synctest.Wait()
}

func (h *bubble) expect(t *testing.T, events ...string) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	if got, want := strings.Join(h.events, " "), strings.Join(events, " "); got != want {
		t.Errorf("events are %q, want %q", got, want)
	}
}

func TestSignalsReloadThenEnd(t *testing.T) {
	for _, last := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		synctest.Test(t, func(t *testing.T) {
			h := start()
			h.run(t)
			h.send(syscall.SIGHUP)
			h.send(syscall.SIGHUP)
			h.send(last)
			if err := <-h.result; err != nil {
				t.Errorf("%v: %v, want no error", last, err)
			}
			h.expect(t, "reload", "reload", "shutdown")
		})
	}
}

func TestSignalsFailedReloadIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		h.Reload = func() error { return errors.New("geodns.yaml:3:1: bad") }
		h.run(t)
		h.send(syscall.SIGHUP)
		if !strings.Contains(h.logged.String(), "keeping the previous state") || !strings.Contains(h.logged.String(), "geodns.yaml:3:1: bad") {
			t.Errorf("the log does not tell of the failure: %s", h.logged)
		}
		h.send(syscall.SIGTERM)
		if err := <-h.result; err != nil {
			t.Errorf("%v, want no error", err)
		}
		h.expect(t, "shutdown")
	})
}

// Signals received during a reload trigger one more reload, and shutdown waits for it.
func TestSignalsDuringReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		h.Reload = func() error {
			h.note("begin")
			time.Sleep(time.Second)
			h.note("end")
			return nil
		}
		h.run(t)
		h.send(syscall.SIGHUP)
		h.send(syscall.SIGHUP)
		h.send(syscall.SIGHUP)
		h.expect(t, "begin")
		synctest.Sleep(1500 * time.Millisecond)
		h.expect(t, "begin", "end", "begin")
		h.send(syscall.SIGTERM)
		h.expect(t, "begin", "end", "begin")
		if err := <-h.result; err != nil {
			t.Errorf("%v, want no error", err)
		}
		h.expect(t, "begin", "end", "begin", "end", "shutdown")
	})
}

func TestSignalsShutdownFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad := errors.New("bad")
		h := start()
		h.Shutdown = func(context.Context) error { return bad }
		h.run(t)
		h.send(syscall.SIGTERM)
		if err := <-h.result; !errors.Is(err, bad) {
			t.Errorf("error %v, want %v", err, bad)
		}
	})
}

func TestSignalsShutdownHasGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		h.Shutdown = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		h.run(t)
		began := time.Now()
		h.send(syscall.SIGTERM)
		if err := <-h.result; !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "shutdown timed out") {
			t.Errorf("error %v, want one that explains %v", err, context.DeadlineExceeded)
		}
		if d := time.Since(began); d != Grace {
			t.Errorf("ended after %v, want %v", d, Grace)
		}
	})
}

func TestSignalsShutdownHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		stuck := make(chan struct{})
		defer close(stuck)
		h.Shutdown = func(context.Context) error { <-stuck; return nil }
		h.run(t)
		h.send(syscall.SIGTERM)
		if err := <-h.result; err == nil || !strings.Contains(err.Error(), "timed out after 5s") {
			t.Errorf("error %v, want one that says that time is up", err)
		}
	})
}

func TestSignalsSecondEndsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		stuck := make(chan struct{})
		defer close(stuck)
		h.Shutdown = func(context.Context) error { <-stuck; return nil }
		h.run(t)
		began := time.Now()
		h.send(syscall.SIGTERM)
		h.send(syscall.SIGHUP) // does not count as a second signal
		if len(h.result) != 0 {
			t.Fatalf("SIGHUP ended a shutdown: %v", <-h.result)
		}
		h.send(syscall.SIGINT)
		if err := <-h.result; !errors.Is(err, errSecondSignal) {
			t.Errorf("error %v, want %v", err, errSecondSignal)
		}
		if d := time.Since(began); d != 0 {
			t.Errorf("ended after %v, want at once", d)
		}
	})
}

func TestSignalsContextEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start()
		h.Shutdown = func(ctx context.Context) error {
			h.note("shutdown")
			return ctx.Err() // shutdown gets a separate context, which is still live
		}
		h.run(t)
		broken := errors.New("a socket broke")
		h.cancel(broken)
		if err := <-h.result; !errors.Is(err, broken) || errors.Is(err, context.Canceled) {
			t.Errorf("error %v, want %v", err, broken)
		}
		h.expect(t, "shutdown")
	})
}

// This test sends real signals to the test process.
func TestRunUntilSignal(t *testing.T) {
	reloaded := make(chan struct{}, 1)
	result := make(chan error, 1)
	log := slog.New(slog.DiscardHandler)
	signals, release := CatchHangup()
	defer release()
	CatchShutdown(signals)
	go func() {
		l := &Loop{
			Signals: signals, Reload: func() error { reloaded <- struct{}{}; return nil },
			Interrupt: func() {}, Shutdown: func(context.Context) error { return nil }, Grace: Grace, Log: log,
		}
		result <- l.Run(t.Context())
	}()
	if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
		t.Fatal(err)
	}
	<-reloaded
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-result; err != nil {
		t.Errorf("%v, want no error", err)
	}
}
