package transfer

import (
	"context"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"geodns/internal/server"
	"geodns/internal/wire"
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

type logLimiter struct {
	mu         sync.Mutex
	until      time.Time // the end of the window
	written    int
	suppressed int // lines suppressed since the last one written
}

// pass reports whether another line may be written, and how many were suppressed before it.
func (l *logLimiter) pass(now time.Time, most int) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !now.Before(l.until) {
		l.until, l.written = now.Add(logWindow), 0
	}
	if l.written >= most {
		l.suppressed++
		return 0, false
	}
	l.written++
	suppressed, l.suppressed = l.suppressed, 0
	return suppressed, true
}

// refused counts and logs a refusal.
func (e *Exchanger) refused(k Kind, x *server.Exchange, message, event string, apex []byte, why any) {
	e.count(k)
	e.log(slog.LevelInfo, k, x, message, event, "zone", wire.NameString(apex), "peer", x.From.String(), "key", signer(x), "why", why)
}

// signatureRefused is an extra Kind used only to rate-limit log lines. Package server counts these
// requests.
const signatureRefused = kinds

// SignatureRefused logs a request refused for a bad signature. The sender is unauthenticated, so
// the limit for unsigned requests applies.
func (e *Exchanger) SignatureRefused(from netip.AddrPort, key string, why error) {
	e.log(slog.LevelInfo, signatureRefused, &server.Exchange{}, "request refused", "signature-refused", "peer", from.String(), "key", key, "why", why)
}

// log writes a line, rate-limited per source so that a flood of datagrams cannot fill the disk.
func (e *Exchanger) log(level slog.Level, k Kind, x *server.Exchange, message, event string, attrs ...any) {
	s, most := source{k, signer(x)}, linesSigned
	if s.key == "" {
		most = linesUnsigned
	}
	l, ok := e.lines.Load(s)
	if !ok {
		l, _ = e.lines.LoadOrStore(s, new(logLimiter))
	}
	suppressed, ok := l.(*logLimiter).pass(time.Now(), most)
	if !ok {
		return
	}
	if suppressed > 0 {
		attrs = append(attrs, "not-logged", suppressed)
	}
	e.o.Log.With("event", event).Log(context.Background(), level, message, attrs...)
}
