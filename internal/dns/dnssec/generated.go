package dnssec

import (
	"bytes"
	"encoding/binary"
	"slices"

	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	// Label is the hidden subtree that holds the marker and the tables, as a relative name.
	Label = "\x05_sigs"
	// TypeTable is the private type (RFC 6895 3.1) of the records in that subtree.
	TypeTable wire.Type = 65300
	// ViewOption is the local EDNS option (RFC 6891 9) with which a transfer request asks for the hidden
	// records. Its one octet is 1 if the client's copy is Managed, and otherwise 0.
	ViewOption = 65300

	childrenName = "\x03_ds" + Label
)

// Managed reports whether geodns signed z, here or on its primary. The public view that other
// servers receive does not count. z may be nil. Managed does not allocate.
func Managed(z *zone.Zone) bool {
	return z != nil && z.Signed() && hiddenRecords(z, Label) != nil
}

// Presigned reports whether z is signed, but not Managed, so that it must be served unchanged.
func Presigned(z *zone.Zone) bool { return z.Signed() && !Managed(z) }

// Intact reports whether z is Managed, and has not been changed since by a server that knows nothing
// of the marker, or by changes that were meant for the public view.
func Intact(z *zone.Zone) bool {
	return Managed(z) && bytes.Equal(hiddenRecords(z, Label), wire.AppendRecord(nil, marker(z)))
}

// HasMarker reports whether a list of records includes the marker of a zone.
func HasMarker(apex []byte, list []wire.RR) bool {
	return slices.ContainsFunc(list, func(rr wire.RR) bool {
		return rr.Type == TypeTable && string(rr.Owner[:len(rr.Owner)-len(apex)]) == Label
	})
}

func marker(z *zone.Zone) []byte { return binary.BigEndian.AppendUint32([]byte{1}, z.Serial()) }

func hiddenRecords(z *zone.Zone, rel string) []byte {
	var buf [2 * wire.MaxName]byte
	return z.Set(append(append(buf[:0], rel...), z.Apex()...), TypeTable).Records
}

// top returns the label of a relative name that is directly below the apex, with its length octet.
func top(rel []byte) []byte {
	for len(rel) > 0 && 1+int(rel[0]) < len(rel) {
		rel = rel[1+int(rel[0]):]
	}
	return rel
}

// Hidden reports whether a relative name is in a subtree that is not part of the public zone.
func Hidden(rel []byte) bool {
	switch string(top(rel)) {
	case "\x05_site", "\x05_node", "\x06_check", "\x06_steer", "\x06_state", Label:
		return true
	}
	return false
}

// Public returns the part of an RRset that belongs to the public zone. It may have no records.
func Public(rel []byte, s zone.RRset) zone.RRset {
	switch {
	case Hidden(rel):
		s.Records = nil
	case s.Type == wire.TypeTXT && steertxt.InMaps(rel):
		all := s.Records
		s.Records = nil
		for data := range wire.Records(all) {
			if !steertxt.IsMapRecord(rel, s.Type, data) {
				s.Records = wire.AppendRecord(s.Records, data)
			}
		}
	}
	return s
}

// Generated reports whether signing owns an RRset in z, so that no file, update or rollback may
// change it. It is false unless z is Managed.
func Generated(z *zone.Zone, owner []byte, t wire.Type) bool {
	return generated(z, z.Relative(owner), t) && Managed(z)
}

// generated is like Generated for a relative name, in a zone that is or will be Managed.
func generated(z *zone.Zone, rel []byte, t wire.Type) bool {
	switch t {
	case TypeTable:
		return string(top(rel)) == Label
	case wire.TypeDS:
		for child := range wire.Records(hiddenRecords(z, childrenName)) {
			if bytes.Equal(child, rel) {
				return true
			}
		}
	}
	return IsProof(t) || (len(rel) == 0 && isKeySet(t))
}

// IsProof reports whether t is a type for signatures or denial of existence.
func IsProof(t wire.Type) bool {
	return t == wire.TypeRRSIG || t == wire.TypeNSEC || t == wire.TypeNSEC3 || t == wire.TypeNSEC3PARAM
}

func isKeySet(t wire.Type) bool {
	return t == wire.TypeDNSKEY || t == wire.TypeCDS || t == wire.TypeCDNSKEY
}

// HasOwnRecords reports whether the apex of z has records of a type that signing would replace.
func HasOwnRecords(z *zone.Zone) bool {
	for it := z.ApexNode().All(); it.Next(); {
		if generated(z, nil, it.Set.Type) {
			return true
		}
	}
	return false
}

// Diff is like zone.Diff, but ignores the records that signing owns if old is Managed.
func Diff(old, next *zone.Zone) *zone.Changeset {
	if !Managed(old) {
		return zone.Diff(old, next)
	}
	return zone.DiffExcept(old, next, func(rel []byte, t wire.Type) bool { return generated(old, rel, t) })
}

// Unsign returns the changes that remove the signatures, keys and chain of z, from any signer.
func Unsign(z *zone.Zone) *zone.Changeset {
	c := &zone.Changeset{}
	for owner, s := range z.Each {
		if generated(z, z.Relative(owner), s.Type) {
			c.Del = s.AppendTo(c.Del, bytes.Clone(owner))
		}
	}
	return c
}
