package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/cmd/geodns/internal/cli"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

// certificateText returns a PEM certificate and key for ns1.a.example.
func certificateText(t *testing.T, serial int64, until time.Duration) (cert, key string) {
	t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	form := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: "ns1.a.example"}, DNSNames: []string{"ns1.a.example"},
		NotBefore: time.Now().Add(-30 * 24 * time.Hour), NotAfter: time.Now().Add(until),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, form, form, secret.Public(), secret)
	if err != nil {
		t.Fatal(err)
	}
	pkcs8, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	block := func(kind string, b []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b}))
	}
	return block("CERTIFICATE", der), block("PRIVATE KEY", pkcs8)
}

const year = 365 * 24 * time.Hour

// startTLSSite serves a.example with TLS enabled. more is extra configuration.
func startTLSSite(t *testing.T, more string) (s *site, at string) {
	t.Helper()
	cert, key := certificateText(t, 1, year)
	at = harness.FreePort(t).String()
	http := harness.FreePort(t).String()
	s = startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: %q\ntls: {listen: [%q], certificate: cert.pem, key: key.pem}\n%s", http, at, more),
		[2]string{"cert.pem", cert}, [2]string{"key.pem", key})
	if err := os.Chmod(filepath.Join(s.dir, "key.pem"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.http = http
	return s, at
}

// serialAt returns the serial number of the certificate that a server presents.
func serialAt(t *testing.T, at string) int64 {
	t.Helper()
	conn, err := tls.Dial("tcp", at, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"dot"}}) //nolint:gosec // It is made by the test.
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	return conn.ConnectionState().PeerCertificates[0].SerialNumber.Int64()
}

// kdig and dig query over TLS and verify the certificate. Status and metrics reflect this.
func TestTLS(t *testing.T) {
	needs.Programs(t, "dig", "kdig")
	s, at := startTLSSite(t, unwatched+"transfer: {allow: [127.0.0.1/32]}\n")
	host, port, _ := net.SplitHostPort(at)
	ca := filepath.Join(s.dir, "cert.pem")
	for _, args := range [][]string{
		{"kdig", "@" + host, "-p", port, "+tls-ca=" + ca, "+tls-host=ns1.a.example", "+short", "+timeout=20"},
		{"dig", "@" + host, "-p", port, "+tls-ca=" + ca, "+tls-hostname=ns1.a.example", "+short", "+timeout=20"},
	} {
		for query, want := range map[string]string{"ns1.a.example A": "192.0.2.53\n", "n1.a.example A": "192.0.2.1\n"} {
			if out, err := exec.Command(args[0], append(args[1:], strings.Fields(query)...)...).CombinedOutput(); err != nil || string(out) != want {
				t.Errorf("%v %s: error %v, output %q; want %q", args, query, err, out, want)
			}
		}
		out, err := exec.Command(args[0], append(args[1:], "a.example", "AXFR")...).CombinedOutput()
		if err != nil || strings.Count(string(out), "192.0.2.") != 3 || strings.Count(string(out), "hostmaster.a.example. 1 ") != 2 {
			t.Errorf("%v AXFR: %v\n%s", args, err, out)
		}
	}
	if st := s.status(); len(st.TLS) != 1 || st.TLS[0] != at || len(st.Listen) != 1 {
		t.Errorf("status says %v over TLS, %v", st.TLS, st.Listen)
	}
	if _, out, _ := s.geodns("status"); !strings.Contains(strings.Join(strings.Fields(out), " "), " over TLS "+at+" ") {
		t.Errorf("status lacks the address:\n%s", out)
	}
	_, body := s.get("/metrics")
	for _, want := range []string{"geodns_tls_requests_total 6\n", `geodns_tls_handshakes_total{result="ok"} 6` + "\n", `{result="failed"} 0` + "\n", "geodns_tls_certificate_expiry_timestamp_seconds "} {
		if !strings.Contains(body, want) {
			t.Errorf("metrics lack %s", want)
		}
	}
}

