package config

import (
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"slices"
	"strings"
	"testing"
)

// namingEveryFile has each key that names a file which Load reads.
const namingEveryFile = `zones: .
store: db
keys: [{name: a., algorithm: hmac-sha256, secret-file: tsig}, {file: statement}]
checks:
  db: {user: a, password-file: password, server-key: mysql, networks: [10.0.0.0/8]}
  web: {ca-file: web-ca, headers-file: headers, networks: [10.0.0.0/8]}
cookies: {secret-file: cookie}
notifications: {receivers: [{name: chat, url-file: url, secret-file: token}], heartbeat-url-file: heartbeat}
fleet: {key-file: fleet, servers: [` + entry1 + `], etcd: {` + secureEtcd + `ca-file: etcd-ca}}
`

// namedFile is a file of namingEveryFile.
type namedFile struct {
	name, key string // key is what a reload reports as changed
	text      string
}

// namedFiles returns valid contents, which differ for each version.
func namedFiles(t *testing.T, version int) []namedFile {
	digits := fmt.Sprintf("%032d", version)
	secret := base64.StdEncoding.EncodeToString([]byte(digits))
	key := ed25519.NewKeyFromSeed([]byte(digits))
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	block := func(kind string, der []byte, err error) string {
		if err != nil {
			t.Fatal(err)
		}
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	der, err := x509.CreateCertificate(nil, template, template, key.Public(), key)
	ca := block("CERTIFICATE", der, err)
	der, err = x509.MarshalPKIXPublicKey(&rsa.PublicKey{N: new(big.Int).SetBytes([]byte(digits)), E: 65537})
	return []namedFile{
		{"tsig", "keys", secret},
		{"statement", "keys", `key b { algorithm hmac-sha256; secret "` + secret + `"; };`},
		{"password", "checks", digits},
		{"mysql", "checks", block("PUBLIC KEY", der, err)},
		{"web-ca", "checks", ca},
		{"headers", "checks", "Authorization: " + digits},
		{"cookie", "cookies.secret-file", digits},
		{"url", "notifications.receivers", "https://chat.example/" + digits},
		{"token", "notifications.receivers", digits},
		{"heartbeat", "notifications.heartbeat-url-file", "https://watch.example/" + digits},
		{"fleet", "fleet.key-file", secret},
		{"etcd-ca", "fleet.etcd.ca-file", ca},
	}
}

// loadReplaced writes a file into the current directory, and loads the configuration there.
func loadReplaced(t *testing.T, name, text string) *Config {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := Load("c")
	if err != nil {
		t.Fatalf("with %q in %s: %v", text, name, err)
	}
	return c
}

func loadEveryFile(t *testing.T) *Config {
	t.Chdir(t.TempDir())
	for _, f := range namedFiles(t, 1) {
		if err := os.WriteFile(f.name, []byte(f.text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return loadReplaced(t, "c", namingEveryFile)
}

func TestReplacedFilesTakeEffect(t *testing.T) {
	running := loadEveryFile(t)
	want := []string{"cert", "key"} // package certs reads these
	for _, f := range namedFiles(t, 2) {
		next := loadReplaced(t, f.name, f.text)
		if changed, restart := next.Reconcile(running); !slices.Equal(changed, []string{f.key}) || restart != nil {
			t.Errorf("replacing %s changes %q and needs a restart for %q, want only a change of %s", f.name, changed, restart, f.key)
		}
		running = next
		want = append(want, f.name)
	}
	if got := RereadFiles("c", []byte("tls: {certificate: cert, key: key}\n"+namingEveryFile)); !slices.Equal(got, want) {
		t.Errorf("RereadFiles = %q, want %q", got, want)
	}
}

func TestInputFiles(t *testing.T) {
	c := loadEveryFile(t)
	c.Geo = Geo{Databases: []string{"database"}, Networks: "networks", Feeds: []Feed{{File: "feed"}}}
	c.Checks = append(c.Checks, Check{File: "states"}, Check{Command: []string{"/script", "argument"}})
	want := []string{"database", "networks", "feed", "states", "/script"}
	for _, f := range namedFiles(t, 1) {
		want = append(want, f.name)
	}
	got := c.InputFiles()
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("InputFiles = %q, want %q", got, want)
	}
}

func TestEtcdKeepsItsCAs(t *testing.T) {
	running := loadEveryFile(t)
	keeps := func(what string, next *Config) {
		t.Helper()
		if changed, _ := next.Reconcile(running); changed != nil || next.Fleet.Etcd.CA != running.Fleet.Etcd.CA {
			t.Errorf("%s changes %q, and trusts %q; want the running CAs", what, changed, next.Fleet.Etcd.CA)
		}
	}
	keeps("an empty ca-file", loadReplaced(t, "etcd-ca", ""))
	keeps("removing ca-file, which needs a restart,", loadReplaced(t, "c", strings.Replace(namingEveryFile, ", ca-file: etcd-ca", "", 1)))
}
