package nodes

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"geodns/tests/harness/needs"
)

// Postfix gets a new certificate, while its TLSA record stays.
func TestStaleTLSA(t *testing.T) {
	t.Parallel()
	needs.Root(t)
	c := newCluster(t)
	c.control = filepath.Join(c.dir, "c.sock")
	mx := c.smtp(c.addr(10))
	etc := mx.cmd.args[1]
	renew := func() (record string) {
		mx.kill()
		run(t, "openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=mx", "-keyout", etc+"/key", "-out", etc+"/cert")
		write(t, etc, "master.cf", fmt.Sprintf("%s:%d inet n - n - - smtpd -o smtpd_tls_security_level=may "+
			"-o smtpd_tls_chain_files=%[3]s/key,%[3]s/cert\ntlsmgr unix - - n - 1 tlsmgr\n", mx.addr, c.port, etc))
		mx.boot()
		return "TLSA 3 1 1 " + run(t, "sh", "-c", "openssl pkey -pubout -outform DER -in "+etc+"/key | sha256sum")[:64]
	}
	zone := `
@ MX 10 mx
mx A ADDR.10
mail._check TXT "v=check1; type=smtp; tls=starttls; port=PORT; every=2s; rise=1"
mx._steer TXT "v=steer2; check=mail"
_PORT._tcp.mx CNAME dane
dane ` + renew() + "\n"
	c.zone(zone)
	c.serve()
	c.finds("up", mx.addr)
	quiet := func() bool { return !strings.Contains(c.geodns("status"), "TLSA record") }
	if !quiet() {
		t.Errorf("the record matches, but the status warns:\n%s", c.geodns("status"))
	}
	record := renew()
	c.eventuallyPrints("the status suggests "+record+", and the node is up", func() bool {
		status := c.geodns("status")
		return strings.Contains(status, "dane.cluster.example. "+record) && strings.Contains(status, "targets: 1 up")
	})
	c.zone(zone + "dane " + record + "\n")
	c.eventuallyPrints("the new record ends the warning", quiet)

	// The records of a mail host also apply to its last resort.
	c.zone(zone + "dane " + record + `
spare A ADDR.11
spare._steer TXT "v=steer2; check=none; empty=mx"
_PORT._tcp.spare TLSA 3 1 1 ` + strings.Repeat("0", 64) + "\n")
	c.eventuallyPrints("the status names the last resort of spare", func() bool {
		return strings.Contains(c.geodns("status"), "spare.cluster.example. at "+mx.addr.String()+" matches no TLSA record")
	})
}
