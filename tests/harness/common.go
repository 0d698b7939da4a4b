package harness

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"
)

// This file has helpers for tests that start servers, either in-process or as child processes.

// Patience is the timeout when waiting for an expected event.
const Patience = 20 * time.Second

// Output collects a server's output. It can be read while the server runs.
type Output struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (o *Output) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.Write(p)
}

func (o *Output) String() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.b.String()
}

// Reset discards the output so far.
func (o *Output) Reset() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.b.Reset()
}

// Test ports are below the ephemeral range, because servers bind with SO_REUSEPORT and could
// silently share a port with a client.
const (
	firstPort = 10000
	lastPort  = 32000
)

// freePort returns a loopback port that is currently free for both UDP and TCP. No test process gets it again until
// a minute after release is called, because its server may not have started yet, or may be restarting.
func freePort() (port int, release func(), err error) {
	for range 100 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		// The lock is an abstract socket, which leaves no file behind.
		lock, err := net.ListenPacket("unixgram", fmt.Sprint("@geodns-test-port-", port))
		if err != nil {
			continue
		}
		if isFree(port) {
			return port, func() { time.AfterFunc(time.Minute, func() { _ = lock.Close() }) }, nil
		}
		_ = lock.Close()
	}
	return 0, nil, errors.New("found no port that is free for UDP and TCP")
}

func isFree(port int) bool {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return false
	}
	defer l.Close()
	u, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	return err == nil && u.Close() == nil
}

// FreePort returns a local address whose port is free for both UDP and TCP, and reserves it until the test ends.
func FreePort(t testing.TB) netip.AddrPort {
	t.Helper()
	port, release, err := freePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(port))
}

// AcceptProbes makes a listener pass TCP probes, until it is closed or the test ends.
func AcceptProbes(t testing.TB, l net.Listener) {
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			_ = conn.Close()
		}
	}()
}

// ZoneText returns a zone file with the given serial and number of records (at least three).
func ZoneText(serial, records int) string {
	text := fmt.Sprintf("@ 60 SOA ns1 hostmaster %d 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n", serial)
	for i := range records - 3 {
		text += fmt.Sprintf("n%d 60 A 192.0.2.1\n", i)
	}
	return text
}
