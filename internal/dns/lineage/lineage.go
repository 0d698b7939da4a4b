// Package lineage records where a version of a zone comes from, among the servers in fleet.servers.
// Serials alone cannot order two histories, so each version carries a Stamp in a hidden record. It
// travels and is stored with the zone.
//
// A run is the time in which one process is the primary. It writes one line of versions, so within a
// run the serial orders them. A Stamp lists the earlier runs that its version builds on.
package lineage

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
)

const (
	// Labels is the owner of the record, below the apex. Steering skips that subtree.
	Labels = "\x05_term\x05_sigs"
	// Type is from the range for private use (RFC 6895 3.1).
	Type wire.Type = 65302

	format = 1
	// maxPast limits the runs that a Stamp lists. A copy from an earlier one is taken for another history.
	maxPast = 16
)

// Role names the primary. The zero Role means that there is none yet.
type Role struct {
	Term    uint64 `json:"term"`
	Primary string `json:"primary"`
}

// Compare returns a positive number if r wins over other: by the higher term, and then by the name that
// sorts first.
func (r Role) Compare(other Role) int {
	return cmp.Or(cmp.Compare(r.Term, other.Term), cmp.Compare(other.Primary, r.Primary))
}

// Writer is the role and the run that make versions.
type Writer struct {
	Role
	Run uint64 `json:"run"` // random
}

// Branch is the last version of an earlier run that a later one builds on.
type Branch struct {
	Run    uint64 `json:"run"`
	Serial uint32 `json:"serial"`
}

// Stamp is the content of the record. It is zero for a zone without one.
type Stamp struct {
	Writer
	// File is the digest of the zone file that the primary last loaded, or 0 if that is unknown.
	File zone.Digest `json:"file"`
	Past []Branch    `json:"past,omitempty"` // newest first
	// Partial is the digest of the merge baseline if that is not the file, as after a rollback or a conflict.
	Partial zone.Digest `json:"partial,omitempty"`
	// Rewound is true if a rollback is the reason. The file is then not merged until it changes.
	Rewound bool    `json:"rewound,omitempty"`
	Content Content `json:"content,omitempty"`
	// Uncommitted is true if File was edited in the primary's checkout, so that git may not have it.
	Uncommitted bool `json:"uncommitted,omitempty"`
}

// Content says whether a version has changes from dynamic updates. A member's own configuration cannot tell, because it
// may be older or newer than the primary's.
type Content uint8

// Values of Content. They are stored.
const (
	ContentUnknown Content = iota // the version was stored before release 1.2
	FilesOnly                     // only files and rollbacks have changed it
	Updated                       // an update has changed it since a file last replaced it
)

// Baseline returns the digest of the records from which the next file is merged, or 0 if that is unknown.
func (s Stamp) Baseline() zone.Digest { return cmp.Or(s.Partial, s.File) }

// RewoundSince reports whether s has a rollback that another stamp lacks.
func (s Stamp) RewoundSince(other Stamp) bool {
	return s.Rewound && (!other.Rewound || s.Partial != other.Partial)
}

// Version identifies one version of a zone.
type Version struct {
	Stamp
	Serial uint32      `json:"serial"`
	Digest zone.Digest `json:"digest"`
}

// VersionOf returns the identity of z, which may be nil.
func VersionOf(z *zone.Zone) Version {
	if z == nil {
		return Version{}
	}
	return Version{Of(z), z.Serial(), z.Digest()}
}

// Next returns the stamp of the version that w makes from v.
func (v Version) Next(w Writer) Stamp {
	s := v.Stamp
	if s.Run != w.Run && v.Digest != 0 {
		s.Past = append([]Branch{{s.Run, v.Serial}}, s.Past[:min(len(s.Past), maxPast-1)]...)
	}
	s.Writer = w
	return s
}

// Owner returns the name of the record in a zone.
func Owner(apex []byte) []byte { return append([]byte(Labels), apex...) }