// A reload activates a new certificate. An unusable one is reported, leaves the old one in place
// and does not block the rest of the reload.
func TestTLSRenewal(t *testing.T) {
	s, at := startTLSSite(t, unwatched)
	oldCert, oldKey := certificateText(t, 2, 3*24*time.Hour)
	_, otherKey := certificateText(t, 3, year)
	gone, goneKey := certificateText(t, 4, -time.Hour)
	good, goodKey := certificateText(t, 5, year)
	serial := 1
	for _, step := range []struct {
		cert, key string
		serves    int64
		warning   string
		reason    string // expected in /readyz
	}{
		{oldCert, oldKey, 2, "cert.pem: the certificate expires at ", ""},
		{oldCert, otherKey, 2, "key.pem: private key does not match the certificate in ", "keeping the previous one"},
		{"nothing", goodKey, 2, "cert.pem: file contains no PEM data; it must contain the server's certificate", "keeping the previous one"},
		{goodKey, goodKey, 2, `cert.pem: file contains only a block of type "PRIVATE KEY"`, "keeping the previous one"},
		{good, "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n", 2, "key.pem: file contains only an encrypted key", "cannot reload"},
		{"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", goodKey, 2, "cert.pem: cannot parse the first certificate: ", "cannot reload"},
		{strings.Repeat("x", 1<<20+1), goodKey, 2, "cert.pem: file exceeds 1048576 bytes", "cannot reload"},
		{gone, goneKey, 4, "cert.pem: the certificate expired at ", "TLS: the certificate expired at "},
		{good, goodKey, 5, "", ""},
	} {
		serial++
		s.write("cert.pem", step.cert)
		s.write("key.pem", step.key)
		if err := os.Chmod(filepath.Join(s.dir, "key.pem"), 0o600); err != nil {
			t.Fatal(err)
		}
		s.write("zones/a.example.zone", harness.ZoneText(serial, 5))
		code, out, errs := s.geodns("reload")
		if code != cli.ExitOK || !strings.Contains(out, fmt.Sprintf("serial %d,", serial)) {
			t.Errorf("reload with %q: code %d\n%s%s", step.warning, code, out, errs)
		}
		if step.warning == "" && strings.Contains(errs, ".pem") || !strings.Contains(errs, step.warning) {
			t.Errorf("reload says %q, want %q", errs, step.warning)
		}
		if got := serialAt(t, at); got != step.serves {
			t.Errorf("after %q certificate %d is served", step.warning, got)
		}
		code, body := s.get("/readyz")
		if (step.reason == "") != (code == 200) || !strings.Contains(body, step.reason) {
			t.Errorf("after %q readyz says %d %s", step.warning, code, body)
		}
		checked := cli.ExitOK
		if step.reason != "" && !strings.HasPrefix(step.reason, "TLS") {
			checked = cli.ExitFailure
		}
		if code, out, _ := s.geodns("check"); code != checked || step.warning != "" && !strings.Contains(out, "[tls-certificate]") {
			t.Errorf("check with %q: code %d\n%s", step.warning, code, out)
		}
	}
	if err := os.Chmod(filepath.Join(s.dir, "key.pem"), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, _, errs := s.geodns("reload"); !strings.Contains(errs, `key.pem is accessible to all local users; run "chmod o= `) {
		t.Errorf("reload says %q of a key that all can read", errs)
	}
	text, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	next := harness.FreePort(t).String()
	s.write("geodns.yaml", strings.Replace(string(text), at, next, 1))
	if _, out, _ := s.geodns("reload"); !strings.Contains(out, "configuration changed: tls.listen") {
		t.Errorf("reload says %q of another address", out)
	}
	serialAt(t, next)
	if c, err := net.Dial("tcp", at); err == nil {
		_ = c.Close()
		t.Errorf("%s is still served", at)
	}
}

// The server refuses to start with an unusable certificate.
func TestTLSStart(t *testing.T) {
	dir := t.TempDir()
	cert, _ := certificateText(t, 1, year)
	_, key := certificateText(t, 2, year)
	for name, text := range map[string]string{
		"cert.pem": cert, "key.pem": key,
		"geodns.yaml": fmt.Sprintf("zones: .\nlisten: [%q]\ncontrol: \"\"\nhttp: \"\"\nstore: \"\"\ntls: {listen: [%q], certificate: cert.pem, key: key.pem}\n", harness.FreePort(t), harness.FreePort(t)),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var errs harness.Output
	code := run([]string{"serve", "--config", filepath.Join(dir, "geodns.yaml")}, &errs, &errs)
	if want := filepath.Join(dir, "key.pem") + ": private key does not match the certificate in "; code != cli.ExitConfig ||
		!strings.Contains(errs.String(), want) {
		t.Errorf("code %d, want %d and %q:\n%s", code, cli.ExitConfig, want, &errs)
	}
}

// awaitSerial waits until a server has a version of a zone.
func awaitSerial(t *testing.T, at, zone string, serial uint32) {
	t.Helper()
	q := new(dns.Msg).SetQuestion(zone, dns.TypeSOA)
	var reply *dns.Msg
	var err error
	harness.Await(t, fmt.Sprintf("%s has serial %d of %s", at, serial, zone), func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		reply, err = dns.ExchangeContext(ctx, q, at)
		return err == nil && len(reply.Answer) == 1 && reply.Answer[0].(*dns.SOA).Serial == serial
	}, func() string { return fmt.Sprint(err, reply) })
}

// BIND (with certificate verification) and geodns both transfer over TLS (RFC 9103): first in full,
// then incrementally.
func TestTLSSecondaries(t *testing.T) {
	bind := harness.FreePort(t)
	s, at := startTLSSite(t, fmt.Sprintf("%stransfer: {allow: [127.0.0.1/32], notify: [%q]}\nstore: geodns.db\n", unwatched, bind))
	host, port, _ := net.SplitHostPort(at)
	config := fmt.Sprintf(`tls geo { ca-file %q; remote-hostname "ns1.a.example"; protocols { TLSv1.3; }; };
zone a.example { type secondary; primaries { %s port %s tls geo; }; file "a.db"; };
`, filepath.Join(s.dir, "cert.pem"), host, port)
	harness.StartServer(t, "bind", thirdparty.BIND{Dir: t.TempDir(), Listen: []string{bind.String()}, Config: config})
	awaitSerial(t, bind.String(), "a.example.", 1)

	s.write("zones/b.example.zone", harness.ZoneText(7, 5))
	if code, out, errs := s.geodns("reload"); code != cli.ExitOK {
		t.Fatalf("reload: %d\n%s%s", code, out, errs)
	}
	other := startSiteWith(t, fmt.Sprintf("control: run/control.sock\nhttp: \"\"\nsecondary: [{zone: b.example, primaries: [{at: %q, tls: \"on\"}]}]\n", at))
	awaitSerial(t, other.status().Listen[0], "b.example.", 7)

	for serial := 2; serial <= 4; serial++ {
		s.write("zones/a.example.zone", harness.ZoneText(serial, 5+serial))
		if code, out, errs := s.geodns("reload"); code != cli.ExitOK {
			t.Fatalf("reload: %d\n%s%s", code, out, errs)
		}
		awaitSerial(t, bind.String(), "a.example.", uint32(serial))
	}
	await(t, "all transfers are logged", func() bool { return strings.Count(s.log.String(), `"kind":`) >= 5 })
	if log := s.log.String(); strings.Count(log, `"zone":"a.example.","peer":"127.0.0.1:`) != 4 || strings.Count(log, `"kind":"AXFR"`) != 2 || strings.Count(log, `"kind":"IXFR"`) != 3 {
		t.Errorf("BIND did not get the first version by AXFR and the others by IXFR; the log:\n%s", log)
	}
	_, body := s.get("/metrics")
	for _, line := range []string{`geodns_requests_total{family="ipv4",proto="tcp"} `, "geodns_tls_requests_total "} {
		_, rest, _ := strings.Cut(body, "\n"+line)
		if n, _, _ := strings.Cut(rest, "\n"); n == "" || n == "0" {
			t.Errorf("the metrics have %s%s, want a count above 0", line, n)
		}
	}
}
