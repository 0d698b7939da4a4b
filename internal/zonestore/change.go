package zonestore

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// Change is the difference between one version of a zone and the next.
type Change struct {
	From uint32 // the old serial; Version has the new one
	Version
	// Source is the hash of the input that produced the new version.
	Source Hash
	// Del and Add are the removed and added records, including the SOAs, as in zone.Changeset.
	Del, Add []wire.RR
}

// Summary describes a change without its records.
type Summary struct {
	From uint32 // the old serial
	Version
	Source   Hash
	Del, Add int // number of records removed and added, including SOAs
	// Whole marks the first version in the history, which was stored in full or read from the zone
	// file. For this version, From equals Serial.
	Whole bool
	// Cut means that the records were discarded, so IXFR is only possible from later versions.
	Cut bool
}

// entry is the header that precedes the records of a change.
type entry struct {
	Summary
	parts uint32 // number of blobs
	size  int64  // approximate size in bytes
}

const (
	// perChange is the approximate overhead of a change, in octets.
	perChange = 128

	entryCut = 1
)

// packed is a change encoded for storage.
type packed struct {
	entry
	blobs [][]byte // packed records
	// staged is the number of blobs after the first that are already stored, and nil in blobs.
	staged int
}

// pack validates a change and encodes it for storage. If stage is not nil, it is called to store the
// blobs after the staged ones whenever they reach stageSize.
func pack(apex wire.Domain, c *Change, stage func(p *packed, size int) error) (*packed, error) {
	p := &packed{entry: entry{Summary: Summary{From: c.From, Version: c.Version, Source: c.Source, Del: len(c.Del), Add: len(c.Add)}}}
	if wire.NameLen([]byte(apex)) != len(apex) {
		return nil, fmt.Errorf("%q is not a valid zone name", []byte(apex))
	}
	if !wire.NewerSerial(c.Serial, c.From) {
		return nil, faultf(ErrOutOfSequence, "cannot store the change to %s: serial %d is not newer than %d",
			apex.String(), c.Serial, c.From)
	}
	if !hasSOA(apex, c.Del, c.From) || !hasSOA(apex, c.Add, c.Serial) {
		return nil, fmt.Errorf("cannot store the change to %s: it must remove the SOA with serial %d and add one with serial %d",
			apex.String(), c.From, c.Serial)
	}
	records := &packer{apex: apex}
	var blob []byte
	waiting := 0 // octets in the blobs that are not staged yet
	p.size = perChange + int64(len(c.By)+len(c.Note))
	for i := range len(c.Del) + len(c.Add) {
		var err error
		if i < len(c.Del) {
			blob, err = records.append(blob, &c.Del[i], 0)
		} else {
			blob, err = records.append(blob, &c.Add[i-len(c.Del)], isAdded)
		}
		if err != nil {
			return nil, err
		}
		if len(blob) >= blobSize {
			p.size += int64(len(blob))
			waiting += len(blob)
			p.blobs = append(p.blobs, blob)
			blob = make([]byte, 0, blobSize+4<<10) // with room for the record that crosses blobSize
			records.reset()
		}
		if stage != nil && waiting >= stageSize {
			if err := stage(p, waiting); err != nil {
				return nil, err
			}
			clear(p.blobs[1:]) // the first blob is written last, with the change's header
			p.staged = len(p.blobs) - 1
			waiting = 0
		}
	}
	p.blobs = append(p.blobs, blob)
	p.size += int64(len(blob))
	p.parts = uint32(len(p.blobs))
	return p, nil
}

// hasSOA reports whether list has an SOA with the given serial. The SOA usually comes first.
func hasSOA(apex wire.Domain, list []wire.RR, serial uint32) bool {
	for i := range list {
		if rr := &list[i]; rr.Type == wire.TypeSOA && bytes.Equal(rr.Owner, []byte(apex)) {
			s, ok := wire.SOASerial(rr.Data)
			return ok && s == serial
		}
	}
	return false
}

