package zonemd

import (
	"crypto/sha512"
	"encoding/binary"
	"fmt"
	"hash"

	"geodns/internal/dns/dnssec"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Type is the RR type code for ZONEMD (RFC 8976 2.1).
const Type = wire.TypeZONEMD

// Supported schemes and hash algorithms (RFC 8976 5.2 and 5.3).
const (
	SchemeSimple uint8 = 1

	SHA384 uint8 = 1
	SHA512 uint8 = 2
)

const (
	// header is the size of the serial, scheme and hash algorithm fields (RFC 8976 2.2).
	header = 4 + 1 + 1
	// minDigest is the minimum digest length in bytes (RFC 8976 2.2.4).
	minDigest = 12
)

// Digest computes a zone's digest: 48 octets for SHA384 or 64 for SHA512. The apex ZONEMD and its
// signature are excluded, so the record need not exist yet. Other hashes, and schemes other than
// SchemeSimple, are errors.
//
// Digest sorts all names in the zone and uses about 32 octets of memory per name.
func Digest(z *zone.Zone, scheme, algorithm uint8) ([]byte, error) {
	if why := unsupported(scheme, algorithm); why != "" {
		return nil, fmt.Errorf("zone %s: %s; use scheme 1 with hash 1 (SHA-384) or 2 (SHA-512)", wire.NameString(z.Apex()), why)
	}
	return digests(z, algorithm)[0], nil
}

// Record returns a zone's ZONEMD record, with the serial and TTL of its SOA. The zone must already
// have its final serial but needs no existing ZONEMD. algorithm is SHA384 or SHA512.
func Record(z *zone.Zone, algorithm uint8) (wire.RR, error) {
	sum, err := Digest(z, SchemeSimple, algorithm)
	if err != nil {
		return wire.RR{}, err
	}
	data := binary.BigEndian.AppendUint32(make([]byte, 0, header+len(sum)), z.Serial())
	data = append(append(data, SchemeSimple, algorithm), sum...)
	return wire.RR{Owner: z.Apex(), Type: Type, TTL: z.SOA().TTL, Data: data}, nil
}

// unsupported returns the reason a digest cannot be computed, or "".
func unsupported(scheme, algorithm uint8) string {
	switch {
	case scheme != SchemeSimple:
		return fmt.Sprintf("scheme %d is not supported", scheme)
	case algorithm != SHA384 && algorithm != SHA512:
		return fmt.Sprintf("hash algorithm %d is not supported", algorithm)
	}
	return ""
}

func newHash(algorithm uint8) hash.Hash {
	if algorithm == SHA384 {
		return sha512.New384()
	}
	return sha512.New()
}

// digests computes the digests for several algorithms in one pass.
func digests(z *zone.Zone, algorithms ...uint8) [][]byte {
	if dnssec.Managed(z) {
		return digestsOfPart(z, dnssec.Public, algorithms...)
	}
	return digestsOfPart(z, nil, algorithms...)
}

func digestsOfPart(z *zone.Zone, part Part, algorithms ...uint8) [][]byte {
	d := digester{part: part}
	for _, a := range algorithms {
		d.hashes = append(d.hashes, newHash(a))
	}
	d.zone(z)
	sums := make([][]byte, len(d.hashes))
	for i, h := range d.hashes {
		sums[i] = h.Sum(nil)
	}
	return sums
}
