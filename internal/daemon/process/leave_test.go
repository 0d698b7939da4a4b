package process

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func TestLeaveComesBeforeShutdown(t *testing.T) {
	for second, want := range map[os.Signal]error{syscall.SIGHUP: nil, syscall.SIGINT: errSecondSignal} {
		synctest.Test(t, func(t *testing.T) {
			signals := make(chan os.Signal, 2)
			signals <- syscall.SIGTERM
			signals <- second
			var left, cancelled bool
			l := &Loop{
				Signals: signals, Grace: Grace, Log: slog.New(slog.DiscardHandler),
				Leave: func(ctx context.Context) {
					select {
					case <-ctx.Done():
						cancelled = true
					case <-time.After(2 * Grace): // this time does not count against the shutdown
					}
					left = true
				},
				Interrupt: func() {
					if !left {
						t.Error("the shutdown began before Leave returned, want it afterwards")
					}
				},
				Shutdown: func(ctx context.Context) error { return ctx.Err() },
			}
			if err := l.Run(t.Context()); !errors.Is(err, want) || cancelled != (want != nil) {
				t.Errorf("after %v: got %v, and Leave cancelled: %t; want %v and %t", second, err, cancelled, want, want != nil)
			}
		})
	}
}
