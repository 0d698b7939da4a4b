package probe

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"sync"
	"time"
)

// Grade is what clients make of a node's certificate. It never fails a probe.
type Grade uint8

// Values of Grade. Along a chain of redirects, the highest counts.
const (
	Ungraded Grade = iota
	Valid
	// Unproven means that this machine cannot verify the certificate. Browsers may know its CA, or fetch a missing link.
	Unproven
	WrongName
	SelfSigned
	// NoTLS and Unmatched are for mail servers with TLSA records: STARTTLS has failed, or no record matches.
	NoTLS
	Unmatched
)

// Fault returns why clients refuse the node, or "" if they may accept it.
func (g Grade) Fault() string {
	return [...]string{
		WrongName:  "the certificate is for another name",
		SelfSigned: "the certificate is self-signed",
		NoTLS:      "STARTTLS fails, but the TLSA records require it",
		Unmatched:  "the certificate matches no TLSA record",
	}[g]
}

// gradeChain grades what a web server has presented.
func (r *attempt) gradeChain(chain []*x509.Certificate) Grade {
	if !r.c.ComparesSites() || r.c.SNI == "" {
		return Ungraded
	}
	leaf := chain[0]
	hasName := leaf.VerifyHostname(r.c.SNI) == nil
	switch {
	case hasName && (r.verifies() || verifiedChains.isTrusted(chain, r.t.trusted())):
		return Valid
	case isSelfSigned(leaf):
		return SelfSigned
	case !hasName:
		return WrongName
	}
	return Unproven
}

// isSelfSigned compares names and key IDs, because crypto/x509 cannot check the signatures of old default certificates.
func isSelfSigned(c *x509.Certificate) bool {
	ownKey := len(c.AuthorityKeyId) == 0 || bytes.Equal(c.AuthorityKeyId, c.SubjectKeyId)
	return ownKey && bytes.Equal(c.RawIssuer, c.RawSubject)
}

// chainCache remembers for up to a minute which chains are trusted, because verifying can cost more than the rest of a probe.
type chainCache struct {
	mu      sync.Mutex
	trusted map[chainKey]bool
	since   time.Time
}

type chainKey struct {
	digest [sha256.Size]byte
	roots  *x509.CertPool
}

const maxCachedChains = 4096

var verifiedChains chainCache

func (c *chainCache) isTrusted(chain []*x509.Certificate, roots *x509.CertPool) bool {
	hash := sha256.New()
	for _, cert := range chain {
		hash.Write(cert.Raw)
	}
	key := chainKey{[sha256.Size]byte(hash.Sum(nil)), roots}
	c.mu.Lock()
	if time.Since(c.since) > time.Minute || len(c.trusted) >= maxCachedChains {
		c.trusted = map[chainKey]bool{}
		c.since = time.Now()
	}
	trusted, known := c.trusted[key]
	c.mu.Unlock()
	if known {
		return trusted
	}
	_, err := verifyChain(chain, roots)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trusted[key] = err == nil
	return err == nil
}

// verifyChain returns the paths from a server's certificates to a root, whatever name they are for.
func verifyChain(presented []*x509.Certificate, roots *x509.CertPool) ([][]*x509.Certificate, error) {
	opts := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range presented[1:] {
		opts.Intermediates.AddCert(cert)
	}
	return presented[0].Verify(opts)
}