// cut discards the change's records and keeps only its header.
func (p *packed) cut() {
	p.Cut = true
	p.size = perChange + int64(len(p.By)+len(p.Note))
	p.blobs = [][]byte{nil}
	p.parts = 1
}

// putChange writes change n of a journal.
func (b *batch) putChange(journal, n uint64, p *packed) {
	e := encodeEntry(&p.entry)
	blob := binary.AppendUvarint(make([]byte, sealSize, sealSize+perChange+len(p.blobs[0])), uint64(len(e)))
	b.put(bucketChanges, changeKey(journal, n, 0), append(append(blob, e...), p.blobs[0]...))
	b.putBlobs(journal, n, p, 1+p.staged)
	b.dropBlobs(journal, n, p.parts) // left by a staged change that was interrupted
}

// putBlobs writes the blobs of change n from a given one on, which is not the first.
func (b *batch) putBlobs(journal, n uint64, p *packed, from int) {
	for i := from; i < len(p.blobs); i++ {
		blob := make([]byte, sealSize, sealSize+len(p.blobs[i]))
		b.put(bucketChanges, changeKey(journal, n, uint32(i)), append(blob, p.blobs[i]...))
	}
}

func encodeEntry(e *entry) []byte {
	flags := byte(0)
	if e.Cut {
		flags = entryCut
	}
	b := binary.AppendUvarint([]byte{flags}, uint64(e.From))
	b = append(appendVersion(b, &e.Version), e.Source[:]...)
	for _, n := range []uint64{uint64(e.Del), uint64(e.Add), uint64(e.parts), uint64(e.size)} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// decodeEntry decodes the header of a change and returns the packed records in rest.
func decodeEntry(payload []byte) (e entry, rest []byte, err error) {
	d := &decoder{rest: payload}
	in := d.entry()
	e.Cut = in.octet()&entryCut != 0
	e.From = in.number32()
	e.Version = in.version()
	e.Source = in.hash()
	e.Del = int(in.size())
	e.Add = int(in.size())
	e.parts = in.number32()
	e.size = in.size()
	if in.err == nil && (e.parts == 0 || !wire.NewerSerial(e.Serial, e.From)) {
		return e, nil, damagef("invalid journal entry from serial %d to %d", e.From, e.Serial)
	}
	return e, d.rest, in.err
}

// readEntry reads the header of change n.
func readEntry(tx *bolt.Tx, journal, n uint64) (entry, error) {
	payload, err := get(tx, bucketChanges, string(changeKey(journal, n, 0)))
	if err != nil {
		return entry{}, err
	}
	e, _, err := decodeEntry(payload)
	return e, err
}

// unpack decodes the records of a change. Their RDATA shares memory with blobs.
func unpack(apex wire.Domain, e *entry, blobs [][]byte) (*Change, error) {
	total := 0
	for _, b := range blobs {
		total += len(b)
	}
	// Every record takes at least two octets.
	if e.Del > total/2 || e.Add > total/2-e.Del {
		return nil, damagef("journal entry of %d bytes is too short to hold %d records", total, e.Del+e.Add)
	}
	all := make([]wire.RR, 0, e.Del+e.Add)
	u := &unpacker{apex: apex, keep: true}
	for _, blob := range blobs {
		for u.reset(blob); len(u.rest) > 0; {
			var rr wire.RR
			flags, err := u.next(&rr)
			if err != nil {
				return nil, err
			}
			// The removed records come first.
			added := flags&isAdded != 0
			pastRemoved := len(all) >= e.Del
			tooMany := len(all) == cap(all)
			if tooMany || added != pastRemoved {
				return nil, damagef("journal entry records do not match the entry header")
			}
			all = append(all, rr)
		}
	}
	if len(all) != cap(all) {
		return nil, damagef("incomplete journal entry: found %d of %d records", len(all), cap(all))
	}
	return &Change{From: e.From, Version: e.Version, Source: e.Source, Del: slices.Clip(all[:e.Del]), Add: all[e.Del:]}, nil
}
