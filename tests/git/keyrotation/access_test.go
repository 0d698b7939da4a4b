package keyrotation

import (
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/miekg/dns"

	"geodns/internal/base/fleetkey"
	"geodns/tests/harness"
)

// expectReplaced tries the clone's key and the old one on all that a key opens. The first shows that each attempt can succeed.
func (f *fleet) expectReplaced(oldFile string) {
	f.t.Helper()
	old := f.decodeKey(oldFile)
	current := f.decodeKey(f.Clone.Read("fleet.key"))
	f.pullEverywhere()
	for what, try := range map[string]func(*harness.Machine, []byte) error{
		"a sealed file": f.trySealedFile,
		"port 53":       tryTSIG,
		"port 7946":     f.tryPing,
		"port 7947":     func(m *harness.Machine, key []byte) error { return tryEtcd(m.Addr+":7947", key) },
		"port 7948":     func(m *harness.Machine, key []byte) error { return tryEtcd(m.Addr+":7948", key) },
	} {
		for _, m := range f.Running() {
			if err := harness.Retry(harness.Patience, time.Second, func() error { return try(m, current) }); err != nil {
				f.t.Errorf("%s of %s refuses the new key (%v), want it accepted", what, m, err)
			}
			if try(m, old) == nil {
				f.t.Errorf("%s of %s accepts the old key, want it refused", what, m)
			}
		}
	}
	if keys := f.ssh.Read("deploy-keys"); strings.Contains(keys, fleetkey.DeployLine(old)) {
		f.t.Errorf("the git server accepts %s, want no old deploy key", keys)
	}
	if found := f.run("git log --oneline -S$(cat fleet.key)"); found != "" {
		f.t.Errorf("the new key is in the commits %s, want none", found)
	}
}

func (f *fleet) decodeKey(file string) []byte {
	key, err := base64.StdEncoding.DecodeString(file)
	must(f.t, err)
	return key
}

func (f *fleet) trySealedFile(m *harness.Machine, key []byte) error {
	f.ssh.Write("tried.key", base64.StdEncoding.EncodeToString(key))
	_, err := f.ssh.Shell("geodns unseal --key-file tried.key " + m.Path("acme.key.age"))
	return err
}

func tryTSIG(m *harness.Machine, key []byte) error {
	derived, _ := hkdf.Key(sha256.New, key, nil, "geodns members' TSIG key", 36)
	name := fmt.Sprintf("fleet-%x.geodns.invalid.", derived[32:])
	return sendSigned(m, new(dns.Msg).SetAxfr(zone), name, base64.StdEncoding.EncodeToString(derived[:32]))
}

func sendSigned(m *harness.Machine, request *dns.Msg, key, secret string) error {
	client := dns.Client{Net: "tcp", Timeout: harness.Patience, TsigSecret: map[string]string{key: secret}}
	response, _, err := client.Exchange(request.SetTsig(key, dns.HmacSHA256, 300, time.Now().Unix()), m.Addr+":53")
	if err == nil && response.Rcode != dns.RcodeSuccess {
		return errors.New(dns.RcodeToString[response.Rcode])
	}
	return err
}

func (f *fleet) tryPing(m *harness.Machine, key []byte) error {
	c := memberlist.DefaultLANConfig()
	c.BindAddr = f.Address(1, 1)
	c.BindPort = 0
	c.SecretKey = key
	c.LogOutput = io.Discard
	engine, err := memberlist.Create(c)
	must(f.t, err)
	_, err = engine.Ping(m.Name, &net.UDPAddr{IP: net.ParseIP(m.Addr), Port: 7946})
	must(f.t, engine.Shutdown())
	return err
}

// tryEtcd presents a certificate from the CA of a key.
func tryEtcd(address string, key []byte) error {
	signer := fleetkey.Etcd(key)
	ca := &x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprintf("geodns fleet %.8x", signer.Public())}}
	leaf, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{NotAfter: time.Now().Add(time.Hour)}, ca, signer.Public(), signer)
	if err != nil {
		return err
	}
	present := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &tls.Certificate{Certificate: [][]byte{leaf}, PrivateKey: signer}, nil
	}
	transport := &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true, GetClientCertificate: present}}
	response, err := (&http.Client{Transport: transport, Timeout: harness.Patience}).Get("https://" + address + "/version")
	if err != nil {
		return err
	}
	return response.Body.Close()
}
