package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"geodns/internal/base/handover"
	"geodns/internal/base/limit"
	"geodns/internal/status/metrics"
	"geodns/internal/steer/snapshot"
)

// The HTTP server has only a few monitoring clients, and must not starve DNS of file descriptors or
// memory.
const (
	maxConnections   = 64
	maxPageRequests  = 256 // in addition to maxConnections
	maxPagePerClient = 64  // per IPv4 address or IPv6 /64
	maxScrapes       = 4
	maxHeader        = 16 << 10
	readTimeout      = 5 * time.Second
	writeTimeout     = 30 * time.Second
	idleTimeout      = 10 * time.Second
)

// Sources supplies the data that the HTTP server exposes.
type Sources struct {
	Metrics prometheus.Gatherer
	// Snapshot has the zones for /metrics/zones.
	Snapshot *snapshot.Current
	// Health returns an error if the process should be restarted.
	Health func() error
	// Ready returns the reasons the server is degraded, one sentence each.
	Ready func() []string
	// Route returns the reasons to send clients to another server.
	Route func() []string
	// Notes optionally returns extra lines for /readyz that do not affect its status.
	Notes func() []string
	// Trusted optionally limits who sees the text from Ready and Notes, which can quote zone files.
	Trusted func(*http.Request) bool
	// Hosts optionally returns the hostnames, besides localhost and IP addresses, that get the page
	// and the text from Ready and Notes. Monitoring works with any hostname.
	Hosts func() []string
	// Page optionally serves all other paths. Its requests may last indefinitely: they have their own
	// connection limit, and Shutdown does not wait for them to complete.
	Page http.Handler
	Log  *slog.Logger
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
}

// Server serves metrics, health checks and the status page over HTTP.
type Server struct {
	http     *http.Server
	listener net.Listener
	name     string // for the next process
	open     *connections
	serving  sync.WaitGroup
	log      *slog.Logger
}

// Listen binds to the address, unless its socket is inherited; call Serve to handle requests. Errors
// wrap the system call's error.
func Listen(at netip.AddrPort, src Sources, inherited *handover.Sockets) (*Server, error) {
	name := handover.Name("http", at)
	l, err := inherited.Listener(name, func() (net.Listener, error) { return net.Listen("tcp", at.String()) })
	if op, ok := errors.AsType[*net.OpError](err); ok {
		err = op.Err // the message has the address already
	}
	if err != nil {
		return nil, fmt.Errorf("cannot listen for HTTP on %s: %w", at, err)
	}
	open := &connections{
		reached: src.Reached, fresh: map[net.Conn]bool{}, since: map[net.Conn]time.Time{}, page: map[net.Conn]netip.Prefix{},
	}
	return &Server{
		http: &http.Server{
			Handler:        src.handler(open),
			ReadTimeout:    readTimeout,
			WriteTimeout:   writeTimeout,
			IdleTimeout:    idleTimeout,
			MaxHeaderBytes: maxHeader,
			ConnState:      open.changed,
			ConnContext:    func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
			ErrorLog:       slog.NewLogLogger(src.Log.With("event", "http-error").Handler(), slog.LevelDebug),
		},
		listener: l,
		name:     name,
		open:     open,
		log:      src.Log,
	}, nil
}

// Addr returns the bound address, with the actual port if port 0 was requested.
func (s *Server) Addr() netip.AddrPort { return s.listener.Addr().(*net.TCPAddr).AddrPort() }

// Serve handles requests in the background until Shutdown.
func (s *Server) Serve() {
	s.serving.Go(func() {
		if err := s.http.Serve(s.listener); !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, net.ErrClosed) {
			s.log.Error("HTTP server failed", "event", "http-server-failed", "error", err)
		}
	})
}

// HasNew reports whether a connection has yet to get its first response, other than from the status
// page. Shutdown may close it, and clients only retry on connections that they have used before.
func (s *Server) HasNew() bool {
	s.open.mu.Lock()
	defer s.open.mu.Unlock()
	return len(s.open.fresh) > 0
}

// Shutdown stops the server, waiting for requests in flight until ctx is done.
func (s *Server) Shutdown(ctx context.Context) error {
	s.open.shutdown()
	err := s.http.Shutdown(ctx)
	if err != nil {
		_ = s.http.Close()
	}
	_ = s.listener.Close() // in case Serve was never called
	s.serving.Wait()
	return err
}

