package config

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// withEtcd loads a configuration with a fleet.etcd. The file "old" has an expired certificate and its key.
func withEtcd(t *testing.T, section string) (*Config, error) {
	t.Chdir(t.TempDir())
	key, template := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)), &x509.Certificate{NotAfter: time.Unix(1e9, 0)}
	cert, certErr := x509.CreateCertificate(strings.NewReader(strings.Repeat("x", 99)), template, template, key.Public(), key)
	der, keyErr := x509.MarshalPKCS8PrivateKey(key)
	both := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})...)
	text := fmt.Appendf(nil, "zones: .\nstore: db\nfleet: {key-file: k, servers: [%s], etcd: {%s}}\n", entry1, section)
	err := errors.Join(certErr, keyErr, os.WriteFile("c", text, 0o600), os.WriteFile("old", both, 0o600), os.WriteFile("k", []byte(NewFleetKey()), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return Load("c")
}

const secureEtcd = `servers: ["https://192.0.2.53:2379"], `

func TestEtcdErrors(t *testing.T) {
	for _, tt := range []struct{ section, want string }{
		{`servers: ["192.0.2.53:2379"]`, "not a client URL"},
		{`servers: ["http://192.0.2.53"]`, "not a client URL"},
		{`servers: ["http://192.0.2.53:2379/v3"]`, "not a client URL"},
		{`servers: ["unix://etcd:2379"]`, "not a client URL"},
		{`servers: ["https://root:hunter2@192.0.2.53:2379"]`, "must not contain a user"},
		{`servers: ["http://192.0.2.53:2379", "http://192.0.2.53:2379/"]`, "duplicate"},
		{`prefix: /other/`, "servers is missing"},
		{`servers: ["http://192.0.2.53:2379"], ca-file: old`, "use https://"},
		{secureEtcd + `cert-file: old`, "set both or neither"},
	} {
		_, err := withEtcd(t, tt.section)
		if got := fmt.Sprint(err); !strings.Contains(got, tt.want) || strings.Contains(got, "\n") || strings.Contains(got, "hunter2") {
			t.Errorf("%s: got %v, want only %q, and no secret", tt.section, err, tt.want)
		}
	}
	if _, err := Parse("c", []byte("fleet: {etcd: {"+secureEtcd+"}}")); !strings.Contains(fmt.Sprint(err), "requires fleet.servers") {
		t.Errorf("without the list of servers: got %v, want an error that asks for it", err)
	}
}

func TestBadEtcdFilesLetTheServerStart(t *testing.T) {
	for _, tt := range []struct{ section, want string }{
		{secureEtcd + `ca-file: k`, "no certificate found"},
		{secureEtcd + `cert-file: old, key-file: hunter2`, "file not found"},
		{secureEtcd + `cert-file: old, key-file: k`, "key input"},
	} {
		c, err := withEtcd(t, tt.section)
		if err != nil {
			t.Fatal(err)
		}
		if w := c.Warnings; len(w) != 1 || !w[0].Unusable || !strings.Contains(w[0].Message, tt.want) || strings.Contains(w[0].Message, "hunter2") {
			t.Errorf("%s: got the warnings %v, want only %q as unusable, and no secret", tt.section, w, tt.want)
		}
		if e := c.Fleet.Etcd; e.CAFile != "" && e.Roots() == nil {
			t.Errorf("%s: the system's CAs are trusted, want none", tt.section)
		}
	}
}

func TestEtcdWarnings(t *testing.T) {
	for _, tt := range []struct{ section, want string }{
		{`servers: ["http://[2001:db8::53]:2379", "http://etcd.example:2379"]`, `"http://etcd.example:2379" has a host name`},
		{secureEtcd + `ca-file: old, cert-file: old, key-file: old`, "expired on 2001-09-09"},
	} {
		c, err := withEtcd(t, tt.section)
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Warnings) != 1 || !strings.Contains(c.Warnings[0].Message, tt.want) {
			t.Errorf("%s: got the warnings %v, want only %q", tt.section, c.Warnings, tt.want)
		}
		if _, restart := c.Reconcile(Default()); !slices.Contains(restart, "fleet.etcd.servers") || c.Fleet.Etcd.Enabled() {
			t.Errorf("a reload adds fleet.etcd and asks for a restart for %v; want it to wait for the restart", restart)
		}
	}
}
