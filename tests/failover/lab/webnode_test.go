package lab

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

// webNode is a host's web server. It responds with the address that was asked, and says whether it
// is slow, so that clients count slow responses without reading a clock.
type webNode struct {
	r      *run
	addrs  []netip.Addr
	ports  map[string]bool // whether each port has TLS
	tls    *tls.Config
	health string // what the checks expect in the body
	slowed atomic.Bool

	http      *http.Server // nil while the node is dead
	listeners []net.Listener
}

// serveWeb starts web servers on port 80, and on the ports of the zones' web and TCP checks.
func (r *run) serveWeb(hosts ...*host) {
	r.Helper()
	ports := map[string]bool{"80": false}
	var bodies []string
	for _, z := range r.zones {
		z.editTags("check", func(_ string, t *tags) {
			bodies = append(bodies, t.all("body")...)
			switch t.get("type") {
			case "http", "tcp":
				ports[cmp.Or(t.get("port"), "80")] = false
			case "https":
				ports[cmp.Or(t.get("port"), "443")] = true
			}
		})
	}
	config := r.selfSigned()
	for _, h := range hosts {
		node := &webNode{r: r, addrs: h.addrs, ports: ports, tls: config, health: strings.Join(bodies, " ")}
		node.repair()
		h.server = node
	}
}

func (r *run) selfSigned() *tls.Config {
	public, private, err := ed25519.GenerateKey(nil)
	r.must(err)
	template := &x509.Certificate{NotAfter: time.Now().AddDate(1, 0, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	r.must(err)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}}}
}

func (n *webNode) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if n.slowed.Load() {
		time.Sleep(slowDelay) // the probe times out
		fmt.Fprint(w, "slow ")
	}
	if request.URL.Path == "/healthz" {
		fmt.Fprintln(w, n.health)
	}
	local := request.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr)
	fmt.Fprint(w, local.IP)
}

func (n *webNode) slow() { n.slowed.Store(true) }

func (n *webNode) kill() {
	if n.http == nil {
		return
	}
	// The server does not know a listener until its goroutine has started.
	for _, listener := range n.listeners {
		_ = listener.Close()
	}
	_ = n.http.Close()
	n.http = nil
	n.listeners = nil
}

func (n *webNode) repair() {
	n.slowed.Store(false)
	if n.http != nil {
		return
	}
	server := &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0)}
	// Each request needs a new connection, and so a look-up.
	server.SetKeepAlivesEnabled(false)
	n.http = server
	for _, addr := range n.addrs {
		for port, secure := range n.ports {
			listener, err := net.Listen("tcp", net.JoinHostPort(addr.String(), port))
			n.r.must(err)
			if secure {
				listener = tls.NewListener(listener, n.tls)
			}
			n.listeners = append(n.listeners, listener)
			go func() { _ = server.Serve(listener) }()
		}
	}
}
