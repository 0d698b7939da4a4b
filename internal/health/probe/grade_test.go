package probe

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"geodns/internal/dns/steertxt"
)

func TestCertificateGrades(t *testing.T) {
	a := newAuthority(t)
	issued := a.config(t, time.Hour)
	selfSigned := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{a.cert.Raw}, PrivateKey: a.key}}}
	for _, c := range []struct {
		name, host string
		conf       *tls.Config
		roots      *x509.CertPool
		want       Grade
	}{
		{"valid", "www", issued, a.roots, Valid},
		{"valid again", "www", issued, a.roots, Valid},
		{"unknown CA", "www", issued, x509.NewCertPool(), Unproven},
		{"another name", "shop", issued, a.roots, WrongName},
		{"self-signed", "www", selfSigned, a.roots, SelfSigned},
	} {
		server := script(c.conf, []turn{{"", "TLS"}, {"GET", "HTTP/1.1 204 No Content\r\n\r\n"}}, nil)
		to := target(t, serve(t, loopback4, server), "type=https; host="+c.host)
		to.Roots = c.roots
		if got := ask(t, to, plenty); !got.OK || got.Grade != c.want {
			t.Errorf("%s: got %+v, want a success with grade %d", c.name, got, c.want)
		}
	}
}

func TestOptionalSTARTTLS(t *testing.T) {
	conf := newAuthority(t).config(t, -time.Hour)
	for name, c := range map[string]struct {
		turns []turn
		want  Grade
	}{
		"works":            {[]turn{{"STARTTLS", "220 go\r\n"}, {"", "TLS"}, {"EHLO", "250 mx\r\n"}}, Ungraded},
		"refused":          {[]turn{{"STARTTLS", "454 no key\r\n"}}, NoTLS},
		"broken handshake": {[]turn{{"STARTTLS", "220 go\r\n"}}, NoTLS},
	} {
		turns := append([]turn{{"", "220 mx\r\n"}, {"EHLO", "250 mx\r\n"}}, c.turns...)
		to := target(t, serve(t, loopback4, script(conf, turns, nil)), "type=smtp")
		to.Check.TriesTLS = true
		got := ask(t, to, plenty)
		if !got.OK || got.Grade != c.want || (got.Chain == nil) != (c.want == NoTLS) || got.Certificate.Due(time.Now()) {
			t.Errorf("%s: got %+v, want a success with grade %d, a chain if TLS works, and no expiry", name, got, c.want)
		}
	}
}

func TestHeloIsAFullName(t *testing.T) {
	for name, want := range map[string]bool{
		"ns1.example.org": true, "NS1.Example.org": true, "ns1": false, "ns1.": false, "": false, "ns1..org": false,
		"ns_1.example.org": false, "192.0.2.1": false, "localhost.localdomain": false, "ns1.local": false,
	} {
		if got := fitsHelo(name, &steertxt.Check{Version: steertxt.Version2}); got != want {
			t.Errorf("%q is sent: got %t, want %t", name, got, want)
		}
	}
}
