package nodes

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"geodns/tests/harness"

	"github.com/miekg/dns"
)

// says waits until the output of a command contains all the texts.
func (c *cluster) says(command string, texts ...string) {
	c.t.Helper()
	for _, text := range texts {
		c.eventuallyPrints(fmt.Sprintf("geodns %s says %q", command, text), func() bool {
			return strings.Contains(c.geodns(strings.Fields(command)...), text)
		})
	}
}

// chat configures a receiver of notifications, and returns a function that waits for a text in the last one.
func (c *cluster) chat() (hears func(text string)) {
	var last atomic.Pointer[string]
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		last.Store(new(string(body)))
	}))
	c.t.Cleanup(receiver.Close)
	secret := write(c.t, c.dir, "chat.secret", receiver.URL+"\n")
	run(c.t, "chmod", "600", secret)
	c.config += "notifications: {wait: 1s, receivers: [{name: chat, url-file: chat.secret}]}\n"
	return func(text string) {
		c.t.Helper()
		c.eventually("a notification says "+text, func() bool { return last.Load() != nil && strings.Contains(*last.Load(), text) })
	}
}

// A node fails two of every three probes. Every check reports it, and flaky=out leaves it out while another node works.
func TestFlakyNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.control = filepath.Join(c.dir, "c.sock")
	hears := c.chat()
	bad, good := c.addr(10), c.web(c.addr(11), nil)
	var probes atomic.Int64
	var cured atomic.Bool
	c.healthz(bad, func(w http.ResponseWriter) {
		if probes.Add(1)%3 != 1 && !cured.Load() {
			w.WriteHeader(http.StatusInternalServerError)
		}
	})
	const zone = `
www 30 A ADDR.10
www 30 A ADDR.11
web._check TXT "v=check1; type=http; port=PORT; path=/healthz; every=200ms; timeout=150ms; fall=15; rise=1%s"
www._steer TXT "v=steer2; check=web; empty=none"
`
	c.zone(fmt.Sprintf(zone, ""))
	c.serve()
	w := c.watch("www", dns.TypeA, "")
	c.says("status", "many of", bad.String(), "add flaky=out")
	c.says("explain www."+origin+" A --client 192.0.2.1", "is flaky", "the check lacks flaky=out")
	hears("nodes-flaky")
	w.until("names both", time.Now(), only(bad, good.addr))

	c.zone(fmt.Sprintf(zone, "; flaky=out"))
	w.until("lacks the flaky node", time.Now(), only(good.addr))
	w.until("has the flaky node instead of none", good.kill(), only(bad))
	good.boot()
	w.until("lacks the flaky node again", time.Now(), only(good.addr))
	cured.Store(true)
	w.until("names both again", time.Now(), only(bad, good.addr))
}

// nginx refuses a handshake without a server name, and shows an expired certificate to clients that send one.
func TestWhatTLSProbesSee(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.control = filepath.Join(c.dir, "c.sock")
	hears := c.chat()
	node := netip.AddrPortFrom(c.addr(10), uint16(c.port))
	expired := harness.SelfSigned(t, "www.cluster.example", time.Now().AddDate(0, 0, -1))
	c.nginx(node.Addr(), nil, fmt.Sprintf(`server { listen %[1]s ssl default_server; ssl_reject_handshake on; }
server { listen %[1]s ssl; server_name www.cluster.example; ssl_certificate %[2]s; ssl_certificate_key %[2]s; return 200; }
`, node, write(t, c.dir, "expired.pem", expired)))
	const zone = `
www 30 A ADDR.10
web._check TXT "v=check1; type=https; port=PORT; TIMING%s"
www._steer TXT "v=steer2; check=web"
`
	c.zone(fmt.Sprintf(zone, ""))
	c.serve()
	c.says("status --long", "the probe sent no server name: set host=")

	c.zone(fmt.Sprintf(zone, "; host=www"))
	c.says("status --long", "certificate has expired", "the certificate of "+node.Addr().String(), "targets: 1 up")
	hears("node-certificate-expired")
}
