// Package page owns the status page and the read-only JSON API: access control, rendering and live
// updates. It presents a control.Overview or an explain.Report, and never evaluates health itself.
//
// Invariant: all work is done on demand, shared between clients and limited to about 5% of a core.
// The package starts no goroutines.
package page

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/resolver/explain"
)

const (
	contentPolicy = "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src 'self'; " +
		"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
	typeHTML = "text/html; charset=utf-8"
	typeJSON = "application/json"
)

// Sources supplies the data for the status page and the API. Its functions may be called
// concurrently.
type Sources struct {
	Overview func() control.Overview
	Status   func() control.Status
	Peers    func() control.Peers
	Explain  func(control.Question) (*explain.Report, error)
	// Similar returns the steered names that a user may have meant, each with a type that is steered.
	Similar func(control.Question) []control.Question
	// Allow returns the networks that may use the page and the API.
	Allow func() []netip.Prefix
	// ProbeAgent is the User-Agent that health checks send. Requests with this prefix are refused.
	ProbeAgent string
	// Reached, if not nil, counts the limits that are reached.
	Reached *limit.Counts
}

// Handler serves the page and the API.
type Handler struct {
	src       Sources
	mux       *http.ServeMux
	renderer  func() *renderer
	snapshots *cache[*snapshot]
	viewers   atomic.Int32

	explaining    turn
	explainBudget *budget
}

// New returns a Handler.
func New(src Sources) *Handler { return newHandler(src, threadTime) }

func newHandler(src Sources, cpu func() time.Duration) *Handler {
	h := &Handler{
		src: src, mux: http.NewServeMux(), renderer: sync.OnceValue(newRenderer),
		explaining: make(turn, 1), explainBudget: &budget{percent: 0.75, cpu: cpu},
	}
	h.snapshots = newCache(&budget{percent: 3, cpu: cpu}, h.snapshot)
	status := newCache(&budget{percent: 1, cpu: cpu}, func() *response { return jsonResponse(http.StatusOK, withoutSecrets(src.Status())) })
	peers := newCache(&budget{percent: 0.25, cpu: cpu}, func() *response { return jsonResponse(http.StatusOK, src.Peers()) })
	whole := func(r *response) *response { return r }

	h.mux.Handle("GET /{$}", cached(h.snapshots, func(s *snapshot) *response { return s.index.document() }))
	h.mux.Handle("GET /wall", cached(h.snapshots, func(s *snapshot) *response { return s.wall.document() }))
	h.mux.Handle("GET /explain", h.explained(h.explainPage))
	h.mux.HandleFunc("GET /wall/{$}", dropSlash)
	h.mux.HandleFunc("GET /explain/{$}", dropSlash)
	h.mux.HandleFunc("GET /events", h.events)
	h.mux.HandleFunc("GET /assets/{name}", h.asset)
	h.mux.Handle("GET /api/v1/overview", cached(h.snapshots, func(s *snapshot) *response { return s.json() }))
	h.mux.Handle("GET /api/v1/status", cached(status, whole))
	h.mux.Handle("GET /api/v1/peers", cached(peers, whole))
	h.mux.Handle("GET /api/v1/explain", h.explained(h.explainJSON))
	return h
}

func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentPolicy)
	w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
	w.Header().Set("Referrer-Policy", "no-referrer")
	if why := h.src.Refusal(r); why != "" {
		w.Header().Set("Connection", "close")
		http.Error(w, why+"\n/metrics, /healthz and /readyz are not restricted", http.StatusForbidden)
		return
	}
	h.mux.ServeHTTP(w, r)
}

