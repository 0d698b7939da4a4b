package server

import (
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

func expectLoggedEvents(t *testing.T, log *strings.Builder, want ...string) {
	t.Helper()
	var got []string
	for _, found := range regexp.MustCompile(`event=(\S+)`).FindAllStringSubmatch(log.String(), -1) {
		got = append(got, found[1])
	}
	if !slices.Equal(got, want) {
		t.Errorf("the log has %q, want %q", got, want)
	}
}

// Regression: a misconfigured balancer was logged every ten seconds.
func TestRejectedBalancerIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := &Server{log: slog.New(slog.NewTextHandler(&log, nil))}
		for round := range 60 {
			if round < 30 {
				s.defences.balancers.invalid.pending.Store(&rejection{at: time.Now()})
			}
			time.Sleep(reportEvery)
			s.reportBalancers()
		}
		expectLoggedEvents(t, &log, "proxy-header-invalid", "proxy-recovered")
	})
}

// scriptedAcceptor returns one of its results each second, and is then closed.
type scriptedAcceptor struct{ results []error }

func (*scriptedAcceptor) Addr() net.Addr { return new(net.TCPAddr) }

func (a *scriptedAcceptor) AcceptTCP() (*net.TCPConn, error) {
	if len(a.results) == 0 {
		return nil, net.ErrClosed
	}
	time.Sleep(time.Second)
	err := a.results[0]
	a.results = a.results[1:]
	return nil, err
}

// Regression: without free descriptors, each connection that was accepted was followed by a warning.
func TestFailingAcceptIsLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		s := &Server{log: slog.New(slog.NewTextHandler(&log, nil)), tcp: new(tcpTable)}
		results := slices.Concat(slices.Repeat([]error{syscall.EMFILE, nil}, 100), make([]error, 100))
		s.accept(&scriptedAcceptor{results}, func(*net.TCPConn) {})
		expectLoggedEvents(t, &log, "tcp-accept-failed", "tcp-accept-recovered")
	})
}
