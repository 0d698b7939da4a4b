package remote

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"

	"geodns/internal/base/egress"
)

// echo redirects to the "to" parameter, or echoes the request's credentials.
func echo(w http.ResponseWriter, r *http.Request) {
	if to := r.FormValue("to"); to != "" {
		http.Redirect(w, r, strings.Replace(to, "self", r.URL.String(), 1), http.StatusFound)
		return
	}
	_, password, _ := r.BasicAuth()
	fmt.Fprintf(w, "got <%s%s>", password, r.Referer())
}

func TestRedirects(t *testing.T) {
	first, other, plain := httptest.NewUnstartedServer(http.HandlerFunc(echo)), httptest.NewTLSServer(http.HandlerFunc(echo)), httptest.NewServer(http.HandlerFunc(echo))
	first.Config.ErrorLog = log.New(io.Discard, "", 0)
	first.StartTLS()
	defer first.Close()
	defer other.Close()
	defer plain.Close()
	trust := first.Client().Transport.(*http.Transport).TLSClientConfig
	strict := &Client{Guard: egress.New(nil), tls: trust}
	open := &Client{Guard: egress.New([]netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}), tls: trust}
	proxied := &Client{Guard: egress.New([]netip.Prefix{netip.MustParsePrefix("192.0.2.1/32")}), Proxy: func(*http.Request) (*url.URL, error) { return url.Parse(plain.URL) }}
	for _, tt := range []struct {
		client         *Client
		from, to, want string
	}{
		{strict, first.URL, first.URL + "/x", "got <SECRET>"},
		{open, first.URL, other.URL, "got <>"},
		{strict, first.URL, other.URL, "not contacted, because 127.0.0.1 is a loopback"},
		{strict, first.URL, "https://localhost:1", "is a loopback"},
		{open, first.URL, plain.URL, "non-HTTPS URL"},
		{open, first.URL, "https://SECRET:x:/%", "invalid redirect"},
		{strict, plain.URL, "self", "too many redirects"},
		{&Client{}, first.URL, "", "certificate"},
		{proxied, "http://vendor.invalid", "http://192.0.2.1/", "got <>"},
		{proxied, "http://vendor.invalid", "http://169.254.169.254/", "link-local"},
	} {
		u, _ := url.Parse(tt.from + "/?token=SECRET&to=" + url.QueryEscape(tt.to))
		u.User = url.UserPassword("7", "SECRET")
		reply, err := tt.client.Get(t.Context(), u, nil)
		got := fmt.Append(nil, err)
		if err == nil {
			got, _ = io.ReadAll(reply.Body)
			reply.Body.Close()
		}
		if !strings.Contains(string(got), tt.want) || strings.Contains(fmt.Sprint(err), "SECRET") {
			t.Errorf("to %s: %s, want %q", tt.to, got, tt.want)
		}
	}
}

func TestFailureNamesProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer proxy.Close()
	at := proxy.Listener.Addr().String()
	c := &Client{Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: at, User: url.UserPassword("u", "SECRET")})}
	_, err := c.Get(t.Context(), &url.URL{Scheme: "https", Host: "vendor.invalid"}, nil)
	if got := fmt.Sprint(err); !strings.Contains(got, "proxy "+at) || strings.Contains(got, "SECRET") {
		t.Errorf("through a proxy that hangs up: got %q, want its address without its password", got)
	}
}
