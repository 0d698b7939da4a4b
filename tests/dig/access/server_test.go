// Package access tests who gets what: private zones, the peers of single zones, and remote commands.
//
// Invariant: what a client may not know is checked from its own responses, never from the log.
package access

import (
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

var target harness.Target

func TestMain(m *testing.M) { os.Exit(harness.Main(m, &target)) }

// secret belongs to every TSIG key.
var secret = base64.StdEncoding.EncodeToString([]byte("the secret of all keys in a test"))

const head = "$TTL 2\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\nns1 A 127.0.0.1\n"

// server is a geodns process with the keys all., red. and blue.
type server struct {
	*harness.Server
	t   *testing.T
	dir string
}

func configuration(port, more string) string {
	return fmt.Sprintf(`listen: ["127.0.0.1:%s"]
store: geodns.db
control: c.sock
http: ""
dnssec: {resolver: off}
keys:
  - {name: all., algorithm: hmac-sha256, secret: %[2]q}
  - {name: red., algorithm: hmac-sha256, secret: %[2]q}
  - {name: blue., algorithm: hmac-sha256, secret: %[2]q}
`, port, secret) + more
}

// start starts a server with zone files, by name. private lists those that don't answer the test.
func start(t *testing.T, config string, zones map[string]string, private ...string) *server {
	t.Helper()
	if err := harness.NoteSources(); err != nil {
		t.Fatal(err)
	}
	s := &server{t: t, dir: t.TempDir()}
	if err := os.Mkdir(filepath.Join(s.dir, "zones"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range zones {
		s.write("zones/"+name+"zone", text)
	}
	harness.MustRun(t, "openssl", "req", "-x509", "-noenc", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=ns1", "-days", "30",
		"-addext", "subjectAltName=IP:127.0.0.1", "-keyout", s.path("key.pem"), "-out", s.path("cert.pem"))
	s.boot(config, private...)
	return s
}

// boot starts the process, which runs until the test ends or boot is called again.
func (s *server) boot(config string, private ...string) {
	t := s.t
	t.Helper()
	h, err := target.Start(harness.Spec{Dir: s.dir, Config: configuration("@PORT@", config), Probes: 16, Unloaded: private})
	if err != nil {
		t.Fatal(err)
	}
	s.Server = h
	t.Cleanup(func() {
		if s.Server != h {
			return
		}
		if err := h.Stop(); err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Log(h.Log())
		}
	})
	s.eventually("the control socket answers", func() bool { _, code := run(t, nil, "status", "--socket", s.path("c.sock")); return code == 0 })
}

func (s *server) path(name string) string { return filepath.Join(s.dir, name) }

func (s *server) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(s.path(name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) configure(config string) {
	s.t.Helper()
	s.write("geodns.yaml", configuration(fmt.Sprint(s.Port), config))
}

func (s *server) reconfigure(config string) {
	s.t.Helper()
	s.configure(config)
	s.geodns("reload")
}

// geodns runs a command over the control socket, which must succeed.
func (s *server) geodns(args ...string) string {
	s.t.Helper()
	return harness.MustRun(s.t, target.Binary, append(args, "--socket", s.path("c.sock"))...)
}

// run runs geodns, and returns its output and exit code.
func run(t *testing.T, env []string, args ...string) (string, int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), target.Binary, args...)
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

func (s *server) eventually(what string, holds func() bool) {
	s.t.Helper()
	if !harness.Within(3*harness.Patience, 20*time.Millisecond, holds) {
		s.t.Fatalf("timed out waiting until %s", what)
	}
}

// client describes how a request reaches a server.
type client struct {
	network string // udp, tcp or tls
	from    string
	proxied string // the address in a PROXY header, if any
	key     string
}

// exchange sends a request, and returns the first message of the response.
func (c client) exchange(t *testing.T, to string, m *dns.Msg) *dns.Msg {
	t.Helper()
	dialer, from := net.Dialer{Timeout: harness.Patience}, net.ParseIP(c.from)
	network := strings.Replace(c.network, "tls", "tcp", 1)
	if dialer.LocalAddr = (&net.TCPAddr{IP: from}); network == "udp" {
		dialer.LocalAddr = &net.UDPAddr{IP: from}
	}
	conn, err := dialer.Dial(network, to)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if c.network == "tls" {
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"dot"}})
	}
	_ = conn.SetDeadline(time.Now().Add(harness.Patience))
	request, err := m.Pack()
	if c.key != "" {
		request, _, err = dns.TsigGenerate(m.Copy().SetTsig(c.key, dns.HmacSHA256, 300, time.Now().Unix()), secret, "", false)
	}
	if err != nil {
		t.Fatal(err)
	}
	if network == "tcp" {
		request = append([]byte{byte(len(request) >> 8), byte(len(request))}, request...)
	}
	if c.proxied != "" {
		transport := map[string]byte{"tcp": 0x11, "udp": 0x12}[network]
		request = slices.Concat([]byte("\r\n\r\n\x00\r\nQUIT\n\x21"), []byte{transport, 0, 12}, netip.MustParseAddr(c.proxied).AsSlice(),
			[]byte{127, 0, 0, 1, 4, 0, 0, 53}, request)
	}
	if _, err := conn.Write(request); err != nil {
		t.Fatal(err)
	}
	raw, err := (&dns.Conn{Conn: conn, UDPSize: dns.MaxMsgSize}).ReadMsgHeader(nil)
	r := new(dns.Msg)
	if err = errors.Join(err, r.Unpack(raw)); err != nil {
		t.Fatalf("client %+v got no valid response: %v\nrequest:\n%s", c, err, m)
	}
	r.Extra = slices.DeleteFunc(r.Extra, func(rr dns.RR) bool { return rr.Header().Rrtype == dns.TypeTSIG })
	return r
}

// ask returns the response to a query, or to a transfer request, as text.
func (s *server) ask(c client, name string, qtype uint16) string {
	s.t.Helper()
	return c.exchange(s.t, s.Addr(), new(dns.Msg).SetQuestion(name, qtype)).String()
}

// shows checks that text has each word, or lacks it if it begins with "!".
func shows(t *testing.T, what, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if word, absent := strings.CutPrefix(word, "!"); strings.Contains(text, word) == absent {
			t.Errorf("%s: %q must be shown: %t\n%s", what, word, !absent, text)
		}
	}
}
