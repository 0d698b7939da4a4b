package probe

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
)

// The TLSA usages that apply to SMTP (RFC 7672 3.1).
const (
	daneTA = 2
	daneEE = 3
)

// The selector for a public key, and the matching types, weakest digest first (RFC 7218 2).
const (
	selectKey = 1

	matchFull   = 0
	matchSHA256 = 1
	matchSHA512 = 2
)

// Chain holds the certificates that a mail server presented, its own first.
type Chain struct{ Certificates []*x509.Certificate }

// tlsa is a TLSA record.
type tlsa struct {
	usage, selector, matching byte
	data                      []byte
}

// Mismatch takes the RDATA of a TLSA RRset. If senders would use some of the records and none of those matches,
// Mismatch returns the text of one to add; otherwise "". It checks neither names nor the signatures within the chain.
func (c *Chain) Mismatch(records [][]byte) (matching string) {
	usable := usableRecords(records)
	if len(usable) == 0 {
		return "" // RFC 7672 2.2: senders then require TLS, but don't authenticate
	}
	for _, r := range usable {
		if !r.outranked(usable) && c.matches(r) {
			return ""
		}
	}
	advice := tlsa{usage: daneEE, selector: selectKey, matching: matchSHA256}
	if advice.outranked(usable) {
		advice.matching = matchSHA512
	}
	data := association(c.Certificates[0], advice.selector, advice.matching)
	return fmt.Sprintf("%d %d %d %x", advice.usage, advice.selector, advice.matching, data)
}

// usableRecords omits the records that mail servers ignore: those with other parameters, or a digest of the wrong length.
func usableRecords(records [][]byte) (list []tlsa) {
	for _, rdata := range records {
		if len(rdata) < 4 {
			continue
		}
		r := tlsa{usage: rdata[0], selector: rdata[1], matching: rdata[2], data: rdata[3:]}
		forMail := r.usage == daneTA || r.usage == daneEE
		length := map[byte]int{matchFull: len(r.data), matchSHA256: sha256.Size, matchSHA512: sha512.Size}[r.matching]
		if forMail && r.selector <= selectKey && len(r.data) == length {
			list = append(list, r)
		}
	}
	return list
}

// outranked reports whether senders ignore a record, because one with the same usage and selector has a stronger
// digest (RFC 7671 9).
func (r tlsa) outranked(all []tlsa) bool {
	return r.matching != matchFull && slices.ContainsFunc(all, func(other tlsa) bool {
		return other.usage == r.usage && other.selector == r.selector && other.matching > r.matching
	})
}

func (c *Chain) matches(r tlsa) bool {
	describes := func(x *x509.Certificate) bool { return bytes.Equal(association(x, r.selector, r.matching), r.data) }
	if r.usage == daneEE {
		return describes(c.Certificates[0])
	}
	// A trust anchor that is published in full need not be in the chain (RFC 7671 5.2.2).
	return slices.ContainsFunc(c.Certificates[1:], describes) || (r.matching == matchFull && c.maybeSignedBy(r))
}

// maybeSignedBy reports whether a trust anchor that is published in full has signed one of the certificates, or
// whether that is unknown.
func (c *Chain) maybeSignedBy(r tlsa) bool {
	anchor := &x509.Certificate{}
	var err error
	if r.selector == selectKey {
		anchor.PublicKey, err = x509.ParsePKIXPublicKey(r.data)
	} else {
		anchor, err = x509.ParseCertificate(r.data)
	}
	return err != nil || slices.ContainsFunc(c.Certificates, func(x *x509.Certificate) bool {
		err := anchor.CheckSignature(x.SignatureAlgorithm, x.RawTBSCertificate, x.Signature)
		return err == nil || errors.Is(err, x509.ErrUnsupportedAlgorithm)
	})
}

// association returns a certificate's association data (RFC 6698 2.1).
func association(c *x509.Certificate, selector, matchingType byte) []byte {
	data := c.Raw
	if selector == selectKey {
		data = c.RawSubjectPublicKeyInfo
	}
	switch matchingType {
	case matchSHA256:
		return new(sha256.Sum256(data))[:]
	case matchSHA512:
		return new(sha512.Sum512(data))[:]
	}
	return data
}
