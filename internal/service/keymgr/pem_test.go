package keymgr

import (
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/control"
)

// pdnsutil export-zone-key-pem writes SEC 1 and PKCS #1.
func TestPowerDNSPEM(t *testing.T) {
	t.Parallel()
	a, b := must(generate(example, dns.ECDSAP256SHA256, nil)), must(generate(example, dns.RSASHA256, nil))
	file := func(kind string, der []byte) control.KeyFile {
		return control.KeyFile{Name: kind + ".pem", Text: string(pem.EncodeToMemory(&pem.Block{Type: kind + " PRIVATE KEY", Bytes: der}))}
	}
	files := []control.KeyFile{
		file("EC", must(x509.MarshalECPrivateKey(a.private.(*ecdsa.PrivateKey)))),
		file("RSA", x509.MarshalPKCS1PrivateKey(b.private.(*rsa.PrivateKey))),
	}
	got, err := identify(example, files, []public{a.public, b.public}, nil)
	if len(got) != 2 || got[0].public != a.public || got[1].public != b.public {
		t.Errorf("two PEM files gave %d keys and %v, want both keys", len(got), err)
	}
	files[0] = file("ENCRYPTED", []byte{1})
	contains(t, errorOf(identify(example, files, []public{a.public}, nil)), "ENCRYPTED.pem: it is not an unencrypted")
}