// IsOwner reports whether name is that of the record in a zone.
func IsOwner(apex, name []byte) bool {
	return len(name) == len(Labels)+len(apex) && string(name[:len(Labels)]) == Labels
}

func records(z *zone.Zone) (list []wire.RR) {
	var buf [2 * wire.MaxName]byte
	set := z.Set(append(append(buf[:0], Labels...), z.Apex()...), Type)
	for data := range wire.Records(set.Records) {
		list = append(list, wire.RR{Owner: Owner(z.Apex()), Type: Type, TTL: set.TTL, Data: data})
	}
	return list
}

// Of returns the stamp of z, which may be nil.
func Of(z *zone.Zone) Stamp {
	if z == nil {
		return Stamp{}
	}
	if list := records(z); len(list) == 1 {
		return decode(list[0].Data)
	}
	return Stamp{}
}

// Among returns the stamp in a list of a zone's records, or the zero Stamp.
func Among(list []wire.RR) Stamp {
	for i := range list {
		if rr := &list[i]; rr.Type == Type && bytes.HasPrefix(rr.Owner, []byte(Labels)) {
			return decode(rr.Data)
		}
	}
	return Stamp{}
}

// Set returns the changes that give z a stamp. A stamp without a term removes the record.
func Set(z *zone.Zone, s Stamp) *zone.Changeset {
	c := &zone.Changeset{Del: records(z)}
	if s.Term == 0 || len(Labels)+len(z.Apex()) > wire.MaxName {
		return c
	}
	data := s.encode()
	if len(c.Del) == 1 && slices.Equal(c.Del[0].Data, data) {
		return &zone.Changeset{}
	}
	c.Add = []wire.RR{{Owner: Owner(z.Apex()), Type: Type, Data: data}}
	return c
}

// The RDATA is the format, the term, the run and the file's digest, then the primary's name with its
// length, then each branch. Unless Partial is 0, it follows with an octet for Rewound. Unless they are all 0, an octet of
// flags comes last. A reader skips what it does not know, because it is shorter than a branch. Numbers are big-endian.
const (
	headerSize = 1 + 3*8 + 1
	branchSize = 8 + 4

	flagsContent    = 0b011
	flagUncommitted = 0b100
)

func (s Stamp) encode() []byte {
	b := []byte{format}
	for _, n := range []uint64{s.Term, s.Run, uint64(s.File)} {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	b = append(append(b, byte(len(s.Primary))), s.Primary...)
	for _, branch := range s.Past {
		b = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(b, branch.Run), branch.Serial)
	}
	if s.Partial != 0 {
		b = append(binary.BigEndian.AppendUint64(b, uint64(s.Partial)), 0)
		if s.Rewound {
			b[len(b)-1] = 1
		}
	}
	flags := byte(s.Content)
	if s.Uncommitted {
		flags |= flagUncommitted
	}
	if flags != 0 {
		b = append(b, flags)
	}
	return b
}

// decode returns the zero Stamp for data that it cannot read.
func decode(b []byte) (s Stamp) {
	if len(b) < headerSize || b[0] != format || len(b) < headerSize+int(b[headerSize-1]) {
		return s
	}
	s.Term, s.Run = binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])
	s.File = zone.Digest(binary.BigEndian.Uint64(b[17:]))
	end := headerSize + int(b[headerSize-1])
	s.Primary = string(b[headerSize:end])
	for b = b[end:]; len(b) >= branchSize; b = b[branchSize:] {
		s.Past = append(s.Past, Branch{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:])})
	}
	if len(b) > 8 {
		s.Partial = zone.Digest(binary.BigEndian.Uint64(b))
		s.Rewound = s.Partial != 0 && b[8] != 0
		b = b[9:]
	}
	if len(b) > 0 {
		s.Content = Content(b[0] & flagsContent)
		s.Uncommitted = b[0]&flagUncommitted != 0
	}
	return s
}
