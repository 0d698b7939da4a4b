package access

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

func TestRemoteCommandNamesProxy(t *testing.T) {
	t.Parallel()
	refusing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	defer refusing.Close()
	s := &server{t: t, dir: t.TempDir()}
	s.write("token", "job")
	for proxy, want := range map[string]string{
		harness.FreePort(t).String():      "cannot reach the proxy ",
		refusing.Listener.Addr().String(): "through the proxy ",
	} {
		env := []string{"HTTPS_PROXY=http://user:SECRET@" + proxy, "NO_PROXY=", "no_proxy="}
		out, _ := run(t, env, "status", "--server", "https://ns1.invalid:8443", "--token-file", s.path("token"))
		shows(t, "status through a proxy", out, want+proxy, "NO_PROXY", "!SECRET")
	}
}

// Queries and transfers do not need the API's certificate, so the server stays ready.
func TestExpiredCertificateOfAPI(t *testing.T) {
	t.Parallel()
	config := fmt.Sprintf("tls: {certificate: cert.pem, key: key.pem}\napi: {listen: [%q], tokens: {job: {sha256: %q, status: true}}}\n",
		harness.FreePort(t), strings.Repeat("a", 64))
	s := start(t, config, map[string]string{"example.": head})
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	expired := &x509.Certificate{NotBefore: time.Now().Add(-2 * time.Hour), NotAfter: time.Now().Add(-time.Hour)}
	cert, err := x509.CreateCertificate(rand.Reader, expired, expired, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	s.write("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})))
	s.write("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	s.geodns("reload")
	shows(t, "the status", s.geodns("status", "-o", "json"), "remote commands", "!cannot transfer", `!"unready": true`)
}
