package publish

import (
	"encoding/binary"

	"geodns/internal/dns/dnssec"
	"geodns/internal/zonestore"
)

// Source identifies the inputs of a version. The zero value means that they are unknown.
type Source struct {
	// FileHash covers the text of the zone file and its includes. A stamp's File covers its records instead.
	FileHash uint64
	// Commands is a hash of the _state records.
	Commands uint64
	// Sealed is true if the version has a generated digest.
	Sealed bool
	// Modified is true if the version has changes that are not in the file, such as dynamic updates
	// or a rollback.
	Modified bool
	// Signed is true if this server signed the version. Records is then the number of records in the
	// file, or 0 if unknown.
	Signed  bool
	Records uint32
	// Stamped is true if the version was made in fleet.servers or carries a query ACL, so the file alone does not reproduce it.
	Stamped bool
	// QueryACL is a hash of that query ACL, or 0.
	QueryACL uint64
}

// Inherited reports whether no file on this server has contributed to the version.
func (s Source) Inherited() bool { return s.FileHash == 0 }

// sourceOf returns the inputs of a draft. file is the hash of the zone file.
func (d *draft) sourceOf(file uint64, modified bool) Source {
	s := Source{FileHash: file, Commands: d.program.CommandsHash(), Sealed: d.seals(d.zone), Modified: modified, Signed: d.sign.on()}
	s.QueryACL = hashQueryACL(d.zone)
	s.Stamped = s.QueryACL != 0 || (d.rules.Term != 0 && !dnssec.Presigned(d.zone))
	switch {
	case !s.Signed:
	case d.origin == fromFile:
		s.Records = uint32(d.file.Zone.Records())
	case d.cur.Signed():
		s.Records = d.kept.source.Records
	default:
		s.Records = uint32(d.cur.Records())
	}
	return s
}

// On-disk encodings of Source.Modified. Earlier releases wrote no marker, and stored a zone's
// contents only if it was modified.
const (
	markerFileOnly = 1
	markerModified = 2
)

// hash encodes s for the store. SourceOf decodes it.
func (s Source) hash() (h zonestore.Hash) {
	binary.BigEndian.PutUint64(h[:], s.FileHash)
	binary.BigEndian.PutUint64(h[8:], s.Commands)
	if s.Sealed {
		h[16] = 1
	}
	if s.Signed {
		// Releases that can't sign must not take the version for the file's, or they would serve other
		// records under its serial.
		binary.BigEndian.PutUint64(h[8:], ^s.Commands)
		h[18] = 1
		binary.BigEndian.PutUint32(h[19:], s.Records)
	}
	if s.Stamped {
		h[23] = 1
	}
	binary.BigEndian.PutUint64(h[24:], s.QueryACL)
	h[17] = markerFileOnly
	if s.Modified {
		h[17] = markerModified
	}
	return h
}

// SourceOf returns the inputs of a zone's newest stored version.
func SourceOf(z *zonestore.ZoneInfo) Source {
	h := &z.Source
	s := Source{
		FileHash: binary.BigEndian.Uint64(h[:]), Commands: binary.BigEndian.Uint64(h[8:]), Sealed: h[16] != 0, Stamped: h[23] != 0,
		Modified: h[17] == markerModified || (h[17] == 0 && z.Current != nil), QueryACL: binary.BigEndian.Uint64(h[24:]),
	}
	if s.Signed = h[18] != 0; s.Signed {
		s.Commands = ^s.Commands
		s.Records = binary.BigEndian.Uint32(h[19:])
	}
	return s
}

// WasTransferred reports whether a zone's newest version came from a transfer and has not been
// replaced by a file. The origin alone is not enough, because loading a file with identical records
// creates no version.
func WasTransferred(z *zonestore.ZoneInfo) bool {
	return z.Newest.Origin == zonestore.FromTransfer && SourceOf(z).Inherited()
}
