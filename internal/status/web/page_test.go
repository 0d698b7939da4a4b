package web

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
)

// Page requests that never end neither lock out monitoring nor hold up shutdown.
func TestPageHasItsOwnLimit(t *testing.T) {
	s := start(t, Sources{Reached: limittest.Expect(t, limit.PageRequests), Page: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})})
	served := 0
	for range maxPageRequests + maxConnections {
		c, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, "GET /events HTTP/1.1\r\nHost: localhost\r\n\r\n")
		n, _ := c.Read(make([]byte, 1))
		served += n
	}
	if served != maxPageRequests {
		t.Errorf("served %d page requests, want %d", served, maxPageRequests)
	}
	for _, path := range []string{"/metrics", "/healthz"} {
		if status, _, _ := get(t, s, path); status != http.StatusOK {
			t.Errorf("GET %s while the page is at its limit: status %d, want 200", path, status)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

// Regression test: requests that announced a body and never sent it locked out monitoring.
func TestMissingBodiesHoldNoSlots(t *testing.T) {
	s := start(t, Sources{})
	for range 2 * maxConnections {
		c, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n")
		c.SetDeadline(time.Now().Add(time.Minute))
		if _, err := io.ReadAll(c); err != nil {
			t.Fatalf("the server waits for the body: %v", err)
		}
	}
}

// Regression test: net/http handles these requests itself, and waits for their bodies.
func TestUnhandledRequestsAreEvicted(t *testing.T) {
	for _, request := range []string{"OPTIONS * HTTP/1.1", "GET /healthz HTTP/1.1\r\nExpect: x"} {
		s := start(t, Sources{})
		for range 2 * maxConnections {
			c, err := net.Dial("tcp", s.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			io.WriteString(c, request+"\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n")
			time.Sleep(time.Millisecond) // a connection whose header is unread was always evictable
		}
		if status, _, _ := get(t, s, "/healthz"); status != http.StatusOK {
			t.Errorf("%q: status %d", request, status)
		}
	}
}

type peerConn struct {
	net.Conn
	ip string
}

func (c *peerConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} }
func (c *peerConn) Close() error         { return nil }

// Regression: one client could take all of the page's connections.
func TestPageLimitPerClient(t *testing.T) {
	open := start(t, Sources{}).open
	for _, ip := range []string{"192.0.2.1", "192.0.2.2", "2001:db8::#"} {
		admitted := 0
		for i := range maxPageRequests {
			if open.admitToPage(&peerConn{ip: strings.ReplaceAll(ip, "#", strconv.Itoa(i))}) {
				admitted++
			}
		}
		if admitted != 64 {
			t.Errorf("%s got %d connections, want 64", ip, admitted)
		}
	}
}

func TestScrapeLimit(t *testing.T) {
	e := Sources{Reached: limittest.Expect(t, limit.Scrapes)}
	var scrape http.HandlerFunc
	served := 0
	scrape = e.limitScrapes(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		served++
		scrape(w, r) // another scrape begins before this one ends
	}))
	for round := 1; round <= 2; round++ {
		w := httptest.NewRecorder()
		if scrape(w, nil); w.Code != http.StatusServiceUnavailable || served != round*maxScrapes {
			t.Errorf("round %d: status %d after %d scrapes", round, w.Code, served)
		}
	}
}
