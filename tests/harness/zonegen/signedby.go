package zonegen

import "github.com/miekg/dns"

// SignedBy returns a SignedZone that validates responses from a zone with an NSEC chain, which
// something other than Sign signed with the given key.
func SignedBy(key *dns.DNSKEY) *SignedZone {
	return &SignedZone{Plain: &Zone{Apex: key.Hdr.Name}, key: key}
}
