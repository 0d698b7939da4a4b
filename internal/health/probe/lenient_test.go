package probe

import (
	"bufio"
	"bytes"
	"compress/flate"
	"compress/gzip"
	"compress/zlib"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"io"
	"math/big"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

func compressed[W io.WriteCloser](open func(io.Writer) W) string {
	var b bytes.Buffer
	w := open(&b)
	io.WriteString(w, strings.Repeat("ready", 100))
	w.Close()
	return b.String()
}

// sloppyResponses lists responses for which Chromium shows the text "ready".
var sloppyResponses = []string{
	"HTTP/1.1 200\r\n\r\nready",
	"HTTP/1.1 200OK\r\n\r\nready",
	"HTTP/1.1  200  OK\r\n\r\nready",
	"http/1.1 200 ok\r\n\r\nready",
	"HTTP/2 200\r\n\r\nready",
	"\r\nHTTP/1.1 200 OK\r\n\r\nready",
	"\xef\xbb\xbfHTTP/1.1 200 OK\r\n\r\nready",
	"HTTP/1.1 200 OK\nServer: x\n\nready",
	strings.Repeat("HTTP/1.1 102 Processing\r\n\r\n", 20) + "HTTP/1.1 200 OK\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nno colon\r\n: no name\r\nX(y): \x01\r\nA b: c\r\n\r\nready",
	"HTTP/1.1 200 OK\r\n Server: x\r\nX: folded\r\n Content-Length: 1\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nX: " + strings.Repeat("x", 200<<10) + "\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nContent-Length: -1\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nContent-Length:\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nContent-Length: 5, 5\r\nContent-Length : 5\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: identity\r\n\r\nready",
	"HTTP/1.0 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\nTransfer-Encoding: Chunked\r\nContent-Length: 1\r\n\r\n3\r\nrea\r\n2\r\ndy\r\n0\r\n\r\n",
	"HTTP/1.1 200 OK\nTransfer-Encoding: chunked\n\n3;x=y\nrea\n2 \ndy\n0\n\n",
	"HTTP/1.1 200 OK\r\nContent-Encoding: UTF-8\r\n\r\nready",
	"HTTP/1.1 200 OK\r\nContent-Encoding: gzip\r\n\r\n" + compressed(gzip.NewWriter),
	"HTTP/1.1 200 OK\r\nContent-Encoding: deflate\r\n\r\n" + compressed(zlib.NewWriter),
	"HTTP/1.1 200 OK\r\nContent-Encoding: deflate\r\n\r\n" + compressed(func(w io.Writer) *flate.Writer { z, _ := flate.NewWriter(w, 9); return z }),
}

// The TLS server closes the connection without close_notify.
func TestSloppyResponses(t *testing.T) {
	conf := newAuthority(t).config(t, time.Hour)
	for _, response := range sloppyResponses {
		for _, kind := range []string{"http", "https"} {
			ap := serve(t, loopback4, func(c net.Conn) {
				if kind == "https" {
					c = tls.Server(c, conf)
				}
				if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
					io.WriteString(c, response)
				}
			})
			if res := ask(t, target(t, ap, "type="+kind+"; body=ready"), plenty); !res.OK {
				t.Errorf("%s: response %.100q fails with %q, want it accepted", kind, response, res.Reason)
			}
		}
	}
}

