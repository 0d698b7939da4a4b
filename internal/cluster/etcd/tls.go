package etcd

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/url"

	"geodns/internal/base/trust"
)

// tlsFor returns the TLS settings for a server's URL. Each connection uses the certificates in force, so that
// replacing them needs no restart.
func (c *Client) tlsFor(server string) *tls.Config {
	parsed, _ := url.Parse(server) // config has validated it
	secure := &tls.Config{
		InsecureSkipVerify: true, // RootCAs cannot change, so VerifyConnection does the same checks instead
		VerifyConnection:   func(s tls.ConnectionState) error { return c.verify(parsed.Hostname(), s.PeerCertificates) },
	}
	if c.fleet().Etcd.CertFile != "" {
		secure.GetClientCertificate = c.certificate
	}
	return secure
}

// verify checks the chain that a server has sent. crypto/tls has refused an empty one.
func (c *Client) verify(host string, chain []*x509.Certificate) error {
	o := x509.VerifyOptions{DNSName: host, Roots: c.fleet().Etcd.Roots(), Intermediates: x509.NewCertPool()}
	if o.Roots == nil {
		o.Roots = trust.Roots()
	}
	for _, cert := range chain[1:] {
		o.Intermediates.AddCert(cert)
	}
	if _, err := chain[0].Verify(o); err != nil {
		return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
	}
	return nil
}

// certificate reads the client certificate. Its errors omit the original text, which may quote a key that was
// pasted in place of its path.
func (c *Client) certificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	pair, err := c.fleet().EtcdCertificate()
	if unread, ok := errors.AsType[*fs.PathError](err); ok {
		return nil, fmt.Errorf("the server's user cannot read cert-file or key-file: %w", unread.Err)
	} else if err != nil {
		return nil, errors.New("cannot load the client certificate; geodns check has the reason")
	}
	return &pair, nil
}
