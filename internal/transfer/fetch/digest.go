package fetch

import (
	"context"
	"encoding/binary"

	"geodns/internal/dns/message"
	"geodns/internal/dns/tsig"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Match is what an SOA query revealed about a server's records.
type Match uint8

// Values of Match.
const (
	// SerialOnly means that no digests were compared.
	SerialOnly Match = iota
	// Same means that the server has the version in question.
	Same
	// Differs means that it has other records under the same serial.
	Differs
	// OtherSerial means that it compares digests, but has another serial.
	OtherSerial
)

// Compare is like Serial, but also asks whether the server has the records of z; see wire.OptionDigest.
func Compare(ctx context.Context, p Primary, z *zone.Zone, keys *tsig.Keyring) (SOAResult, error) {
	q := soaQuery{p: &p, apex: z.Domain(), ours: z, keys: keys, edns: true}
	return q.run(ctx)
}

// match interprets the options in the response to Compare.
func match(options []byte, serial uint32, ours *zone.Zone) Match {
	switch agrees, _ := message.Option(options, wire.OptionDigest); {
	case ours == nil || len(agrees) != 1:
		return SerialOnly
	case serial != ours.Serial():
		return OtherSerial
	case agrees[0] == 1:
		return Same
	}
	return Differs
}

// checkDigest fails if an IXFR has not produced the primary's version. Changes may well apply to a
// copy that only shares its serial with the version that they were made for.
func (in *intake) checkDigest(z *zone.Zone) error {
	if len(in.digest) != 8 || zone.Digest(binary.BigEndian.Uint64(in.digest)) == z.Digest() {
		return nil
	}
	return fault(OutOfSync, "", "the local copy and the primary had different records under serial %d", in.have.Serial())
}
