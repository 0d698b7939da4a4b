// Package api owns the listeners of api.listen, which serve a few routes of the control protocol.
//
// Invariant: a request reaches a command only with a token of the configuration in force, and only within
// that token's grant. Nothing but the headers is read before that. No token's text is kept or logged.
package api

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/handover"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/config"
)

const (
	readTimeout  = 10 * time.Second // also for the TLS handshake
	writeTimeout = 30 * time.Second
	maxHeader    = 8 << 10
	// arrivalWait is how long an upgrade waits for connections that have not shown a token yet.
	arrivalWait = time.Second
)

// Settings returns the configuration in force.
type Settings interface{ Config() *config.Config }

// Certificates returns the certificate in use, or nil.
type Certificates interface{ Get() *tls.Certificate }

// Server serves the API. Set its exported fields, then call Listen and Serve.
type Server struct {
	Backend      Backend
	Settings     Settings
	Certificates Certificates
	Log          *slog.Logger

	attempts    attempts
	connections connections
	running     atomic.Int64 // requests with a valid token
	accepting   sync.WaitGroup

	mu        sync.Mutex
	listeners map[netip.AddrPort]net.Listener
	http      *http.Server // nil until Serve, and after Detach
	failure   error
}

func socketName(at netip.AddrPort) string { return handover.Name("api", at.String()) }

// Listen opens the addresses of the configuration in force, and closes all others. An address that can't be
// opened is left out until the next call.
func (s *Server) Listen(inherited *handover.Sockets) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, open := s.Settings.Config().API.Listen, map[netip.AddrPort]net.Listener{}
	for at, l := range s.listeners {
		if slices.Contains(list, at) {
			open[at] = l
		} else {
			_ = l.Close()
		}
	}
	s.listeners, s.failure = open, nil
	for _, at := range list {
		if open[at] != nil {
			continue
		}
		l, err := inherited.Listener(socketName(at), func() (net.Listener, error) { return net.Listen(network(at), at.String()) })
		if err != nil {
			s.failure = errors.Join(s.failure, err)
			s.Log.Error("cannot open an address of api.listen: remote commands are unavailable there", "event", "api-listen-failed",
				"address", at, "error", err)
			continue
		}
		open[at] = l
		s.serve(at)
	}
	return s.failure
}

// network keeps [::] from taking the IPv4 port too, as for the DNS sockets.
func network(at netip.AddrPort) string {
	if at.Addr().Is4() {
		return "tcp4"
	}
	return "tcp6"
}

// Serve begins to accept connections.
func (s *Server) Serve() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.http = &http.Server{
		Handler: http.HandlerFunc(s.handle), ReadTimeout: readTimeout, WriteTimeout: writeTimeout, MaxHeaderBytes: maxHeader,
		DisableGeneralOptionsHandler: true, ConnState: s.connections.changed,
		ErrorLog: slog.NewLogLogger(s.Log.With("event", "http-error").Handler(), slog.LevelDebug),
	}
	s.http.SetKeepAlivesEnabled(false) // so a refused request's body is not read to reuse the connection
	for at := range s.listeners {
		s.serve(at)
	}
}

// serve accepts connections at an address, if Serve has been called. s.mu is held.
func (s *Server) serve(at netip.AddrPort) {
	if server, l := s.http, (listener{s.listeners[at], s, at.Addr().IsLoopback()}); server != nil {
		s.accepting.Go(func() { _ = server.Serve(l) }) // it retries until the listener is closed
	}
}

// listener limits connections, and adds TLS if there is a certificate. A reload can add or remove that.
type listener struct {
	net.Listener
	s        *Server
	loopback bool
}

func (l listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		cert := l.s.Certificates.Get()
		switch {
		case cert == nil && !l.loopback, !l.s.connections.admit(conn):
			_ = conn.Close()
		case cert == nil:
			return conn, nil
		default:
			return tls.Server(conn, &tls.Config{Certificates: []tls.Certificate{*cert}, SessionTicketsDisabled: true}), nil
		}
	}
}

// Export adds the listeners to a list for the next process.
func (s *Server) Export(to *handover.Sockets) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for at, l := range s.listeners {
		to.AddListener(socketName(at), l)
	}
}

// Detach closes the listeners, and waits for the requests in flight until ctx is done. New ones queue in
// exported sockets. Listen and Serve undo it.
func (s *Server) Detach(ctx context.Context) error {
	s.mu.Lock()
	for _, l := range s.listeners {
		_ = l.Close()
	}
	server := s.http
	s.listeners, s.http = nil, nil
	s.mu.Unlock()
	if server == nil {
		return nil
	}
	s.accepting.Wait() // a connection that was just accepted is not counted yet
	begin := time.Now()
	requestMayArrive := func() bool { return s.connections.any() && time.Since(begin) < arrivalWait }
	for ctx.Err() == nil && (s.running.Load() > 0 || requestMayArrive()) {
		time.Sleep(time.Millisecond)
	}
	_ = server.Close() // it only fails for the listeners, which are closed
	return nil
}

// Problems lists the addresses that could not be opened. s may be nil.
func (s *Server) Problems() []problem.Problem {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		return nil
	}
	text := fmt.Sprintf("remote commands are unavailable: %s", humanize.Text(s.failure.Error()))
	p := problem.Problem{Code: problem.APIListenFailed, Text: text}
	return []problem.Problem{p.Advise("free the address or correct api.listen, then run", "geodns reload")}
}
