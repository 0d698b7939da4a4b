package process

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
	"testing/fstest"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/terminal"
)

// Regression: Go reads the system's CAs only once, so a CA that was installed later needed a restart.
func TestReloadReadsSystemCAs(t *testing.T) {
	term := terminal.WithBinary(t, target)()
	company := harness.SelfSigned(t, "localhost", time.Now().AddDate(0, 1, 0))
	pair, err := tls.X509KeyPair([]byte(company), []byte(company))
	must(t, err)
	chat := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	chat.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	chat.Config.ErrorLog = log.New(io.Discard, "", 0)
	chat.StartTLS()
	defer chat.Close()
	port := chat.Listener.Addr().(*net.TCPAddr).Port

	dir := terminal.NewHome(t)
	must(t, os.CopyFS(dir, fstest.MapFS{
		"public.pem":  {Data: []byte(harness.SelfSigned(t, "public.example", time.Now()))},
		"company.pem": {Data: []byte(company)},
		"chat.secret": {Data: fmt.Appendf(nil, "https://localhost:%d/hook\n", port)},
		"zones/example.org.zone": {Data: fmt.Appendf(nil, `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
ns1 A 192.0.2.53
web._check TXT "v=check2; type=https; port=%d; sni=localhost.; verify=yes; every=200ms; timeout=200ms; rise=1"
www A 127.0.0.1
www._steer TXT "v=steer2; policy=all; check=web"
`, port)},
		"geodns.yaml": {Data: fmt.Appendf(nil, `listen: ["%s"]
http: ''
workers: 1
store: geodns.db
control: control.sock
dnssec: {resolver: off}
probe-allow: [127.0.0.1/32]
notifications: {receivers: [{name: chat, url-file: chat.secret}]}
%s`, harness.FreePort(t), harness.TinyGeography(t))},
	}))
	term.Expect("PATH=$PWD/bin:$PATH; cd "+dir+"; chmod 600 chat.secret; cp public.pem system.pem", "")
	term.Expect("SSL_CERT_FILE=system.pem SSL_CERT_DIR=none geodns serve --config geodns.yaml 2> log &", "")
	const (
		socket  = " --socket control.sock"
		notify  = "geodns notifications test" + socket
		reload  = "geodns reload" + socket
		unknown = "certificate signed by unknown authority; install the CA on this machine, then run geodns reload"
	)
	probeReports := func(text string) {
		t.Helper()
		term.Expect(fmt.Sprintf("geodns status%s 2>&1 | grep -q '^127.0.0.1 .*%s'", socket, text), "")
	}

	probeReports(unknown)
	term.Refuses(notify, unknown)

	term.Expect("cat company.pem >> system.pem; "+reload, "...")
	term.Expect(notify, "...")
	probeReports("200 OK")

	term.Expect("rm system.pem; "+reload+` 2>&1 | grep -c 'keeping the previous certificates: open system.pem'`, "1")
	term.Expect(notify, "...")

	term.Expect("cp public.pem system.pem; "+reload, "...")
	term.Refuses(notify, unknown)
}