func (src *Sources) handler(open *connections) http.Handler {
	var refused sync.Once
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", src.limitScrapes(promhttp.HandlerFor(src.Metrics, promhttp.HandlerOpts{
		ErrorLog:            scrapeErrors{src.Log},
		ErrorHandling:       promhttp.ContinueOnError,
		EnableOpenMetrics:   true,
		OfferedCompressions: []promhttp.Compression{promhttp.Identity, promhttp.Gzip},
	})))
	mux.HandleFunc("GET /metrics/zones", src.allZones)
	for _, method := range []string{http.MethodGet, http.MethodOptions} { // HAProxy checks with OPTIONS by default
		mux.HandleFunc(method+" /healthz", src.healthz)
		mux.HandleFunc(method+" /readyz", src.readyz)
		mux.HandleFunc(method+" /routez", func(w http.ResponseWriter, r *http.Request) { writeHealth(w, r, src.Route(), nil) })
	}
	if src.Page != nil {
		mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
			if host := hostOf(r.Host); !src.hostAllowed(host) {
				refused.Do(func() {
					src.Log.Warn("HTTP request refused: hostname not allowed (logged only once)",
						"event", "http-host-refused", "host", host, "peer", r.RemoteAddr,
						"remedy", "if the name belongs to this server, add it to \"http-hosts\" in geodns.yaml")
				})
				w.Header().Set("Connection", "close") // free the connection slot for allowed clients
				http.Error(w, "hostname not allowed; use an IP address or localhost, or add the name to \"http-hosts\" in geodns.yaml",
					http.StatusMisdirectedRequest)
				return
			}
			if open.admitToPage(r.Context().Value(connKey{}).(net.Conn)) {
				src.Page.ServeHTTP(w, r)
			}
		})
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength == 0 {
			open.handling(r.Context().Value(connKey{}).(net.Conn))
		} else {
			// No endpoint takes a body, and waiting for one would hold the connection's slot.
			// net/http lingers for half a second after an unread body, so the connection stays evictable.
			_ = http.NewResponseController(w).SetReadDeadline(time.Now())
			w.Header().Set("Connection", "close")
		}
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Cache-Control", "no-store")
		mux.ServeHTTP(w, r)
	})
}

// limitScrapes enforces maxScrapes. The limit in promhttp does not report when it is reached.
func (src *Sources) limitScrapes(scrape http.Handler) http.HandlerFunc {
	var running atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		release := sync.OnceFunc(func() { running.Add(-1) })
		defer release()
		if running.Add(1) > maxScrapes {
			release()
			src.Reached.Add(limit.Scrapes)
			http.Error(w, "too many concurrent scrapes; try again later", http.StatusServiceUnavailable)
			return
		}
		scrape.ServeHTTP(gatheredWriter{w, release}, r)
	}
}

// gatheredWriter frees a scrape's slot once the response begins, so that a slow reader holds none.
type gatheredWriter struct {
	http.ResponseWriter
	release func()
}

func (w gatheredWriter) Write(b []byte) (int, error) {
	w.release()
	return w.ResponseWriter.Write(b)
}

// hostOf strips the port from a Host header.
func hostOf(host string) string {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	return strings.TrimSuffix(strings.Trim(host, "[]"), ".")
}

// hostAllowed reports whether a hostname is allowed. This prevents DNS rebinding: a web page can
// point its own name at this server, but cannot forge the Host header.
func (src *Sources) hostAllowed(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "" || strings.EqualFold(host, "localhost") {
		return true
	}
	return src.Hosts != nil && slices.ContainsFunc(src.Hosts(), func(name string) bool { return strings.EqualFold(name, host) })
}

// distrust returns what to do so that a request may see the contents of zones, or "" if it may.
func (src *Sources) distrust(r *http.Request) (remedy string) {
	if src.Trusted != nil && !src.Trusted(r) {
		return `add this client to "page-allow"`
	}
	if !src.hostAllowed(hostOf(r.Host)) {
		return `add this hostname to "http-hosts"`
	}
	return ""
}

// allZones serves the query counts of all zones. It reveals every zone's name, so it is not public.
func (src *Sources) allZones(w http.ResponseWriter, r *http.Request) {
	if remedy := src.distrust(r); remedy != "" {
		http.Error(w, "not allowed to list all zones; "+remedy+" in geodns.yaml", http.StatusForbidden)
		return
	}
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	metrics.WriteAllZones(w, src.Snapshot.Load().Zones)
}

// healthz responds with 200 unless the process needs a restart.
func (src *Sources) healthz(w http.ResponseWriter, r *http.Request) {
	var reasons []string
	if err := src.Health(); err != nil {
		reasons = []string{err.Error()}
	}
	writeHealth(w, r, reasons, nil)
}