func TestOldTLS(t *testing.T) {
	dir := t.TempDir()
	certFile, keyFile := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	harness.MustRun(t, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", keyFile, "-out", certFile, "-subj", "/CN=www.example", "-set_serial", "-77")
	negative, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		t.Fatal(err)
	}
	key, a := negative.PrivateKey.(*rsa.PrivateKey), newAuthority(t)
	issue := func(extensions ...pkix.Extension) []tls.Certificate {
		leaf := &x509.Certificate{SerialNumber: big.NewInt(2), DNSNames: []string{"www.example"}, NotAfter: time.Now().Add(time.Hour), ExtraExtensions: extensions}
		der, err := x509.CreateCertificate(rand.Reader, leaf, a.cert, &key.PublicKey, a.key)
		if err != nil {
			t.Fatal(err)
		}
		return []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
	}
	twice := pkix.Extension{Id: []int{1, 2, 3}, Value: []byte{5, 0}}
	for _, tt := range []struct {
		name                string
		conf                *tls.Config
		ok, local, verified bool
	}{
		{"negative serial", &tls.Config{Certificates: []tls.Certificate{negative}}, true, false, false},
		{"RSA key exchange", &tls.Config{Certificates: issue(), MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_AES_128_GCM_SHA256}}, true, false, true},
		{"CBC with SHA-256", &tls.Config{Certificates: issue(), MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256}}, true, false, true},
		{"TLS 1.0", &tls.Config{Certificates: issue(), MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10}, true, false, false},
		{"RC4", &tls.Config{Certificates: issue(), MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_RSA_WITH_RC4_128_SHA}}, false, false, false},
		{"duplicate extension", &tls.Config{Certificates: issue(twice, twice)}, false, true, false},
	} {
		ap := serve(t, loopback4, func(c net.Conn) { tls.Server(c, tt.conf).Handshake() })
		if res := ask(t, target(t, ap, "type=tcp; tls=yes"), plenty); res.OK != tt.ok || res.Local != tt.local || !res.OK && !res.Local && !strings.Contains(res.Reason, "that geodns lacks") {
			t.Errorf("%s: Probe = %+v, want OK %t and Local %t, and a remote failure to name what geodns lacks", tt.name, res, tt.ok, tt.local)
		}
		to := target(t, ap, "type=tcp; tls=yes; sni=www; verify=yes")
		to.Roots = a.roots
		if res := ask(t, to, plenty); res.OK != tt.verified || res.Local {
			t.Errorf("%s: a verifying probe = %+v, want OK %t and no local failure", tt.name, res, tt.verified)
		}
		db := &mysqlServer{results: map[string][]string{"read_only": mysqlWritable}, tls: tt.conf}
		to = target(t, serve(t, loopback4, db.handle), "type=mysql; use=db")
		to.Entry = &Entry{User: "probe", Password: mysqlPassword, Networks: home, TLS: TLSOn}
		if res := ask(t, to, plenty); res.OK != tt.ok || res.Local != tt.local {
			t.Errorf("%s: a database probe = %+v, want OK %t and Local %t", tt.name, res, tt.ok, tt.local)
		}
	}
}

// cert-days covers the certificates that a client needs, and no others.
func TestCertDaysOfChain(t *testing.T) {
	root, stranger := newAuthority(t), newAuthority(t)
	issue := func(by *authority, name string, days time.Duration) *authority {
		ca := *root.cert
		ca.RawSubject, ca.Subject, ca.NotAfter = nil, pkix.Name{CommonName: name}, time.Now().Add((24*days+1)*time.Hour)
		der, err := x509.CreateCertificate(rand.Reader, &ca, by.cert, &root.key.PublicKey, by.key)
		if err != nil {
			t.Fatal(err)
		}
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			t.Fatal(err)
		}
		return &authority{key: root.key, cert: cert}
	}
	short, renewed, unrelated := issue(root, "middle", 3), issue(root, "middle", 50), issue(root, "other", -5)
	crossSigned := issue(issue(stranger, "old root", 1), "authority", -5)
	for _, tt := range []struct {
		name  string
		chain []*authority
		days  int
	}{
		{"intermediate", []*authority{short}, 3},
		{"renewed intermediate", []*authority{short, renewed}, 50},
		{"unrelated certificate", []*authority{unrelated, renewed}, 50},
		{"expired cross-signature of the root", []*authority{renewed, crossSigned}, 50},
	} {
		conf := short.config(t, 90*24*time.Hour)
		for _, a := range tt.chain {
			conf.Certificates[0].Certificate = append(conf.Certificates[0].Certificate, a.cert.Raw)
		}
		ap := serve(t, loopback4, func(c net.Conn) { tls.Server(c, conf).Handshake() })
		for _, trust := range []struct {
			tags  string
			roots *x509.CertPool
		}{{"", root.roots}, {"; sni=www; verify=yes", root.roots}, {"", stranger.roots}} {
			if trust.roots == stranger.roots && tt.chain[len(tt.chain)-1] == crossSigned {
				continue // without the root, the cross-signature is the only way on
			}
			to := target(t, ap, "type=tcp; tls=yes; cert-days=7"+trust.tags)
			to.Roots = trust.roots
			res := ask(t, to, plenty)
			if res.CertDays != tt.days || res.OK != (tt.days > 7) || !res.OK && !strings.Contains(res.Reason, `"middle"`) {
				t.Errorf("%s%s: Probe = %+v, want CertDays %d, and up to 7 days a failure that names the CA", tt.name, trust.tags, res, tt.days)
			}
		}
	}
}
