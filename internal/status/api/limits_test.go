package api

import (
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"
)

func TestAttemptsAreLimited(t *testing.T) {
	var a attempts
	now, lines := time.Now(), 0
	for i := range 100 {
		limited, log := a.fail(netip.AddrFrom16([16]byte{0: 0x20, 15: byte(i)}), now) // one /64
		if limited != (i >= maxFailures) || log != (i == 0 || i == maxFailures) {
			t.Fatalf("attempt %d: limited %t, logged %t", i, limited, log)
		}
	}
	now = now.Add(time.Minute)
	if limited, _ := a.fail(netip.AddrFrom16([16]byte{0: 0x20}), now); limited {
		t.Error("the limit outlasts its minute")
	}
	for i := range 3 * maxClients {
		if _, log := a.fail(netip.AddrFrom4([4]byte{10, 0, byte(i >> 8), byte(i)}), now); log {
			lines++
		}
	}
	if lines >= maxLines || len(a.each) > maxClients+1 {
		t.Errorf("many clients cause %d log lines and %d counters", lines, len(a.each))
	}
}

type connFrom struct {
	net.Conn
	last byte
}

func (c connFrom) RemoteAddr() net.Addr {
	return &net.TCPAddr{IP: net.IPv4(192, 0, 2, c.last), Port: 1}
}

func TestConnectionsAreLimited(t *testing.T) {
	var c connections
	for client := range byte(20) {
		for i := range maxPerClient + 1 {
			if want := i < maxPerClient && int(client) < maxConnections/maxPerClient; c.admit(connFrom{last: client}) != want {
				t.Fatalf("connection %d of client %d: admitted must be %t", i, client, want)
			}
		}
	}
	c.changed(connFrom{}, http.StateClosed)
	if !c.admit(connFrom{}) {
		t.Error("a closed connection still counts")
	}
}