// readyz responds with 200, or with 503 and one reason per line if the server is degraded.
func (src *Sources) readyz(w http.ResponseWriter, r *http.Request) {
	var notes []string
	if src.Notes != nil {
		notes = src.Notes()
	}
	reasons := src.Ready()
	if remedy := src.distrust(r); remedy != "" {
		notes = nil
		if len(reasons) > 0 {
			reasons = []string{"degraded; for the reasons, run geodns status or " + remedy}
		}
	}
	writeHealth(w, r, reasons, notes)
}

func writeHealth(w http.ResponseWriter, r *http.Request, reasons, notes []string) {
	status := http.StatusOK
	if len(reasons) > 0 {
		status = http.StatusServiceUnavailable
	}
	if strings.Contains(r.Header.Get("Accept"), "application/json") {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(struct {
			OK      bool     `json:"ok"`
			Reasons []string `json:"reasons"`
			Notes   []string `json:"notes,omitempty"`
		}{status == http.StatusOK, append([]string{}, reasons...), notes})
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.WriteHeader(status)
	if len(reasons) == 0 {
		reasons = []string{"ok"}
	}
	for _, note := range notes {
		reasons = append(reasons, "note: "+note)
	}
	for _, line := range reasons {
		_, _ = io.WriteString(w, strings.ReplaceAll(line, "\n", " ")+"\n")
	}
}

// scrapeErrors logs errors from promhttp.
type scrapeErrors struct{ log *slog.Logger }

func (s scrapeErrors) Println(v ...any) {
	s.log.Warn("metrics scrape incomplete", "event", "scrape-incomplete", "error", strings.ReplaceAll(fmt.Sprint(v...), "\n", " "))
}

// connections records when each open connection became idle, or the zero time while it is active.
// It is safe for concurrent use.
type connections struct {
	mu    sync.Mutex
	since map[net.Conn]time.Time
	fresh map[net.Conn]bool // see HasNew
	// page maps the connections with a status page request in flight to their clients. They are
	// excluded from the since map.
	page    map[net.Conn]netip.Prefix
	closing bool
	reached *limit.Counts
}

// connKey is the context key for a request's connection.
type connKey struct{}

// handling protects c from eviction until its response is sent. Requests that net/http answers
// itself never get this protection, because it may wait for their bodies.
func (o *connections) handling(c net.Conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, open := o.since[c]; open {
		o.since[c] = time.Time{}
	}
}

// admitToPage counts c against maxPageRequests until its response is sent, so that status page
// viewers cannot lock out monitoring. If the limit is reached, it closes c, because even writing an
// error could block.
func (o *connections) admitToPage(c net.Conn) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.since, c)
	delete(o.fresh, c)
	client, count := clientOf(c), 0
	for _, other := range o.page {
		if other == client && !peerOf(c).IsLoopback() { // a local proxy stands for many clients
			count++
		}
	}
	if o.closing || len(o.page) >= maxPageRequests || count >= maxPagePerClient {
		o.reached.Add(limit.PageRequests)
		_ = c.Close()
		return false
	}
	o.page[c] = client
	return true
}

// shutdown closes status page connections and idle connections. Otherwise http.Server.Shutdown
// would wait for the connections that browsers open speculatively.
func (o *connections) shutdown() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closing = true
	for c := range o.page {
		_ = c.Close()
	}
	for c, since := range o.since {
		if !since.IsZero() {
			_ = c.Close()
		}
	}
}

// changed is the http.Server ConnState hook. When maxConnections is exceeded, it closes the
// connection that has been idle longest, so that idle clients cannot lock others out. If all
// are active, the client with the most connections loses one.
func (o *connections) changed(c net.Conn, state http.ConnState) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.page, c)
	o.since[c] = time.Now()
	switch state {
	case http.StateNew:
		o.fresh[c] = true
	case http.StateIdle:
		delete(o.fresh, c)
	case http.StateClosed, http.StateHijacked:
		delete(o.fresh, c)
		delete(o.since, c)
	}
	if len(o.since) <= maxConnections {
		return
	}
	o.reached.Add(limit.HTTPConnections)
	longest := c
	for other, since := range o.since {
		if !since.IsZero() && since.Before(o.since[longest]) {
			longest = other
		}
	}
	if longest == c {
		longest = o.ofBusiestClient(c)
	}
	delete(o.since, longest)
	_ = longest.Close()
}

// ofBusiestClient returns a connection of the client that has the most, or c if that is its own.
func (o *connections) ofBusiestClient(c net.Conn) net.Conn {
	count := map[netip.Prefix]int{}
	for other := range o.since {
		count[clientOf(other)]++
	}
	for other := range o.since {
		if count[clientOf(other)] > count[clientOf(c)] {
			c = other
		}
	}
	return c
}

func peerOf(c net.Conn) netip.Addr { return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() }

func clientOf(c net.Conn) netip.Prefix { return limit.Client(peerOf(c)) }
