package probe

import (
	"bufio"
	"crypto/tls"
	"net"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/egress"
)

func TestSend(t *testing.T) {
	ap := serve(t, loopback4, func(c net.Conn) {
		if line, _ := bufio.NewReader(c).ReadString('\n'); line == "PING\r\n" {
			c.Write([]byte("+PONG\r\n"))
		}
	})
	to := target(t, ap, "type=tcp; send=PING; expect=+PONG")
	wantOK(t, ask(t, to, plenty), "+PONG")
	for _, to.Guard = range []*egress.Guard{egress.New(home), egress.ForOwnNodes()} {
		if res := ask(t, to, plenty); !res.Local || !strings.Contains(res.Reason, `add "PING" to probe-send`) {
			t.Errorf("send= to an internal address gives %+v, want a local failure that advises probe-send", res)
		}
	}
	to.Sendable = []string{"PING"}
	wantOK(t, ask(t, to, plenty), "+PONG")
}

func TestEntryOfAnotherKind(t *testing.T) {
	a := newAuthority(t)
	config := a.config(t, time.Hour)
	ap := serve(t, loopback4, func(c net.Conn) { tls.Server(c, config).Handshake() })
	for _, e := range []*Entry{nil, {File: "f"}, {User: "u", Roots: a.roots}, {Headers: []string{"A: b"}, Networks: home}} {
		to := target(t, ap, "type=tcp; tls=yes; use=e")
		to.Entry = e
		if res := ask(t, to, plenty); !res.Local {
			t.Errorf("a TLS check with entry %+v = %+v, want a local failure", e, res)
		}
	}
	// The entry's CA is enforced without verify=yes. Without a name, the address must be certified.
	for tags, says := range map[string]string{"; sni=www": "connected", "; sni=ftp": "not ftp.example", "": "127.0.0.1"} {
		to := target(t, ap, "type=tcp; tls=yes; use=e"+tags)
		to.Entry = &Entry{Roots: a.roots}
		if res := ask(t, to, plenty); res.OK != (says == "connected") || res.Local || !strings.Contains(res.Reason, says) {
			t.Errorf("%s: Probe = %+v, want reason %q, and no local failure", tags, res, says)
		}
	}
}
