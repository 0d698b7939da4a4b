package daemon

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

// grace is the shutdown timeout.
const grace = 5 * time.Second

var errSecondSignal = errors.New("second signal received: stopped immediately and dropped open connections")

// catchHangup buffers SIGHUP for signalLoop until release is called, so that a reload requested during
// startup does not kill the process.
func catchHangup() (signals chan os.Signal, release func()) {
	c := make(chan os.Signal, 8)
	signal.Notify(c, syscall.SIGHUP)
	return c, func() { signal.Stop(c) }
}

// catchShutdown adds SIGTERM and SIGINT to the signals from catchHangup. Until then, they end the
// process immediately.
func catchShutdown(signals chan os.Signal) {
	for len(signals) > 1 {
		<-signals // make room: one reload is enough
	}
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
}

// notifyShutdown returns a context that ends on SIGTERM or SIGINT.
func notifyShutdown(ctx context.Context) (context.Context, func()) {
	return signal.NotifyContext(ctx, syscall.SIGTERM, syscall.SIGINT)
}

// signalLoop handles signals until the server stops. SIGHUP calls reload, which must keep the
// old state on failure; the error is logged. SIGTERM and SIGINT call shutdown with a 5 s timeout,
// and a second one returns immediately. Cancelling ctx also shuts down, and returns the cause.
// reload and shutdown never run concurrently; interrupt aborts a running reload.
type signalLoop struct {
	signals   <-chan os.Signal
	reload    func() error
	interrupt func()
	shutdown  func(context.Context) error
	upgrades  <-chan upgradeFunc
	retire    func(ctx context.Context, stopping bool) // replaces shutdown after an upgrade
	grace     time.Duration
	log       *slog.Logger

	reloaded chan struct{} // closed when the running reload ends; nil when idle
	again    bool          // a SIGHUP arrived during a reload
}

func (l *signalLoop) run(ctx context.Context) error {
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
		case s = <-l.signals:
		case upgrade := <-l.upgrades:
			var pid int
			if pid, s = l.upgrade(ctx, upgrade); pid != 0 {
				l.retire(ctx, s != nil && s != syscall.SIGHUP)
				return nil
			}
		}
		if s == syscall.SIGHUP {
			l.again = true
			if l.reloaded == nil {
				l.startReload()
			}
		} else if s != nil {
			l.log.Info("shutting down", "event", "shutdown-started", "signal", s.String())
			return l.end(ctx)
		}
	}
}

// upgrade runs an upgrade, which SIGTERM or SIGINT cancels. It returns the signal that arrived in
// the meantime, if any, after forwarding it to the process that took over.
func (l *signalLoop) upgrade(ctx context.Context, run upgradeFunc) (pid int, pending os.Signal) {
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
		case s := <-l.signals:
			if ctx.Err() == nil {
				pending = s
			} else if s != syscall.SIGHUP {
				// Resuming cannot be interrupted, so let the second signal kill the process.
				signal.Reset(s)
				_ = syscall.Kill(os.Getpid(), s.(syscall.Signal))
			}
			if s != syscall.SIGHUP {
				cancel(errUpgradeCancelled)
			}
		}
	}
}

// startReload reloads in the background, so that a slow reload does not block shutdown.
func (l *signalLoop) startReload() {
	l.again = false
	done := make(chan struct{})
	l.reloaded = done
	go func() {
		defer close(done)
		l.log.Info("reloading", "event", "reload-started")
		if err := l.reload(); err != nil {
			l.log.Error("reload failed: keeping the previous state", "event", "reload-failed", "error", err)
			return
		}
		l.log.Info("reloaded", "event", "reload-finished")
	}()
}

// end waits for any running reload and shuts down within the grace period.
func (l *signalLoop) end(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.grace)
	defer cancel()
	done := make(chan error, 1)
	l.interrupt()
	reloaded := l.reloaded
	go func() {
		if reloaded != nil {
			<-reloaded
		}
		done <- l.shutdown(ctx)
	}()
	for {
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return l.late(done)
		case s := <-l.signals:
			if s != syscall.SIGHUP {
				return errSecondSignal
			}
		}
	}
}

// late waits briefly for a timed-out shutdown to return, then gives up.
func (l *signalLoop) late(done <-chan error) error {
	select {
	case err := <-done:
		return err
	case <-time.After(l.grace / 5):
		return fmt.Errorf("shutdown timed out after %v: dropped open connections", l.grace)
	}
}

var errUpgradeCancelled = errors.New("upgrade cancelled: the server is shutting down")
