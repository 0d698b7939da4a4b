package whois

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/egress"
	"geodns/internal/geo/place"
	"geodns/internal/tools/geo/remote"
)

// textServer starts a whois server, or an rwhois server if banner is set. SELF in the reply is
// replaced with its address. The connection stays open for rwhois or if reply is empty.
func textServer(t *testing.T, banner, reply string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			io.WriteString(conn, banner)
			line, _ := bufio.NewReader(conn).ReadString('\n')
			if _, err := netip.ParseAddr(strings.TrimSuffix(line, "\r\n")); err == nil {
				io.WriteString(conn, strings.ReplaceAll(reply, "SELF", l.Addr().String()))
			}
			if banner != "" || reply == "" {
				io.Copy(io.Discard, conn)
			}
			conn.Close()
		}
	}()
	return l.Addr().String()
}

func webServer(t *testing.T, h http.HandlerFunc) string {
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	return s.URL
}

func body(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) }
}

func redirect(to string) http.HandlerFunc {
	return http.RedirectHandler(to, http.StatusMovedPermanently).ServeHTTP
}

// wide returns a handler that sends an RDAP reply for 5.0.0.0/9.
func wide(members string) http.HandlerFunc {
	return body(`{"startAddress":"5.0.0.0","endAddress":"5.127.255.255",` + members + `}`)
}

// fixture is a Run for which 127.0.0.1 is public, and any other loopback address internal.
type fixture struct {
	Run
	lines  []string
	pauses []time.Duration
}

func newFixture(t *testing.T, rdap http.HandlerFunc, whois string) *fixture {
	f := &fixture{Run: Run{File: &File{}, Table: place.NewBuilder().Table(), Now: time.Unix(1e9, 0), MaxAge: time.Hour, Limit: 100}}
	f.Client = &Client{
		Remote: &remote.Client{Guard: egress.New([]netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")})},
		Server: whois, Interval: time.Second, Timeout: time.Minute,
		sleep: func(_ context.Context, d time.Duration) { f.pauses = append(f.pauses, d) },
	}
	if rdap != nil {
		registry := webServer(t, http.StripPrefix("/rdap/ip/", rdap).ServeHTTP)
		f.Client.Bootstrap, _ = url.Parse(webServer(t, body(
			`{"services":[[["5.0.0.0/8","2a00::/12"],["`+registry+`/rdap/"]],[["4.0.0.0/7"],["http://127.0.0.2/"]]]}`)))
	}
	f.Report = func(r Result) {
		f.lines = append(f.lines, fmt.Sprintf("%v %s,%s,%s %s %s cached=%v incomplete=%v error=%v", r.Prefix, r.Country, r.Subdivision, r.City, r.Source, r.Geofeed, r.Cached, r.Incomplete, r.Err))
	}
	return f
}

func addrs(text string) (list []netip.Addr) {
	for s := range strings.FieldsSeq(text) {
		list = append(list, netip.MustParseAddr(s))
	}
	return list
}
