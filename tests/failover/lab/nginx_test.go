package lab

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// proxyConfig takes a directory, an address and the application's port.
const proxyConfig = `
  server {
    listen %[2]s:80;
    return 301 https://$host$request_uri;
  }
  server {
    listen %[2]s:443 ssl;
    ssl_protocols TLSv1.2 TLSv1.3;
    ssl_certificate %[1]s/www.pem;
    ssl_certificate_key %[1]s/www.pem;
    location / { proxy_pass http://%[2]s:%[3]d; }
  }
`

const applicationPort = 8080

// proxyNode is the usual web server: nginx redirects to HTTPS, and passes the requests to an application.
type proxyNode struct {
	r    *run
	addr netip.Addr
	// dir is relative to the run's directory.
	dir   string
	nginx *exec.Cmd
	// certificate is the PEM text that nginx serves.
	certificate string

	application *http.Server
	hanging     atomic.Bool
	// pool, if set, limits the application's capacity.
	pool atomic.Pointer[workerPool]
}

func (r *run) startProxyNode(addr netip.Addr) *proxyNode {
	n := &proxyNode{r: r, addr: addr, dir: "nginx-" + addr.String()}
	listener, err := net.Listen("tcp", netip.AddrPortFrom(addr, applicationPort).String())
	r.must(err)
	n.application = &http.Server{Handler: n, ErrorLog: log.New(io.Discard, "", 0)}
	go func() { _ = n.application.Serve(listener) }()

	n.writeCertificate(time.Now().AddDate(0, 2, 0))
	dir := filepath.Join(r.dir, n.dir)
	nginx := thirdparty.Nginx{Dir: dir, Master: true, HTTP: fmt.Sprintf(proxyConfig, dir, addr, applicationPort)}
	n.nginx = r.daemon(n.dir, nil, thirdparty.MustPrepare(r, nginx)...)
	request, err := http.NewRequest(http.MethodGet, "http://"+addr.String(), nil)
	r.must(err)
	harness.Await(r, "nginx responds at "+addr.String(), func() bool {
		response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
		return err == nil && response.Body.Close() == nil
	})
	return n
}

func (n *proxyNode) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if n.hanging.Load() {
		<-request.Context().Done()
		return
	}
	if pool := n.pool.Load(); pool != nil {
		w.WriteHeader(pool.renderPage())
	}
	fmt.Fprint(w, n.addr)
}

func (n *proxyNode) writeCertificate(end time.Time) {
	n.certificate = chainUntil(n.r, end)
	n.r.write(n.dir+"/www.pem", n.certificate)
}

// chainUntil returns a chain of certificates for www, followed by its key.
func chainUntil(r *run, end time.Time) string {
	_, text := certificateUntil(r, end)
	// The copies make the chain as long as a real one, which takes three packets.
	const copies = 10
	certificate, _, _ := strings.Cut(text, "-----BEGIN PRIVATE KEY")
	return strings.Repeat(certificate, copies) + text
}

func (n *proxyNode) expire() {
	n.writeCertificate(time.Now().AddDate(0, 0, -1))
	n.r.must(n.nginx.Process.Signal(syscall.SIGHUP))
}

func (n *proxyNode) kill() { n.r.must(syscall.Kill(-n.nginx.Process.Pid, syscall.SIGKILL)) }
