package api

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
)

// unconfigured has no token and no certificate.
type unconfigured struct{}

func (unconfigured) Config() *config.Config { return &config.Config{} }
func (unconfigured) Get() *tls.Certificate  { return nil }

// lateListener has taken a connection from the kernel, but returns it only after Close, as a thread on a busy
// machine can.
type lateListener struct {
	net.Listener
	accepted chan net.Conn
}

func (l lateListener) Accept() (net.Conn, error) {
	conn, ok := <-l.accepted
	if !ok {
		return nil, net.ErrClosed
	}
	return conn, nil
}

func (lateListener) Close() error { return nil }

// Regression: an upgrade reset a connection that was accepted at the moment when the listener closed.
func TestDetachAnswersTheLastConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lateListener{accepted: make(chan net.Conn, 1)}
		s := &Server{Settings: unconfigured{}, Certificates: unconfigured{}, Log: slog.New(slog.DiscardHandler)}
		s.listeners = map[netip.AddrPort]net.Listener{netip.MustParseAddrPort("127.0.0.1:8054"): l}
		s.Serve()
		synctest.Wait()
		go func() { _ = s.Detach(t.Context()) }()
		synctest.Wait()

		client, server := net.Pipe()
		defer client.Close()
		l.accepted <- server
		close(l.accepted)
		_, _ = io.WriteString(client, "GET /v1/status HTTP/1.0\r\n\r\n")
		response, err := io.ReadAll(client)
		if want := "401 Unauthorized"; !strings.Contains(string(response), want) {
			t.Errorf("the last connection got %q and the error %v, want %s", response, err, want)
		}
		time.Sleep(arrivalWait) // lets Detach end, on the fake clock
	})
}
