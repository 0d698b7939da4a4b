package process

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// Grace is the shutdown timeout.
const Grace = 5 * time.Second

var errSecondSignal = errors.New("second signal received: stopped immediately and dropped open connections")

// CatchHangup buffers SIGHUP for Loop until release is called, so that a reload requested during
// startup does not kill the process.
func CatchHangup() (signals chan os.Signal, release func()) {
	c := make(chan os.Signal, 8)
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

// CatchShutdown adds SIGTERM and SIGINT to the signals from CatchHangup. Until then, they end the
// process immediately.
func CatchShutdown(signals chan os.Signal) {
	for len(signals) > 1 {
		<-signals // make room: one reload is enough
	}
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
}

// NotifyShutdown returns a context that ends on SIGTERM or SIGINT.
func NotifyShutdown(ctx context.Context) (context.Context, func()) {
	return signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
}

// Upgrade performs an upgrade. It returns the ID of the process that took over, or 0.
type Upgrade func(context.Context) (pid int)

// Loop handles signals until the server stops. SIGHUP calls reload, which must keep the
// old state on failure; the error is logged. SIGTERM and SIGINT call Leave, and then shutdown with a 5 s
// timeout. A second one returns immediately. Cancelling ctx also shuts down, and returns the cause.
// reload and shutdown never run concurrently; interrupt aborts a running reload.
type Loop struct {
	Signals   <-chan os.Signal
	Reload    func() error
	Leave     func(context.Context) // optional; runs while the server still works, and limits its own time
	Interrupt func()
	Shutdown  func(context.Context) error
	Upgrades  <-chan Upgrade
	Retire    func(ctx context.Context, stopping bool) // replaces shutdown after an upgrade
	Grace     time.Duration
	Log       *slog.Logger

	reloaded chan struct{} // closed when the running reload ends; nil when idle
	again    bool          // a SIGHUP arrived during a reload
}

// Run blocks until the server has stopped or was replaced.
func (l *Loop) Run(ctx context.Context) error {
	for {
		var s os.Signal
		select {
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), l.end(ctx))
		case <-l.reloaded:
			l.reloaded = nil
			if l.again {
				l.startReload()
			}
		case s = <-l.Signals:
		case upgrade := <-l.Upgrades:
			var pid int
			if pid, s = l.upgrade(ctx, upgrade); pid != 0 {
				l.Retire(ctx, s != nil && s != syscall.SIGHUP)
				return nil
			}
		}
		if s == syscall.SIGHUP {
			l.again = true
			if l.reloaded == nil {
				l.startReload()
			}
		} else if s != nil {
			l.Log.Info("shutting down", "event", "shutdown-started", "signal", s.String())
			return l.end(ctx)
		}
	}
}

// upgrade runs an upgrade, which SIGTERM or SIGINT cancels. It returns the signal that arrived in
// the meantime, if any, after forwarding it to the process that took over.
func (l *Loop) upgrade(ctx context.Context, run Upgrade) (pid int, pending os.Signal) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if l.reloaded != nil {
		pending = syscall.SIGHUP // the upgrade may interrupt this reload
	}
	done := make(chan int)
	go func() { done <- run(ctx) }()
	for {
		select {
		case pid = <-done:
			if pid != 0 && pending != nil {
				_ = syscall.Kill(pid, pending.(syscall.Signal))
			}
			return pid, pending
		case s := <-l.Signals:
			if ctx.Err() == nil {
				pending = s
			} else if s != syscall.SIGHUP {
				// Resuming cannot be interrupted, so let the second signal kill the process.
				signal.Reset(s)
				_ = syscall.Kill(os.Getpid(), s.(syscall.Signal))
			}
			if s != syscall.SIGHUP {
				cancel(ErrUpgradeCancelled)
			}
		}
	}
}

// startReload reloads in the background, so that a slow reload does not block shutdown.
func (l *Loop) startReload() {
	l.again = false
	done := make(chan struct{})
	l.reloaded = done
	go func() {
		defer close(done)
		l.Log.Info("reloading", "event", "reload-started")
		if err := l.Reload(); err != nil {
			l.Log.Error("reload failed: keeping the previous state", "event", "reload-failed", "error", err)
			return
		}
		l.Log.Info("reloaded", "event", "reload-finished")
	}()
}

// leave calls Leave, and reports whether a second signal has cut it short.
func (l *Loop) leave(ctx context.Context) (interrupted bool) {
	if l.Leave == nil {
		return false
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	done := make(chan struct{})
	go func() {
		defer close(done)
		l.Leave(ctx)
	}()
	for {
		select {
		case <-done:
			return interrupted
		case s := <-l.Signals:
			if s != syscall.SIGHUP {
				interrupted = true
				cancel()
			}
		}
	}
}

// end calls Leave. It then waits for any running reload and shuts down within the grace period.
func (l *Loop) end(ctx context.Context) error {
	interrupted := l.leave(ctx)
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.Grace)
	defer cancel()
	done := make(chan error, 1)
	l.Interrupt()
	reloaded := l.reloaded
	go func() {
		if reloaded != nil {
			<-reloaded
		}
		done <- l.explainTimeout(l.Shutdown(ctx))
	}()
	if interrupted {
		return errSecondSignal
	}
	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return l.late(done)
		case s := <-l.Signals:
			if s != syscall.SIGHUP {
				return errSecondSignal
			}
		}
	}
}

// explainTimeout adds words to the bare error of a part that has run out of time.
func (l *Loop) explainTimeout(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("shutdown timed out after %v: dropped open connections: %w", l.Grace, err)
	}
	return err
}

// late waits briefly for a timed-out shutdown to return, then gives up.
func (l *Loop) late(done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-time.After(l.Grace / 5):
		return l.explainTimeout(context.DeadlineExceeded)
	}
}

// ErrUpgradeCancelled is the cause of an upgrade's context once a shutdown signal has arrived.
var ErrUpgradeCancelled = errors.New("upgrade cancelled: the server is shutting down")
