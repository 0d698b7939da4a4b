//go:build linux

package transfer

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/dns/wire"
	"geodns/internal/server"
)

const (
	// logWindow is the rate-limit window for log lines of one kind and key.
	logWindow = 10 * time.Second
	// linesUnsigned and linesSigned limit the log lines per logWindow. Both need a limit: anyone
	// can send unsigned requests, and an eavesdropper can replay signed ones.
	linesUnsigned, linesSigned = 1, 10
)

// source is the rate-limit key for log lines.
type source struct {
	kind Kind
	key  string // signing key, or empty
}

// limiter allows a number of events per window.
type limiter struct {
	mu         sync.Mutex
	until      time.Time // the end of the window
	passed     int
	suppressed int // events suppressed since the last one passed
}

func limiterFor(all *sync.Map, key any) *limiter {
	l, ok := all.Load(key)
	if !ok {
		l, _ = all.LoadOrStore(key, new(limiter))
	}
	return l.(*limiter)
}

// pass reports whether another event is allowed, and how many were suppressed before it.
func (l *limiter) pass(now time.Time, window time.Duration, most int) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !now.Before(l.until) {
		l.until, l.passed = now.Add(window), 0
	}
	if l.passed >= most {
		l.suppressed++
		return 0, false
	}
	l.passed++
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

// refused counts and logs a refusal.
func (e *Exchanger) refused(k Kind, x *server.Exchange, message, event string, apex wire.Domain, why any) {
	e.count(k)
	e.log(slog.LevelInfo, k, x, message, event, "zone", apex.String(), "peer", x.From.String(), "key", signer(x), "why", why)
}

// signatureRefused is an extra Kind used only to rate-limit log lines. Package server counts these
// requests.
const signatureRefused = kinds

// SignatureRefused logs a request refused for a bad signature. The sender is unauthenticated, so
// the limit for unsigned requests applies.
func (e *Exchanger) SignatureRefused(from netip.AddrPort, key string, why error) {
	e.log(slog.LevelInfo, signatureRefused, &server.Exchange{}, "request refused",
		"signature-refused", "peer", from.String(), "key", key, "why", why)
}

// log writes a line, rate-limited per source so that a flood of datagrams cannot fill the disk.
func (e *Exchanger) log(level slog.Level, k Kind, x *server.Exchange, message, event string, attrs ...any) {
	s, most := source{k, signer(x)}, linesSigned
	if s.key == "" {
		most = linesUnsigned
	}
	suppressed, ok := limiterFor(&e.lines, s).pass(time.Now(), logWindow, most)
	if !ok {
		e.o.Reached.Add(limit.LogLines)
		return
	}
	if suppressed > 0 {
		attrs = append(attrs, "not-logged", suppressed)
	}
	e.o.Log.With("event", event).Log(context.Background(), level, message, attrs...)
}
