package upgrade

import (
	"context"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
)

// Regression: the new process accepted HTTP connections, and dropped them when it failed to start.
func TestFailedProcessAcceptsNoHTTP(t *testing.T) {
	t.Parallel()
	s := start(t)
	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer clients.Wait()
	defer stop()
	for range 8 {
		clients.Go(func() {
			for ; ctx.Err() == nil; time.Sleep(time.Millisecond) { // paces the requests
				if err := s.healthy(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	s.configure("control.sock", "/proc/control.sock")
	for range 3 {
		s.failUpgrade("control socket")
	}
}

// Regression: the old process closed a new HTTP connection after 100 ms.
func TestLateHTTPRequest(t *testing.T) {
	t.Parallel()
	s := start(t)
	s.retry(2*time.Second, func() bool {
		conn, err := net.Dial("tcp", s.http)
		s.must(err)
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(harness.Patience))
		s.must(s.healthy()) // connections are accepted in order
		defer s.awaitExit(s.beginUpgrade())
		time.Sleep(400 * time.Millisecond) // a slow client
		_, _ = io.WriteString(conn, "GET /healthz HTTP/1.0\r\nHost: localhost\r\n\r\n")
		response, _ := io.ReadAll(conn)
		return strings.Contains(string(response), "200 OK")
	})
}
