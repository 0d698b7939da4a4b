package metrics

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// Page requests that never end neither lock out monitoring nor hold up shutdown.
func TestPageHasItsOwnLimit(t *testing.T) {
	s := start(t, Endpoints{Page: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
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
			t.Errorf("%s: %d", path, status)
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
	s := start(t, Endpoints{})
	for range 2 * maxConnections {
		c, err := net.Dial("tcp", s.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n")
		c.SetDeadline(time.Now().Add(readTimeout - time.Second))
		if _, err := io.ReadAll(c); err != nil {
			t.Fatalf("the server waits for the body: %v", err)
		}
	}
}

// Regression test: net/http handles these requests itself, and waits for their bodies.
func TestUnhandledRequestsAreEvicted(t *testing.T) {
	for _, request := range []string{"OPTIONS * HTTP/1.1", "GET /healthz HTTP/1.1\r\nExpect: x"} {
		s := start(t, Endpoints{})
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
