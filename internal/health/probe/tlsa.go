package probe

import (
	"bytes"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/x509"
	"fmt"
	"slices"
)

// The TLSA usages that apply to SMTP (RFC 7672 3.1).
const (
	daneTA = 2
	daneEE = 3
)

// Chain holds the certificates that a mail server presented, its own first.
type Chain struct{ Certificates []*x509.Certificate }

// Mismatch takes the RDATA of a TLSA RRset. If it has usable records and none matches, Mismatch returns
// the text of one that would; otherwise "". It checks neither names nor signatures.
func (c *Chain) Mismatch(records [][]byte) (matching string) {
	usable := false
	for _, r := range records {
		// RFC 7672 2.2: without a usable record, senders require TLS but don't authenticate.
		if len(r) < 4 || r[0] != daneTA && r[0] != daneEE || r[1] > 1 || r[2] > 2 {
			continue
		}
		usable = true
		candidates := c.Certificates[:1]
		if r[0] == daneTA {
			candidates = c.Certificates[1:]
		}
		matches := func(x *x509.Certificate) bool { return bytes.Equal(association(x, r[1], r[2]), r[3:]) }
		// A trust anchor that is published in full need not be in the chain.
		if r[0] == daneTA && r[2] == 0 || slices.ContainsFunc(candidates, matches) {
			return ""
		}
	}
	if !usable {
		return ""
	}
	return fmt.Sprintf("3 1 1 %x", association(c.Certificates[0], 1, 1))
}

// association returns a certificate's association data (RFC 6698 2.1).
func association(c *x509.Certificate, selector, matchingType byte) []byte {
	data := c.Raw
	if selector == 1 {
		data = c.RawSubjectPublicKeyInfo
	}
	switch matchingType {
	case 1:
		return new(sha256.Sum256(data))[:]
	case 2:
		return new(sha512.Sum512(data))[:]
	}
	return data
}
