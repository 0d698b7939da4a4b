package probe

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"
)

// redirecting is a node with an HTTP and an HTTPS port. /to?URL redirects, and /moved/PATH redirects to HTTPS.
type redirecting struct {
	plain, secure netip.AddrPort

	mu       sync.Mutex
	requests []string // as "scheme host path server-name secret"
}

func serveRedirects(t *testing.T, certificateEnds time.Duration) *redirecting {
	n := &redirecting{}
	at := netip.MustParseAddr("127.0.0.1")
	n.secure = serveHTTP(t, at, n, newAuthority(t).config(t, certificateEnds))
	n.plain = serveHTTP(t, at, n, nil)
	return n
}

func (n *redirecting) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	host, _, _ := strings.Cut(r.Host, ":")
	scheme, serverName := "http", ""
	if r.TLS != nil {
		scheme, serverName = "https", r.TLS.ServerName
	}
	n.mu.Lock()
	n.requests = append(n.requests, strings.Join(strings.Fields(fmt.Sprintln(scheme, host, r.URL.Path, serverName, r.Header.Get("Secret"))), " "))
	n.mu.Unlock()
	rest, moved := strings.CutPrefix(r.URL.Path, "/moved")
	switch {
	case moved:
		w.Header().Set("Location", fmt.Sprintf("https://%s:%d%s", host, n.secure.Port(), rest))
	case r.URL.Path == "/to":
		w.Header().Set("Location", strings.ReplaceAll(r.URL.RawQuery, "PORT", fmt.Sprint(n.secure.Port())))
	case r.URL.Path == "/loop":
		w.Header().Set("Location", "/loop")
	case r.URL.Path == "/broken":
		w.WriteHeader(http.StatusBadGateway)
		return
	case r.URL.Path == "/private" && r.Header.Get("Secret") == "":
		w.WriteHeader(http.StatusForbidden)
		return
	default:
		fmt.Fprint(w, "ready")
		return
	}
	w.WriteHeader(http.StatusMovedPermanently)
}

func (n *redirecting) last() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.requests[len(n.requests)-1]
}

// sharedTarget returns a target whose address the served zones also give to shop.example and büro.example.
func sharedTarget(t *testing.T, at netip.AddrPort, tags string) Target {
	t.Helper()
	to := target(t, at, tags)
	to.Serves = func(host string) bool { return host == "shop.example" || host == "xn--bro-hoa.example" }
	return to
}

func TestRedirects(t *testing.T) {
	n := serveRedirects(t, time.Hour)
	for _, c := range []struct {
		tags           string
		ok, unfollowed bool
		says, last     string
	}{
		{"path=/moved/up; body=ready", true, false, "200 OK, after a redirect to HTTPS on port", "https www.example /up www.example"},
		{"path=/moved/broken", false, false, "status 502 Bad Gateway, after a redirect", "https www.example /broken www.example"},
		{"path=/moved/broken; status=200-399", false, false, "502", "https www.example /broken www.example"},
		{"path=/moved/broken; status=301", true, false, "301", "http www.example /moved/broken"},
		{"path=/to?broken", false, false, "502", "http www.example /broken"},
		{"path=/to?https://SHOP.example.:PORT/a", true, false, "another of our names", "https shop.example /a shop.example"},
		{"path=/to?https://B%C3%9CRO.example:PORT/a", true, false, "another of our names", "https xn--bro-hoa.example /a xn--bro-hoa.example"},
		{"path=/to?https://127.0.0.1:PORT/a", true, false, "200", "https 127.0.0.1 /a"},
		{"path=/to?https://www.example:1/", false, false, "connection refused, after a redirect to HTTPS on port 1", "http www.example /to"},
		{"path=/loop", false, false, "more than 5 redirects", "http www.example /loop"},
		{"path=/to?https://login.test:PORT/broken", true, true, "not followed", "http www.example /to"},
		{"path=/to?https://127.0.0.2:PORT/broken", true, true, "not followed", "http www.example /to"},
		{"path=/to?ftp://www.example:PORT/", true, true, "not followed", "http www.example /to"},
		{"path=/to?https://www.example:99999/", true, true, "not followed", "http www.example /to"},
		{"path=/to?https://login.test/; body=ready", false, true, "body= cannot be found", "http www.example /to"},
		{"path=/to?https://login.test/; status=200", false, true, "not in status=", "http www.example /to"},
	} {
		res := ask(t, sharedTarget(t, n.plain, "type=http; host=www; "+c.tags), plenty)
		if res.OK != c.ok || res.Unfollowed != c.unfollowed || !strings.Contains(res.Reason, c.says) || n.last() != c.last {
			t.Errorf("%s: OK %t, unfollowed %t, %q, last request %q; want %t, %t, %q, %q",
				c.tags, res.OK, res.Unfollowed, res.Reason, n.last(), c.ok, c.unfollowed, c.says, c.last)
		}
	}
	res := ask(t, sharedTarget(t, n.secure, "type=https; host=www; http2=yes; path=/to?broken"), plenty)
	wantFail(t, res, "502")
}

