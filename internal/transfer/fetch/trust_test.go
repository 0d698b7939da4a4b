package fetch

import (
	"crypto/tls"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/base/trust"
)

// A reload changes the system's CAs for new connections, and for those in the pool.
func TestSystemCAsChange(t *testing.T) {
	bundle := filepath.Join(t.TempDir(), "bundle.pem")
	t.Setenv("SSL_CERT_FILE", bundle)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	install := func(ca tls.Certificate) {
		t.Helper()
		if err := os.WriteFile(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Certificate[0]}), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := trust.Reload(); err != nil {
			t.Fatal(err)
		}
	}
	own, _ := certificate(t)
	other, _ := certificate(t)
	p := listenTLS(t, &tls.Config{Certificates: []tls.Certificate{own}, NextProtos: []string{"dot"}}, func(c *conversation) {
		for c.reply(axfr(3)...) == nil && c.next() {
		}
	})
	p.TLS = &tls.Config{}
	p.Pool = new(Pool)

	install(own)
	if _, err := fetchFrom(p, nil, Options{}); err != nil {
		t.Fatalf("with the primary's CA installed, Fetch() = %v, want no error", err)
	}
	install(other)
	_, err := fetchFrom(p, nil, Options{})
	checkError(t, err, p.Addr, Unreachable, trust.Remedy)
}
