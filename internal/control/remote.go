package control

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/dns/lineage"
)

// PrimaryHeader names the primary in the responses of a secondary's API.
const PrimaryHeader = "Geodns-Primary"

// TermHeader has the term and the primary that a server in fleet.servers knows, such as "12 ns1".
const TermHeader = "Geodns-Term"

// responseTimeout is how long one of several servers may take before the next one is tried.
const responseTimeout = 20 * time.Second

// Refusal is an error with its HTTP status, on either side of a connection.
type Refusal struct {
	Status int    `json:"-"`
	Text   string `json:"error"`
	// Primary is the server to ask instead, with status 409.
	Primary string `json:"primary,omitempty"`
	// Remaining lists the drains that still apply after a failed undrain.
	Remaining []RemainingDrain `json:"remaining,omitempty"`
}

func (r *Refusal) Error() string { return r.Text }

// Write sends r as the response.
func (r *Refusal) Write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(r.Status)
	_ = json.NewEncoder(w).Encode(r)
}

// Routes returns the method of each path, so that tests can try them all.
func Routes() map[string]string {
	methods := map[string]string{}
	for path, r := range new(Handlers).routes() {
		methods[path] = r.method
	}
	return methods
}

// NewRemoteClient returns a client that sends commands to the primary among servers, which are URLs of
// api.listen. If roots is nil, the system's certificate authorities are trusted.
func NewRemoteClient(servers []string, token string, roots *x509.CertPool) (*Client, error) {
	f := &finder{token: token, next: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true, DialContext: (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: 2 * dialTimeout, ResponseHeaderTimeout: responseTimeout,
	}}
	for _, text := range servers {
		u, err := url.Parse(text)
		isHTTP := err == nil && (u.Scheme == "https" || u.Scheme == "http")
		if !isHTTP || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
			return nil, errors.New("a server must be a URL such as https://ns1.example.org:8443, without a user or query")
		}
		if a, _ := netip.ParseAddr(u.Hostname()); u.Scheme == "http" && !a.IsLoopback() && u.Hostname() != "localhost" {
			return nil, fmt.Errorf("%s would send the token unencrypted; use https", text)
		}
		f.servers = append(f.servers, u)
	}
	return &Client{path: strings.Join(servers, " or "), http: http.Client{CheckRedirect: noRedirect, Transport: f}}, nil
}

// finder is a transport that tries one server after another, until the primary responds.
type finder struct {
	servers []*url.URL
	token   string
	next    http.RoundTripper
	first   atomic.Int64 // the index of the server that was the primary last time
	found   atomic.Bool  // first is set
}

// unansweredError lists why each server did not take a request.
type unansweredError []string

func (e unansweredError) Error() string { return strings.Join(e, "; ") }

// RoundTrip implements http.RoundTripper. Without the primary, a secondary may answer what only reads.
func (f *finder) RoundTrip(req *http.Request) (*http.Response, error) {
	var failures unansweredError
	var secondary *http.Response
	withoutToken := 0
	first, known := int(f.first.Load()), f.found.Load() || len(f.servers) == 1
	unfit := sync.OnceValue(func() []string { return f.unfit(req) })
	for i := range f.servers {
		at := (first + i) % len(f.servers)
		if (i > 0 || !known) && unfit()[at] != "" {
			failures = append(failures, unfit()[at])
			continue
		}
		res, body, err := f.send(req, f.servers[at])
		switch {
		case err != nil:
			failures = append(failures, unreachable(f.servers[at], err))
		case res.StatusCode == http.StatusUnauthorized || res.StatusCode == http.StatusTooManyRequests:
			// A new token reaches one server after another.
			if withoutToken++; withoutToken == len(f.servers) {
				return res, nil
			}
			failures = append(failures, refusedBy(f.servers[at], res, body))
		case res.StatusCode == http.StatusConflict || res.StatusCode >= http.StatusInternalServerError:
			failures = append(failures, refusedBy(f.servers[at], res, body))
		case res.Header.Get(PrimaryHeader) == "":
			f.first.Store(int64(at))
			f.found.Store(true)
			return res, nil
		case secondary == nil:
			secondary = res
		}
	}
	if secondary != nil {
		return secondary, nil
	}
	return nil, failures
}

// unfit asks all servers for their term, and returns why each one must not get req, or "". A primary that
// is cut off still claims the role, but its term has ended.
func (f *finder) unfit(req *http.Request) []string {
	probe := req.Clone(req.Context())
	probe.Method = http.MethodOptions // no route acts on it
	probe.Body, probe.GetBody = nil, nil
	probe.ContentLength = 0
	why := make([]string, len(f.servers))
	roles := make([]lineage.Role, len(f.servers))
	var all sync.WaitGroup
	for i, server := range f.servers {
		all.Go(func() {
			if res, _, err := f.send(probe, server); err != nil {
				why[i] = unreachable(server, err)
			} else {
				_, _ = fmt.Sscan(res.Header.Get(TermHeader), &roles[i].Term, &roles[i].Primary) // other servers have no term
			}
		})
	}
	all.Wait()
	newest := slices.MaxFunc(roles, lineage.Role.Compare)
	for i, r := range roles {
		if r.Term != 0 && r != newest {
			why[i] = fmt.Sprintf("%s has not heard that %s is the primary in term %d",
				f.servers[i], humanize.Text(newest.Primary), newest.Term)
		}
	}
	return why
}

func refusedBy(server *url.URL, res *http.Response, body []byte) string {
	refusal := Refusal{Text: res.Status}
	_ = json.Unmarshal(body, &refusal) // a proxy's error page is not JSON
	return fmt.Sprintf("%s: %s", server, humanize.Text(refusal.Text))
}

func unreachable(server *url.URL, err error) string {
	const bypass = " (check HTTPS_PROXY, or add the server to NO_PROXY)"
	proxy, _ := http.ProxyFromEnvironment(&http.Request{URL: server}) // err has any error
	if proxy == nil {
		return fmt.Sprintf("cannot reach %s: %v%s", server, cause(err), remedyFor(err))
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "proxyconnect" {
		return fmt.Sprintf("cannot reach the proxy %s for %s: %v%s", proxy.Host, server, cause(op.Err), bypass)
	}
	return fmt.Sprintf("cannot reach %s through the proxy %s: %v%s", server, proxy.Host, cause(err), cmp.Or(remedyFor(err), bypass))
}

// send sends a copy of req to one server, and reads the whole response.
func (f *finder) send(req *http.Request, to *url.URL) (res *http.Response, body []byte, err error) {
	req = req.Clone(req.Context())
	req.Host = ""
	req.URL.Scheme = to.Scheme
	req.URL.Host = to.Host
	req.URL.Path = strings.TrimSuffix(to.Path, "/") + req.URL.Path
	req.Header.Set("Authorization", "Bearer "+f.token)
	if req.GetBody != nil {
		if req.Body, err = req.GetBody(); err != nil {
			return nil, nil, err
		}
	}
	if res, err = f.next.RoundTrip(req); err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()
	body, err = io.ReadAll(io.LimitReader(res.Body, maxResponse))
	res.Body = io.NopCloser(bytes.NewReader(body))
	return res, body, err
}

func remedyFor(err error) string {
	switch {
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return " (give its certificate authority with --ca-file)"
	case errors.As(err, new(tls.RecordHeaderError)):
		return " (without tls.certificate, the server expects http://)"
	}
	return ""
}
