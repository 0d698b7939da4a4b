// Package acme recognises the names of ACME challenges, whose TXT records are worthless once a certificate is issued.
package acme

import (
	"bytes"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Label is that of a challenge, in wire form.
const Label = "\x0f_acme-challenge"

// IsChallenge reports whether an RRset of z holds challenges.
func IsChallenge(z *zone.Zone, owner []byte, t wire.Type) bool {
	return t == wire.TypeTXT && IsChallengeName(z.Relative(owner), owner)
}

// IsChallengeName reports whether a name in lower case is _acme-challenge.HOST (RFC 8555 8.4), or has an account's label
// before that (dns-account-01). rel is the name without its zone's apex.
func IsChallengeName(rel, name []byte) bool {
	// In a zone that is delegated for challenges, the label is part of the apex.
	return hasLabel(rel) || hasLabel(name)
}

func hasLabel(name []byte) bool {
	const accountLabel = 1 + 16 // an underscore, and ten octets in base32
	if len(name) > accountLabel && name[0] == accountLabel && name[1] == '_' {
		name = name[1+accountLabel:]
	}
	host, found := bytes.CutPrefix(name, []byte(Label))
	// No certificate is for a host with an underscore, and below _domainkey, the record would be a DKIM key.
	return found && !bytes.Contains(host, []byte("_"))
}
