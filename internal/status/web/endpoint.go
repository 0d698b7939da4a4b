// Package web owns the HTTP server at the "http" address: metrics, health checks and the status page.
//
// Invariant: no client can take the connections that monitoring needs, or starve DNS of file descriptors.
package web

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/control"
	"geodns/internal/health/probe"
	"geodns/internal/server"
	"geodns/internal/status/admin"
	"geodns/internal/status/metrics"
	"geodns/internal/status/page"
)

// firstRequestWait is how long AwaitNew waits for a connection that has not sent its first request.
const firstRequestWait = 2 * time.Second

// Endpoint is the HTTP server for metrics, health checks and the status page. Its address can
// change on reload.
type Endpoint struct {
	Sources
	now atomic.Pointer[Server] // nil if disabled
	// started is set once startup can no longer fail. A process that fails to take over would
	// drop the connections that it had accepted.
	started bool
}

// Listen moves the endpoint to a new address, or disables it if the address is zero. On error, the
// old address stays in use.
func (e *Endpoint) Listen(at netip.AddrPort, inherited *handover.Sockets) error {
	if !at.IsValid() {
		e.replace(nil)
		return nil
	}
	s, err := Listen(at, e.Sources, inherited)
	if old := e.now.Load(); errors.Is(err, syscall.EADDRINUSE) && old != nil && old.Addr().Port() == at.Port() {
		// Close the old listener first: 127.0.0.1 and 0.0.0.0 can't be bound to the same port.
		e.replace(nil)
		if s, err = Listen(at, e.Sources, inherited); err != nil {
			if back, err := Listen(old.Addr(), e.Sources, inherited); err == nil {
				e.replace(back)
			}
		}
	}
	if err != nil {
		attrs := []any{"error", err, "remedy", `set "http" in the configuration to another address, or to "" to disable it`}
		if errors.Is(err, syscall.EADDRINUSE) {
			if who := server.WhoHolds("tcp", at); who != "" {
				attrs = append(attrs, "held-by", who)
			}
		}
		e.Log.With("event", "http-listen-failed",
			"address", at).Error("cannot open HTTP endpoint: metrics and readiness are unavailable at this address", attrs...)
		return err
	}
	e.replace(s)
	return nil
}

// Start begins to accept connections.
func (e *Endpoint) Start() {
	e.started = true
	if s := e.now.Load(); s != nil {
		s.Serve()
	}
}

// replace starts s and stops the previous server after finishing requests in flight.
func (e *Endpoint) replace(s *Server) {
	if s != nil && e.started {
		s.Serve()
	}
	if old := e.now.Swap(s); old != nil {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = old.Shutdown(ctx) // requests still running at the timeout are dropped
	}
}

// Shutdown stops the server after finishing requests in flight.
func (e *Endpoint) Shutdown(ctx context.Context) error {
	if s := e.now.Load(); s != nil {
		return s.Shutdown(ctx)
	}
	return nil
}

// Addr returns the bound address, or "".
func (e *Endpoint) Addr() string {
	if s := e.now.Load(); s != nil {
		return s.Addr().String()
	}
	return ""
}

// Export adds the listener to a list for the next process.
func (e *Endpoint) Export(to *handover.Sockets) {
	if s := e.now.Load(); s != nil {
		to.AddListener(s.name, s.listener)
	}
}

// AwaitNew lets the connections that were just accepted complete a request.
func (e *Endpoint) AwaitNew(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstRequestWait)
	defer cancel()
	for s := e.now.Load(); s != nil && s.HasNew() && ctx.Err() == nil; {
		time.Sleep(5 * time.Millisecond)
	}
}

// StopAccepting leaves new connections to the next process.
func (e *Endpoint) StopAccepting() {
	if s := e.now.Load(); s != nil {
		_ = s.listener.Close()
		s.serving.Wait()
	}
}

// SourcesOf returns the metrics, health checks and status page of a running server.
func SourcesOf(ad *admin.Admin) Sources {
	from := page.Sources{
		Overview: ad.Incidents.Overview, Explain: ad.Explainer.Report, Reached: ad.Reached, ProbeAgent: probe.UserAgent,
		Similar: ad.Explainer.FindSimilar,
		Status:  func() control.Status { return ad.Incidents.Status(false) },
		Peers:   func() control.Peers { return ad.Commands.Peers(false) },
		Allow:   func() []netip.Prefix { return ad.Settings.Config().PageAllow },
	}
	return Sources{
		Metrics: metrics.NewRegistry(ad), Snapshot: ad.Snapshot, Page: page.New(from), Health: ad.Readiness.Health,
		Ready: ad.Readiness.Reasons, Route: ad.Routing.Unroutable, Notes: ad.Readiness.Notes, Reached: ad.Reached, Log: ad.Log,
		Trusted: func(r *http.Request) bool { return from.Refusal(r) == "" },
		Hosts:   func() []string { return ad.Settings.Config().HTTPHosts },
	}
}
