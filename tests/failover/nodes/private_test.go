package nodes

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// nginx has a certificate from a private CA, and wants a token. The token goes only to the entry's
// networks, and is shown nowhere.
func TestPrivateCAAndSecretHeaders(t *testing.T) {
	t.Parallel()
	const token = "Bearer 6f1d0c9a"
	c := newCluster(t)
	in := func(name string) string { return filepath.Join(c.dir, name) }
	for _, name := range []string{"ca", "stranger", "leaf"} {
		args := []string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=" + name, "-keyout", in(name + ".key"), "-out", in(name + ".pem")}
		if name != "ca" {
			args = append(args, "-addext", "subjectAltName=DNS:www.cluster.example")
		}
		if name == "leaf" {
			args = append(args, "-CA", in("ca.pem"), "-CAkey", in("ca.key"))
		}
		run(t, "openssl", args...)
	}
	var servers string
	for last, cert := range map[int]string{10: "leaf", 11: "stranger", 200: "leaf"} {
		servers += fmt.Sprintf(`server {
  listen %[1]s:%[2]d ssl http2; ssl_certificate %[3]s.pem; ssl_certificate_key %[3]s.key; access_log %[4]s tokens;
  set $sent "$http_authorization,$http_x_probe,$http_user_agent";
  if ($sent != "%[5]s,1,mine") { return 403; }
  return 200 "$http_authorization";
}`, c.addr(last), c.port, in(cert), in(fmt.Sprint(last, ".log")), token)
	}
	c.nginx(c.addr(10), nil, "log_format tokens $http_authorization;\n"+servers)
	write(t, c.dir, "headers", "Authorization: "+token+"\r\n")
	c.control = in("control.sock")
	c.config = "checks: {web: {ca-file: ca.pem, headers-file: headers, networks: [" + c.prefix + ".0/25]}}\n"
	c.zone(`
www A ADDR.10
    A ADDR.11
    A ADDR.200
h1._check  TXT "v=check2; type=https; port=PORT; host=www; use=web; header=X-Probe: 1; header=user-agent: mine; SLOWER"
h2._check  TXT "v=check2; type=https; port=PORT; host=www; use=web; header=X-Probe: 1; header=user-agent: mine; http2=yes; SLOWER"
www._steer TXT "v=steer2; check=h1,h2"
`)
	c.serve()
	var status string
	c.eventuallyPrints("all nodes have a result", func() bool {
		status = c.geodns("status")
		return strings.Count(status, "200 OK") == 2 && strings.Count(status, "unknown authority") >= 2 && strings.Count(status, "does not allow sending its headers") >= 2
	})
	if shown := status + c.geodns("status", "-o", "json") + c.geodns("explain", "www."+origin, "A", "--client", london) + c.server.Log(); strings.Contains(shown, token[7:]) {
		t.Errorf("the token is shown:\n%s", shown)
	}
	for _, log := range []string{"11.log", "200.log"} {
		if text, err := os.ReadFile(in(log)); err != nil || len(text) > 0 {
			t.Errorf("the node's log %s has %q (%v), want no request", log, text, err)
		}
	}
}

// geodns runs a command against the server, and returns what it printed.
func (c *cluster) geodns(args ...string) string {
	c.t.Helper()
	return run(c.t, target.Binary, append(args, "--socket", c.control)...)
}
