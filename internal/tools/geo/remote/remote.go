// Package remote owns the connections to location data vendors and registries.
//
// Invariant: a server that is only known from a redirect or referral is contacted only if the guard
// allows it, and gets no credentials. Errors name the host but never the rest of a URL, which may
// contain a token.
package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"geodns/internal/base/egress"
)

const (
	maxRedirects = 5
	stepTimeout  = 30 * time.Second // applies separately to dial, TLS handshake and response headers
)

// Client connects to remote servers. Connections are not reused.
type Client struct {
	Guard *egress.Guard
	// Proxy has the same meaning as http.Transport.Proxy.
	Proxy func(*http.Request) (*url.URL, error)
	tls   *tls.Config
}

func (c *Client) dialer(named bool) *net.Dialer {
	d := &net.Dialer{Timeout: stepTimeout}
	if !named {
		d.Control = c.Guard.Control
	}
	return d
}

// Dial opens a TCP connection. Set named for servers configured by the operator, which bypass the
// address guard.
func (c *Client) Dial(ctx context.Context, address string, named bool) (net.Conn, error) {
	return c.dialer(named).DialContext(ctx, "tcp", address)
}

// Get fetches a URL configured by the operator, following redirects.
func (c *Client) Get(ctx context.Context, first *url.URL, header http.Header) (*http.Response, error) {
	return Follow(first, func(u *url.URL) (*http.Response, error) {
		named := u.Scheme == first.Scheme && u.Host == first.Host
		if named {
			u.User = first.User
		}
		return c.Send(ctx, u, header, named)
	})
}

// Follow calls send for u and for each redirect target.
func Follow(u *url.URL, send func(*url.URL) (*http.Response, error)) (*http.Response, error) {
	for range maxRedirects + 1 {
		reply, err := send(u)
		if err != nil || reply.StatusCode/100 != 3 || reply.StatusCode == http.StatusNotModified {
			return reply, err
		}
		reply.Body.Close()
		next, err := reply.Location()
		switch {
		case err != nil:
			return nil, fmt.Errorf("%s: invalid redirect", u.Host)
		case next.Scheme != "https" && next.Scheme != u.Scheme:
			return nil, fmt.Errorf("%s: refusing to follow a redirect to a non-HTTPS URL", u.Host)
		}
		next.User = nil
		u = next
	}
	return nil, fmt.Errorf("%s: too many redirects", u.Host)
}

// Send makes one GET request. Set named for servers configured by the operator, which bypass the
// address guard.
func (c *Client) Send(ctx context.Context, u *url.URL, header http.Header, named bool) (*http.Response, error) {
	req := (&http.Request{Method: http.MethodGet, URL: u, Header: http.Header{"User-Agent": {"geodns"}}}).WithContext(ctx)
	maps.Copy(req.Header, header)
	if u.User != nil {
		password, _ := u.User.Password()
		req.SetBasicAuth(u.User.Username(), password)
	}
	proxy, err := c.proxyFor(req, named)
	if err != nil {
		return nil, Failure(u.Host, err)
	}
	t := &http.Transport{
		Proxy: http.ProxyURL(proxy), DialContext: c.dialer(named || proxy != nil).DialContext, TLSClientConfig: c.tls,
		TLSHandshakeTimeout: stepTimeout, ResponseHeaderTimeout: stepTimeout, MaxResponseHeaderBytes: 64 << 10,
		DisableKeepAlives: true, DisableCompression: true,
	}
	reply, err := t.RoundTrip(req)
	if err != nil && proxy != nil {
		return nil, Failure(u.Host+" through the proxy "+proxy.Host, err)
	} else if err != nil {
		return nil, Failure(u.Host, err)
	}
	return reply, nil
}

// proxyFor returns the proxy for req, if any. A proxy hides the server's address from the dialer,
// so the guard is checked here instead.
func (c *Client) proxyFor(req *http.Request, named bool) (*url.URL, error) {
	if c.Proxy == nil {
		return nil, nil
	}
	proxy, err := c.Proxy(req)
	if proxy == nil || named {
		return proxy, err
	}
	addrs, err := net.DefaultResolver.LookupNetIP(req.Context(), "ip", req.URL.Hostname())
	for _, a := range addrs {
		if r := c.Guard.Check(a); r != nil {
			return nil, r
		}
	}
	// Often only the proxy can resolve names. In that case, rely on TLS to authenticate the server.
	if err != nil && (req.URL.Scheme != "https" || req.URL.Port() != "") {
		return nil, err
	}
	return proxy, nil
}

// Failure converts a connection error to one that is safe to display. The text of unknown error
// types is dropped, since it may contain the URL and any token in it.
func Failure(host string, err error) error {
	if r, ok := errors.AsType[*egress.Refusal](err); ok {
		return fmt.Errorf("%s: not contacted, because %w", host, r)
	}
	_, certificate := errors.AsType[*tls.CertificateVerificationError](err)
	switch n, network := errors.AsType[net.Error](err); {
	case network && n.Timeout():
		return fmt.Errorf("%s: timed out", host)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return fmt.Errorf("%s: the reply was truncated", host)
	case network, certificate, errors.Is(err, context.Canceled), errors.Is(err, ErrTooLarge):
		return fmt.Errorf("%s: %w", host, err)
	}
	return fmt.Errorf("%s: invalid reply, or the proxy refused the connection", host)
}

// Status is an HTTP status that can be returned as an error.
type Status struct {
	Host string
	Code int
}

// StatusOf returns the host and status code of an HTTP response.
func StatusOf(r *http.Response) Status { return Status{r.Request.URL.Host, r.StatusCode} }

func (s Status) Error() string {
	text := strings.TrimSpace(fmt.Sprintf("%s: HTTP %d %s", s.Host, s.Code, http.StatusText(s.Code)))
	if s.IsPermanent() {
		text += ", so retrying will not help"
	}
	return text
}

// IsPermanent reports whether the same request will get the same refusal later (RFC 9110 15.5 and 15.6).
func (s Status) IsPermanent() bool {
	switch s.Code {
	case http.StatusRequestTimeout, http.StatusConflict, http.StatusMisdirectedRequest, http.StatusLocked, http.StatusTooEarly,
		http.StatusTooManyRequests:
		return false
	case http.StatusNotImplemented, http.StatusHTTPVersionNotSupported, http.StatusNetworkAuthenticationRequired:
		return true
	}
	return s.Code/100 == 4
}

// ErrTooLarge is returned by ReadAll if the input exceeds the limit.
var ErrTooLarge = errors.New("too large")

// ReadAll reads r until EOF. It returns ErrTooLarge if the input exceeds limit bytes.
func ReadAll(r io.Reader, limit int64) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit+1))
	if tooLarge := CheckSize(int64(len(data)), limit); tooLarge != nil {
		return nil, tooLarge
	}
	return data, err
}

// CheckSize returns ErrTooLarge if size exceeds limit.
func CheckSize(size, limit int64) error {
	if size > limit {
		return fmt.Errorf("%w (the limit is %d MiB)", ErrTooLarge, limit>>20)
	}
	return nil
}