// The node chooses where a redirect leads, so secrets go only to the host and port that the operator chose.
func TestRedirectsKeepSecrets(t *testing.T) {
	n := serveRedirects(t, time.Hour)
	for _, c := range []struct {
		at               netip.AddrPort
		tags, says, last string
	}{
		{n.plain, "type=http; path=/to?private", "200", "http www.example /private token"},
		{n.plain, "type=http; path=/moved/private", "secret headers do not follow", "https www.example /private www.example"},
		{n.secure, "type=https; path=/to?//shop.example:PORT/private", "403", "https shop.example /private shop.example"},
	} {
		to := sharedTarget(t, c.at, c.tags+"; host=www; use=app")
		to.Entry = &Entry{Headers: []string{"Secret: token"}, Networks: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
		if res := ask(t, to, plenty); !strings.Contains(res.Reason, c.says) || n.last() != c.last {
			t.Errorf("%s: %q, last request %q; want %q, %q", c.tags, res.Reason, n.last(), c.says, c.last)
		}
	}
}

// The time before the first redirect does not count against the rest of the probe.
func TestRedirectRestartsTheTimeout(t *testing.T) {
	n := serveRedirects(t, time.Hour)
	limited, expire := context.WithCancel(t.Context())
	defer expire()
	to := sharedTarget(t, n.plain, "type=http; host=www; timeout=1m; path=/to?https://shop.example:PORT/")
	to.Serves = func(string) bool {
		expire()
		return true
	}
	wantOK(t, Probe(context.WithValue(limited, flightKey{}, &flight{task: &Task{}, untimed: t.Context()}), to), "200 OK")
}

func TestExpiredCertificate(t *testing.T) {
	n := serveRedirects(t, -time.Hour)
	for _, c := range []struct {
		to          Target
		ok, expired bool
	}{
		{sharedTarget(t, n.plain, "type=http; host=www; path=/moved/"), false, true},
		{sharedTarget(t, n.secure, "type=tcp; tls=yes"), false, true},
		{sharedTarget(t, n.secure, "type=https; path=/broken"), false, false},
		{sharedTarget(t, n.secure, "type=https; cert-days=1"), false, false},
		{sharedTarget(t, n.secure, "type=https; cert-days=0"), true, false},
	} {
		if res := ask(t, c.to, plenty); res.OK != c.ok || res.Expired != c.expired {
			t.Errorf("%s: OK %t, expired %t (%s); want %t, %t", c.to.Check, res.OK, res.Expired, res.Reason, c.ok, c.expired)
		}
	}
	// Senders deliver mail to a server whose certificate has expired.
	if c := sharedTarget(t, n.secure, "type=smtp; tls=starttls").Check; c.DemotesExpired {
		t.Errorf("%s demotes a node with an expired certificate, want it to pass", c)
	}
}

// A browser stops at the first expired certificate, whatever follows it.
func TestExpiredCertificateBeforeARedirect(t *testing.T) {
	old, renewed := serveRedirects(t, -time.Hour), serveRedirects(t, time.Hour)
	tags := fmt.Sprintf("type=https; host=www; path=/to?https://shop.example:%d/", renewed.secure.Port())
	if res := ask(t, sharedTarget(t, old.secure, tags), plenty); !res.Expired || !res.Certificate.Due(time.Now()) {
		t.Errorf("expired %t, valid until %s (%s); want the expired certificate", res.Expired, res.Certificate.NotAfter, res.Reason)
	}
}
