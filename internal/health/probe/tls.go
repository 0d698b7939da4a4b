package probe

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/steertxt"
)

// cipherSuites lists the suites that common clients accept. It adds RSA key exchange and CBC with
// SHA-256 to Go's default.
var cipherSuites = func() (ids []uint16) {
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if !strings.Contains(s.Name, "_RC4_") && !strings.Contains(s.Name, "_3DES_") {
			ids = append(ids, s.ID)
		}
	}
	return ids
}()

// verifies reports whether the check or its entry requires a valid certificate.
func (r *attempt) verifies() bool {
	if r.c.Type.NeedsEntry() {
		return r.t.Entry.TLS == TLSVerified
	}
	return r.c.Verify || r.t.roots() != r.t.Roots // an entry's CA implies verify=yes
}

// tlsConfig returns the check's TLS configuration. A callback inspects the certificate, so this
// also works when a library performs the handshake. go.mod permits negative serial numbers.
func (r *attempt) tlsConfig(protos ...string) *tls.Config {
	c := &tls.Config{
		ServerName:         r.c.SNI,
		InsecureSkipVerify: !r.verifies(),
		NextProtos:         protos,
		VerifyConnection:   r.certificate,
		CipherSuites:       cipherSuites,
		Renegotiation:      tls.RenegotiateOnceAsClient, // to ask for an optional client certificate
	}
	if c.InsecureSkipVerify {
		c.MinVersion = tls.VersionTLS10
		return c
	}
	c.RootCAs = r.t.trusted()
	if c.ServerName == "" {
		c.ServerName = r.t.Addr.WithZone("").String()
	}
	return c
}

// unreadableCertificate reports whether the handshake failed on a certificate that crypto/tls
// cannot use, although other clients may. These errors have no type.
func unreadableCertificate(err error) bool {
	return slices.ContainsFunc([]string{
		"tls: failed to parse certificate", "tls: server sent certificate containing RSA key larger",
		"tls: server's certificate contains an unsupported type",
	}, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// secure performs the TLS handshake.
func (r *attempt) secure(c net.Conn, protos ...string) (*tls.Conn, error) {
	t := tls.Client(c, r.tlsConfig(protos...))
	r.listenFor("in the TLS handshake")
	if err := t.Handshake(); err != nil {
		return nil, r.setCause(r.failed("in the TLS handshake", err))
	}
	return t, nil
}

// certificate records the chain's remaining lifetime and enforces cert-days.
func (r *attempt) certificate(s tls.ConnectionState) error {
	if len(s.PeerCertificates) == 0 {
		return nil
	}
	if r.c.TriesTLS { // only the TLSA records count, and they may match an expired certificate (RFC 7672 3.1.1)
		r.res.Chain = &Chain{s.PeerCertificates}
		return nil
	}
	var first *x509.Certificate // the first to expire in the chain that lasts longest
	for _, chain := range r.chains(s) {
		if c := slices.MinFunc(chain, byExpiry); first == nil || byExpiry(c, first) > 0 {
			first = c
		}
	}
	ends := first.NotAfter
	which := "the certificate"
	if !first.Equal(s.PeerCertificates[0]) {
		which = fmt.Sprintf("the CA certificate %.64q", first.Subject.CommonName)
	}
	left := time.Until(ends)
	grade := r.gradeChain(s.PeerCertificates)
	r.mu.Lock()
	r.res.Grade = max(r.res.Grade, grade)
	leaf := s.PeerCertificates[0]
	// Of the certificates along a chain of redirects, the first to expire counts.
	if earlier := r.res.Certificate.NotAfter; earlier.IsZero() || leaf.NotAfter.Before(earlier) {
		r.res.Certificate = Validity{leaf.NotBefore, leaf.NotAfter}
		r.res.CertDays = max(int(left/(24*time.Hour)), 0)
	}
	if r.c.Type == steertxt.CheckSMTP && r.c.TLS == steertxt.TLSStart {
		r.res.Chain = &Chain{s.PeerCertificates}
	}
	r.mu.Unlock()
	switch {
	case r.c.CertDays == 0 || left >= time.Duration(r.c.CertDays)*24*time.Hour:
		return nil
	case left <= 0:
		return r.setCause(fmt.Errorf("%s expired on %s", which, ends.UTC().Format(time.DateOnly)))
	}
	return r.setCause(fmt.Errorf("%s expires on %s, sooner than cert-days=%d allows",
		which, ends.UTC().Format(time.DateOnly), r.c.CertDays))
}

// Validity is the period in which a certificate is valid.
type Validity struct{ NotBefore, NotAfter time.Time }

// Due reports whether the certificate has expired, or should have been renewed by now. ACME clients renew with a
// third of the lifetime left, so a certificate is due with a sixth, and at most two weeks.
func (v Validity) Due(now time.Time) bool {
	const twoWeeks = 14 * 24 * time.Hour
	margin := min(v.NotAfter.Sub(v.NotBefore)/6, twoWeeks)
	return !v.NotAfter.IsZero() && v.NotAfter.Sub(now) < margin
}

// serverNameHint returns advice if a handshake may have failed because the probe sent no server name. Servers
// with several certificates end such a handshake with an alert.
func (r *attempt) serverNameHint(err error) string {
	op, _ := errors.AsType[*net.OpError](err)
	alerted := op != nil && op.Op == "remote error"
	switch {
	case !alerted || r.c.SNI != "" || !r.c.Type.Knows("sni"):
		return ""
	case r.c.Type.Knows("host"):
		return "; the probe sent no server name: set host="
	}
	return "; the probe sent no server name: set sni="
}

func byExpiry(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

// chains returns the chains that a client could use. Servers also send certificates that no client
// needs, such as an expired cross-signature of a root.
func (r *attempt) chains(s tls.ConnectionState) [][]*x509.Certificate {
	if len(s.VerifiedChains) > 0 {
		return s.VerifiedChains
	}
	chain := slices.Clone(s.PeerCertificates[:1])
	rest := slices.Clone(s.PeerCertificates[1:])
	if r.c.CertDays > 0 { // only cert-days= needs to know which chains a client would trust
		if trusted, err := verifyChain(s.PeerCertificates, r.t.trusted()); err == nil {
			return trusted
		}
	}
	// Without a trusted root, follow the issuers' names up to a self-signed certificate. Of several
	// issuers with one name, take the one that lasts longest.
	slices.SortFunc(rest, func(a, b *x509.Certificate) int { return byExpiry(b, a) })
	for last := chain[0]; !bytes.Equal(last.RawIssuer, last.RawSubject); last = chain[len(chain)-1] {
		i := slices.IndexFunc(rest, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, last.RawIssuer) })
		if i < 0 {
			break
		}
		chain = append(chain, rest[i])
		rest = slices.Delete(rest, i, i+1)
	}
	return [][]*x509.Certificate{chain}
}
