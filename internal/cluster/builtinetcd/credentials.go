package builtinetcd

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"slices"
	"time"

	"geodns/internal/base/fleetkey"
	"geodns/internal/config"
)

// credentials let a server use one cluster. Each key of the fleet gives a CA, and the first one signs. No date matters,
// so neither an expiry nor a wrong clock stops a takeover.
type credentials struct {
	keys  []config.Secret
	token string
	roots *x509.CertPool
	own   tls.Certificate
	pem   PEM
}

// PEM holds the credentials for the etcd process.
type PEM struct {
	CAs         []byte `json:"CAs"`
	Certificate []byte `json:"Certificate"`
	Key         []byte `json:"Key"`
}

// ServerName returns the name in the certificates of a cluster's members.
func ServerName(token string) string { return token + ".etcd.geodns.invalid" }

func newCredentials(keys []config.Secret, token string) *credentials {
	c := &credentials{keys: keys, token: token, roots: x509.NewCertPool()}
	for _, key := range keys {
		ca, _ := authority(key)
		c.roots.AddCert(ca)
		c.pem.CAs = append(c.pem.CAs, encode("CERTIFICATE", ca.Raw)...)
	}
	ca, caKey := authority(keys[0])
	public, private, _ := ed25519.GenerateKey(nil) // it fails only if crypto/rand does, which ends the process
	leaf := issue(&x509.Certificate{
		DNSNames: []string{ServerName(token)}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, ca, public, caKey)
	key, _ := x509.MarshalPKCS8PrivateKey(private) // it knows Ed25519
	c.own = tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private}
	c.pem.Certificate = encode("CERTIFICATE", leaf.Raw)
	c.pem.Key = encode("PRIVATE KEY", key)
	return c
}

// madeFor reports whether c, which may be nil, is the result of newCredentials for these arguments.
func (c *credentials) madeFor(keys []config.Secret, token string) bool {
	return c != nil && c.token == token && slices.EqualFunc(c.keys, keys, config.Secret.Equal)
}

// authority derives the CA of a fleet key. Different releases must derive the same one.
func authority(fleetKey config.Secret) (*x509.Certificate, ed25519.PrivateKey) {
	key := fleetkey.Etcd(fleetKey.Reveal())
	public := key.Public().(ed25519.PublicKey)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: fmt.Sprintf("geodns fleet %x", public[:8])},
		IsCA:    true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return issue(template, template, public, key), key
}

func issue(template, parent *x509.Certificate, public ed25519.PublicKey, signer ed25519.PrivateKey) *x509.Certificate {
	template.SerialNumber = new(big.Int).SetBytes(public[:16])
	template.NotBefore = time.Date(1950, 1, 1, 0, 0, 0, 0, time.UTC)
	template.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) // RFC 5280 4.1.2.5: no expiry
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	if err != nil {
		panic(err) // the templates are fixed, and the token is valid
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	return cert
}

func encode(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// clientTLS accepts only a member of this cluster.
func (c *credentials) clientTLS() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{c.own},
		InsecureSkipVerify: true, // gRPC would expect the address as the name, so VerifyConnection does the checks instead
		VerifyConnection: func(s tls.ConnectionState) error {
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{DNSName: ServerName(c.token), Roots: c.roots})
			return err
		},
	}
}
