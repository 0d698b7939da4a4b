package api

import (
	"net"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"geodns/internal/base/limit"
)

const (
	maxConnections = 512
	maxPerClient   = 32
	// maxFailures is how many requests of a client may lack a valid token in a minute. Further ones get 429
	// after penalty, which together with maxPerClient limits the rate of guesses.
	maxFailures = 20
	penalty     = 100 * time.Millisecond
	// maxClients limits the clients that are counted separately in a minute, and maxLines the log lines.
	maxClients = 10_000
	maxLines   = 60
)

func addressOf(remote string) netip.Addr {
	at, _ := netip.ParseAddrPort(remote)
	return at.Addr().Unmap().WithZone("")
}

// connections counts the open connections.
type connections struct {
	mu   sync.Mutex
	all  int
	each map[netip.Prefix]int
}

// admit counts a new connection, unless that exceeds a limit.
func (c *connections) admit(conn net.Conn) bool {
	client := limit.Client(addressOf(conn.RemoteAddr().String()))
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.all >= maxConnections || c.each[client] >= maxPerClient {
		return false
	}
	if c.each == nil {
		c.each = map[netip.Prefix]int{}
	}
	c.all++
	c.each[client]++
	return true
}

// changed implements http.Server.ConnState.
func (c *connections) changed(conn net.Conn, state http.ConnState) {
	if state != http.StateClosed {
		return
	}
	client := limit.Client(addressOf(conn.RemoteAddr().String()))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all--
	c.each[client]--
	if c.each[client] == 0 {
		delete(c.each, client)
	}
}

func (c *connections) any() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.all > 0
}

// attempts counts the requests without a valid token in the current minute.
type attempts struct {
	mu    sync.Mutex
	since time.Time
	each  map[netip.Prefix]int
	lines int
}

// fail counts a failed attempt. It reports whether the client is over its limit, and whether to log it: a
// client's first attempt is, and the first one over the limit.
func (a *attempts) fail(from netip.Addr, now time.Time) (limited, log bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.since) >= time.Minute {
		a.since = now
		a.each = map[netip.Prefix]int{}
		a.lines = 0
	}
	client := limit.Client(from)
	if a.each[client] == 0 && len(a.each) >= maxClients {
		client = netip.Prefix{} // the rest share one count
	}
	a.each[client]++
	n := a.each[client]
	if log = (n == 1 || n == maxFailures+1) && a.lines < maxLines; log {
		a.lines++
	}
	return n > maxFailures, log
}
