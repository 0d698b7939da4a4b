package lab

import (
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"strings"
	"syscall"

	"geodns/tests/harness"
	"geodns/tests/harness/needs"
)

// balancer is HAProxy at a host's addresses, in front of real servers.
type balancer struct {
	r           *run
	host        *host
	realServers []*host
	process     *exec.Cmd // nil while it is dead
}

// serveBalancer starts HAProxy at a host. The real servers must have their web servers.
func (r *run) serveBalancer(h *host, realServers ...*host) {
	needs.Programs(r.T, "haproxy")
	b := &balancer{r: r, host: h, realServers: realServers}
	b.repair()
	h.server = b
}

func (b *balancer) config() string {
	var text strings.Builder
	text.WriteString(`global
  maxconn 200
  nbthread 1
defaults
  mode http
  timeout connect 10s
  timeout client 30s
  timeout server 30s
  option httpclose
  option redispatch 1
listen web
  balance roundrobin
`)
	// HAProxy's own checks could lag behind the laboratory, so each request searches for a live server.
	// Concurrent requests take each other's turns, which is why that needs many retries.
	fmt.Fprintf(&text, "  retries %d\n", 20*(len(b.realServers)-1))
	for _, addr := range b.host.addrs {
		fmt.Fprintf(&text, "  bind %s\n", netip.AddrPortFrom(addr, 80))
	}
	for i, h := range b.realServers {
		fmt.Fprintf(&text, "  server real%d %s:80\n", i, h.name)
	}
	return text.String()
}

func (b *balancer) repair() {
	if b.process != nil {
		return
	}
	name := "haproxy-" + b.host.name
	b.process = b.r.daemon(name, nil, "haproxy", "-db", "-f", b.r.write(name+".cfg", b.config()))
	for _, addr := range b.host.addrs {
		b.r.must(harness.Retry(harness.Patience, probeEvery/10, func() error {
			conn, err := net.Dial("tcp", netip.AddrPortFrom(addr, 80).String())
			if err != nil {
				return err
			}
			return conn.Close()
		}))
	}
}

func (b *balancer) kill() {
	if b.process == nil {
		return
	}
	b.r.must(b.process.Process.Signal(syscall.SIGKILL))
	_ = b.process.Wait() // the error only reports the signal
	b.process = nil
}

func (b *balancer) slow() {
	b.r.Fatal("a balancer is only as slow as its real servers: slow those down")
}
