package zonemd

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

// Status classifies the result of Verify.
type Status uint8

const (
	// None means that the apex has no ZONEMD record.
	None Status = iota
	// OK means that a digest matches the zone's contents.
	OK
	// Unsupported means that every record has an unknown or duplicate combination of scheme and
	// hash.
	Unsupported
	// SerialMismatch means that the digests belong to another version of the zone.
	SerialMismatch
	// Mismatch means that this version's digest does not match the contents, or the record is
	// malformed.
	Mismatch
)

// String returns a short name for the status.
func (s Status) String() string {
	switch s {
	case None:
		return "none"
	case OK:
		return "ok"
	case Unsupported:
		return "unsupported"
	case SerialMismatch:
		return "serial mismatch"
	case Mismatch:
		return "mismatch"
	}
	return fmt.Sprintf("status %d", uint8(s))
}

// Result is the outcome of verifying a zone.
type Result struct {
	Status Status
	// Text describes the outcome, with a remedy if verification failed.
	Text string
}

// Verify compares a zone's digests with its contents (RFC 8976 4), without validating signatures.
// One match is enough. Otherwise it returns the most serious failure: Mismatch, then
// SerialMismatch, then Unsupported.
func Verify(z *zone.Zone) Result {
	set, ok := z.ApexNode().Set(Type)
	if !ok {
		return Result{None, "the zone has no ZONEMD record"}
	}
	v := verification{z: z, serial: z.Serial(), worst: Result{Unsupported, "cannot parse the ZONEMD record"}}
	all := parseSet(set.Records)
	for i := range all {
		v.precheck(&all[i], all)
	}
	if len(v.usable) > 0 {
		return v.compare()
	}
	return v.worst
}

// digest is parsed ZONEMD RDATA.
type digest struct {
	serial            uint32
	scheme, algorithm uint8
	sum               []byte // nil if the RDATA is too short
}

func parseSet(records []byte) (all []digest) {
	for data := range wire.Records(records) {
		// RFC 8976 2.2.4: a digest has at least 12 octets.
		if len(data) < header+minDigest {
			all = append(all, digest{})
			continue
		}
		all = append(all, digest{binary.BigEndian.Uint32(data), data[4], data[5], data[header:]})
	}
	return all
}

// verification holds the state of one Verify call.
type verification struct {
	z      *zone.Zone
	serial uint32
	usable []*digest // digests that passed the preliminary checks
	worst  Result
}

func (v *verification) note(s Status, format string, args ...any) {
	if s >= v.worst.Status {
		v.worst = Result{s, fmt.Sprintf(format, args...)}
	}
}

// precheck checks whether a record is usable before any digest is computed.
func (v *verification) precheck(d *digest, all []digest) {
	if d.sum == nil {
		v.note(Mismatch, "a ZONEMD record is shorter than %d bytes; republish the zone (RFC 8976 2.2.4)", header+minDigest)
		return
	}
	// RFC 8976 2 and 4: records with a duplicate scheme and hash are ignored.
	if n := count(all, d.scheme, d.algorithm); n > 1 {
		v.note(Unsupported, "%d ZONEMD records have scheme %d and hash algorithm %d; remove all but one on the primary",
			n, d.scheme, d.algorithm)
		return
	}
	// RFC 8976 4: an unknown scheme or hash is neither a success nor a failure.
	if why := unsupported(d.scheme, d.algorithm); why != "" {
		v.note(Unsupported, "ZONEMD %s; configure the primary to use scheme 1 with hash algorithm 1 (SHA-384) or 2 (SHA-512)", why)
		return
	}
	// RFC 8976 4: the serials must match.
	if d.serial != v.serial {
		v.note(SerialMismatch,
			"the ZONEMD record has serial %d, but the SOA has %d; configure the primary to recompute the digest for each version",
			d.serial, v.serial)
		return
	}
	if want := newHash(d.algorithm).Size(); len(d.sum) != want {
		v.note(Mismatch, "the %s digest is %d bytes instead of %d; republish the zone", algorithmName(d.algorithm), len(d.sum), want)
		return
	}
	v.usable = append(v.usable, d)
}

func count(all []digest, scheme, algorithm uint8) (n int) {
	for i := range all {
		if all[i].sum != nil && all[i].scheme == scheme && all[i].algorithm == algorithm {
			n++
		}
	}
	return n
}

// compare computes the digests and returns OK if one matches.
func (v *verification) compare() Result {
	algorithms := make([]uint8, len(v.usable))
	for i, d := range v.usable {
		algorithms[i] = d.algorithm
	}
	var names []string
	for i, sum := range digests(v.z, algorithms...) {
		names = append(names, algorithmName(algorithms[i]))
		if bytes.Equal(sum, v.usable[i].sum) {
			return Result{OK, "the " + names[i] + " digest matches"}
		}
	}
	v.note(Mismatch, "the contents of serial %d do not match the %s digest: %s", v.serial, strings.Join(names, " or the "), v.reason())
	return v.worst
}

// reason returns the likely cause of a mismatch.
func (v *verification) reason() string {
	apex := v.z.ApexNode()
	_, nsec := apex.Set(wire.TypeNSEC)
	_, nsec3 := apex.Set(wire.TypeNSEC3PARAM)
	_, signed := apex.Signatures(wire.TypeSOA)
	if (nsec || nsec3) && !signed {
		return "the zone was signed, but its RRSIG records are missing; include them, because the digest covers them"
	}
	return "records were changed, added or lost after the digest was computed; " +
		"transfer the zone again and check any intermediaries between this server and the primary"
}

func algorithmName(a uint8) string {
	if a == SHA512 {
		return "SHA-512"
	}
	return "SHA-384"
}