// Refusal returns the reason to refuse a request, or "".
func (s *Sources) Refusal(r *http.Request) string {
	peer, site := peerOf(r), r.Header.Get("Sec-Fetch-Site")
	switch {
	case strings.HasPrefix(r.UserAgent(), s.ProbeAgent):
		// Otherwise a zone's author could extract the page's contents using checks with body=
		// patterns.
		return "health checks are not allowed to access the status page; use path=/healthz"
	case !slices.ContainsFunc(s.Allow(), func(p netip.Prefix) bool { return p.Contains(peer) }):
		return fmt.Sprintf("%s is not allowed to access the status page; %s",
			peer, problem.AnyWorkflow.Apply(`add the address to "page-allow" in geodns.yaml`))
	case (site == "cross-site" || site == "same-site") && r.Header.Get("Sec-Fetch-Dest") != "document",
		// Browsers omit Sec-Fetch-Site over plain HTTP. Fall back to Origin, which is only set on a
		// GET if it is cross-origin.
		site == "" && r.Header.Get("Origin") != "":
		return "other websites may link to the status page, but may not load or embed it"
	}
	return ""
}

// dropSlash redirects to the path without its final slash. http.Redirect would make the URL absolute, and so lose a
// reverse proxy's prefix.
func dropSlash(w http.ResponseWriter, r *http.Request) {
	to := url.URL{Path: "../" + path.Base(r.URL.Path), RawQuery: r.URL.RawQuery}
	w.Header().Set("Location", to.String())
	w.WriteHeader(http.StatusFound)
}

func peerOf(r *http.Request) netip.Addr {
	peer, _ := netip.ParseAddrPort(r.RemoteAddr) // on error, the zero address is denied access
	return peer.Addr().Unmap().WithZone("")
}

// withoutSecrets blanks the check definitions, whose paths can contain tokens.
func withoutSecrets(s control.Status) control.Status {
	s.Nodes.Targets = slices.Clone(s.Nodes.Targets)
	for i := range s.Nodes.Targets {
		s.Nodes.Targets[i].Text = ""
	}
	return s
}

// cached returns a handler that serves the response that part selects from the cached value.
func cached[T any](c *cache[T], part func(T) *response) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if value, at, ok := c.get(r.Context()); ok {
			w.Header().Set("Age", strconv.Itoa(int(time.Since(at).Seconds())))
			part(value).write(w, r)
		}
	}
}

func (h *Handler) asset(w http.ResponseWriter, r *http.Request) {
	asset := h.renderer().assets[r.PathValue("name")]
	if asset == nil {
		http.NotFound(w, r)
		return
	}
	if r.URL.RawQuery == h.renderer().revision {
		w.Header().Set("Cache-Control", "private, max-age=86400")
	}
	asset.write(w, r)
}

// response is a reusable HTTP response with a precompressed body.
type response struct {
	status        int
	contentType   string
	body, gzipped []byte
}

func newResponse(status int, contentType string, body []byte) *response {
	var b bytes.Buffer
	z, _ := gzip.NewWriterLevel(&b, gzip.BestSpeed) // the level is valid, and writes to a bytes.Buffer cannot fail
	_, _ = z.Write(body)
	_ = z.Close()
	return &response{status, contentType, body, b.Bytes()}
}

func jsonResponse(status int, v any) *response {
	body, err := json.Marshal(v)
	if err != nil {
		return jsonError(http.StatusInternalServerError, err)
	}
	return newResponse(status, typeJSON, append(body, '\n'))
}

func jsonError(status int, err error) *response {
	return jsonResponse(status, map[string]string{"error": err.Error()})
}

func (res *response) write(w http.ResponseWriter, r *http.Request) {
	body := res.body
	if acceptsGzip(r) {
		w.Header().Set("Content-Encoding", "gzip")
		body = res.gzipped
	}
	w.Header().Set("Vary", "Accept-Encoding")
	w.Header().Set("Content-Type", res.contentType)
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(res.status)
	_, _ = w.Write(body)
}

func acceptsGzip(r *http.Request) bool {
	for coding := range strings.SplitSeq(strings.ReplaceAll(r.Header.Get("Accept-Encoding"), " ", ""), ",") {
		if name, weight, weighted := strings.Cut(coding, ";q="); name == "gzip" {
			return !weighted || strings.Trim(weight, "0.") != ""
		}
	}
	return false
}
