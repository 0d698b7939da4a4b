package etcd

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	system "geodns/internal/base/trust"
	"geodns/internal/config"
	"geodns/tests/harness/needs"
)

// selfSigned writes a certificate for an address, followed by its key, and returns the file and its contents.
func selfSigned(t *testing.T, address string) (file, pem string) {
	needs.Programs(t, "openssl")
	file = filepath.Join(t.TempDir(), "etcd.pem")
	out, err := exec.Command("openssl", "req", "-x509", "-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
		"-subj", "/CN=etcd", "-addext", "subjectAltName=IP:"+address, "-keyout", "-").Output()
	if err == nil {
		err = os.WriteFile(file, out, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file, string(out)
}

// Regression: ca-file was read only at the start, so every server lost etcd when its CA was replaced.
func TestReplacedCA(t *testing.T) {
	_, oldCA := selfSigned(t, "127.0.0.1")
	file, newCA := selfSigned(t, "127.0.0.1")
	url := startEtcd(t, "https", "--cert-file", file, "--key-file", file)

	var inForce atomic.Pointer[config.Fleet]
	trust := func(url, ca string) {
		inForce.Store(&config.Fleet{Etcd: config.Etcd{Servers: []string{url}, CAFile: "ca.pem", CA: ca}})
	}
	dial := func() *Client {
		c, err := New(inForce.Load)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}

	trust(url, oldCA)
	c := dial()
	wantDiagnosis(t, c, "certificate signed by unknown authority")
	trust(url, oldCA+newCA)
	eventually(t, "reading with the new CA", func() error {
		_, err := c.Read(t.Context())
		return err
	})

	trust(strings.Replace(url, "127.0.0.1", "localhost", 1), newCA)
	wantDiagnosis(t, dial(), "wanted to match localhost")

	// Without ca-file, a reload of the system's CAs has the same effect.
	bundle := filepath.Join(t.TempDir(), "bundle.pem")
	t.Setenv("SSL_CERT_FILE", bundle)
	install := func(ca string) {
		if err := os.WriteFile(bundle, []byte(ca), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := system.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	install(oldCA)
	inForce.Store(&config.Fleet{Etcd: config.Etcd{Servers: []string{url}}})
	c = dial()
	wantDiagnosis(t, c, "install the CA on this machine")
	install(newCA)
	eventually(t, "reading with the system's new CA", func() error {
		_, err := c.Read(t.Context())
		return err
	})
}
