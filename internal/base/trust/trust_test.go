package trust

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"geodns/tests/harness"
)

func poolOf(pem string) *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM([]byte(pem))
	return pool
}

func TestSameRootsAsGo(t *testing.T) {
	want, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	if !new(store).roots().Equal(want) {
		t.Error("got other CAs than crypto/x509 reads, want the same; compare files.go with its root_linux.go")
	}
}

func TestReload(t *testing.T) {
	bundle, dir := filepath.Join(t.TempDir(), "bundle.pem"), t.TempDir()
	t.Setenv("SSL_CERT_FILE", bundle)
	t.Setenv("SSL_CERT_DIR", filepath.Join(dir, "missing")+":"+dir)
	const missing = "missing"
	put := func(file, text string) {
		err := os.RemoveAll(file)
		if text != missing {
			err = os.WriteFile(file, []byte(text), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	a := harness.SelfSigned(t, "a.example", time.Now())
	b := harness.SelfSigned(t, "b.example", time.Now())
	c := harness.SelfSigned(t, "c.example", time.Now())

	var s store
	if _, err := s.reload(); err != nil || s.pool != nil {
		t.Errorf("reload before the first use: error %v, CAs read: %t; want neither", err, s.pool != nil)
	}
	s.roots()
	for _, step := range []struct {
		name, bundle, inDir, want string
		fails                     bool
	}{
		{name: "no CA anywhere", bundle: missing, inDir: missing},
		{name: "the bundle was never there", bundle: missing, inDir: c, want: c},
		{name: "all CAs have vanished", bundle: missing, inDir: missing, want: c, fails: true},
		{name: "added", bundle: a + b, inDir: c, want: a + b + c},
		{name: "unchanged", bundle: b + a, inDir: c, want: a + b + c},
		{name: "the bundle has vanished", bundle: missing, inDir: c, want: a + b + c, fails: true},
		{name: "the bundle is empty", bundle: "", inDir: c, want: a + b + c, fails: true},
		{name: "removed", bundle: b, inDir: "not a certificate", want: b},
	} {
		put(bundle, step.bundle)
		put(filepath.Join(dir, "ca.pem"), step.inDir)
		before, want := s.roots(), poolOf(step.want)
		changed, err := s.reload()
		if wantChange := !before.Equal(want); changed != wantChange || (err != nil) != step.fails {
			t.Errorf("%s: reload() = %t, %v; want %t, and an error: %t", step.name, changed, err, wantChange, step.fails)
		}
		if !s.roots().Equal(want) {
			t.Errorf("%s: got the wrong CAs", step.name)
		}
		if replaced := s.roots() != before; replaced != changed {
			t.Errorf("%s: the pool was replaced: %t, want %t", step.name, replaced, changed)
		}
	}
}
