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

// freePort returns a loopback port that is currently free for both UDP and TCP.
func freePort() (int, error) {
	for range 100 {
		port := firstPort + rand.IntN(lastPort-firstPort)
		if !reserve(port) {
			continue
		}
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		if err != nil {
			continue
		}
		u, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
		_ = l.Close()
		if err == nil {
			return port, u.Close()
		}
	}
	return 0, errors.New("found no port that is free for UDP and TCP")
}

// reserve keeps all test processes from choosing a port for a minute: its server may not have
// started yet, or may be restarting. The lock is an abstract socket, which leaves no file behind.
func reserve(port int) bool {
	lock, err := net.ListenPacket("unixgram", fmt.Sprint("@geodns-test-port-", port))
	if err == nil {
		time.AfterFunc(time.Minute, func() { _ = lock.Close() })
	}
	return err == nil
}

// FreePort returns a local address whose port is currently free for both UDP and TCP.
func FreePort(t testing.TB) netip.AddrPort {
	t.Helper()
	port, err := freePort()
	if err != nil {
		t.Fatal(err)
	}
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), uint16(port))
}

// ZoneText returns a zone file with the given serial and number of records (at least three).
func ZoneText(serial, records int) string {
	text := fmt.Sprintf("@ 60 SOA ns1 hostmaster %d 60 60 60 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n", serial)
	for i := range records - 3 {
		text += fmt.Sprintf("n%d 60 A 192.0.2.1\n", i)
	}
	return text
}
