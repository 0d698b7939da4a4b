package probe

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness/needs"
)

type issued struct {
	*x509.Certificate
	key ed25519.PrivateKey
}

// issue returns a certificate for a name. Without an issuer, it is a root.
func issue(t *testing.T, name string, issuer *issued) *issued {
	public, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, IsCA: issuer == nil, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
	}
	if issuer == nil {
		issuer = &issued{template, private}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Certificate, public, issuer.key)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return &issued{certificate, private}
}

// TestTLSAAgreesWithOpenSSL uses the DANE code of Postfix as the oracle, before and after the advice is followed.
func TestTLSAAgreesWithOpenSSL(t *testing.T) {
	needs.Programs(t, "openssl")
	ca, formerCA := issue(t, "ca", nil), issue(t, "former-ca", nil)
	leaf, formerLeaf := issue(t, "mx.example", ca), issue(t, "mx.example", formerCA)
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{leaf.Raw}, PrivateKey: leaf.key}}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			_, _ = c.Read(make([]byte, 1))
			_ = c.Close()
		}
	}()
	accepted := func(records []string) bool {
		args := []string{"s_client", "-brief", "-no-CAfile", "-no-CApath", "-no-CAstore", "-connect", l.Addr().String(), "-dane_tlsa_domain", "mx.example"}
		for _, text := range records {
			args = append(args, "-dane_tlsa_rrdata", text)
		}
		out, _ := exec.Command("openssl", args...).CombinedOutput()
		if !strings.Contains(string(out), "\nVerification") {
			t.Fatalf("openssl gave no verdict:\n%s", out)
		}
		return strings.Contains(string(out), "Verification: OK")
	}
	advise := func(records []string) string {
		var all [][]byte
		for _, text := range records {
			data, _ := hex.DecodeString(text[6:])
			all = append(all, append([]byte{text[0] - '0', text[2] - '0', text[4] - '0'}, data...))
		}
		return (&Chain{[]*x509.Certificate{leaf.Certificate}}).Mismatch(all)
	}
	record := func(usage, selector, matching byte, of *issued) string {
		return fmt.Sprintf("%d %d %d %x", usage, selector, matching, association(of.Certificate, selector, matching))
	}
	for name, records := range map[string][]string{
		"stale SHA-256":                 {record(3, 1, 1, formerLeaf)},
		"stale SHA-512":                 {record(3, 1, 2, formerLeaf)},
		"right, beside stale SHA-512":   {record(3, 1, 1, leaf), record(3, 1, 2, formerLeaf)},
		"SHA-512 of another selector":   {record(3, 1, 1, leaf), record(3, 0, 2, formerLeaf)},
		"SHA-512 of another usage":      {record(3, 1, 1, leaf), record(2, 1, 2, formerCA)},
		"SHA-512 that is too short":     {record(3, 1, 1, leaf), "3 1 2 abcd"},
		"the whole key, beside SHA-512": {record(3, 1, 0, leaf), record(3, 1, 2, formerLeaf)},
		"the whole CA":                  {record(2, 0, 0, ca)},
		"the CA's whole key":            {record(2, 1, 0, ca)},
		"a stale whole CA":              {record(2, 0, 0, formerCA)},
		"a stale CA's whole key":        {record(2, 1, 0, formerCA)},
		"a CA that is not in the chain": {record(2, 1, 1, ca)},
	} {
		advice := advise(records)
		if ok := accepted(records); ok != (advice == "") {
			t.Errorf("%s: OpenSSL accepts the certificate: %t, but the advice is %q", name, ok, advice)
		}
		if followed := append(slices.Clone(records), advice); advice != "" && (!accepted(followed) || advise(followed) != "") {
			t.Errorf("%s: after adding %q, OpenSSL accepts: %t, and the advice is %q; want true and none",
				name, advice, accepted(followed), advise(followed))
		}
	}
}
