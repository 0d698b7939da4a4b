package zonestore

import (
	"encoding/binary"
	"slices"
	"time"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// Origin identifies how a zone version was created.
type Origin string

// Possible values of Origin.
const (
	FromFile     Origin = "file"
	FromTransfer Origin = "transfer"
	FromUpdate   Origin = "update"
	FromCommand  Origin = "command"
)

// Version is one version of a zone.
type Version struct {
	Serial uint32
	At     time.Time // creation time, stored to the microsecond
	Origin Origin
	// By identifies the key, peer or file that created the version. Note is a short description.
	By, Note string
}

// Hash is the caller's hash of the input that produced a version. It is zero if there is no input
// to compare.
type Hash [32]byte

// Kind selects one of a zone's snapshots.
type Kind uint8

const (
	// Current is the base snapshot. Replaying the later changes on top of it yields the served
	// zone.
	Current Kind = iota
	// Seed is the zone file as last read, for zones that also accept updates.
	Seed

	kinds = 2
)

// Content describes a stored snapshot of a zone.
type Content struct {
	Version
	Source  Hash
	Records int
	Octets  int64 // encoded size
}

// stored describes a snapshot and where its blobs are stored.
type stored struct {
	Content
	gen   uint64 // 0 if there is no snapshot
	blobs uint32
}

// head is a zone's root entry, which references its snapshots and journal.
type head struct {
	// known reports whether tail is valid. tail is the newest version, and source is the hash of
	// the input that produced it.
	known  bool
	tail   Version
	source Hash
	// begin is the version at which history started. If begin.Serial != oldest, the journal has
	// been trimmed.
	begin    Version
	contents [kinds]stored

	// journal is the generation under which the changes are stored. They are numbered [first,
	// next). Those in [replay, next) are newer than the Current snapshot.
	journal             uint64
	first, next, replay uint64
	// oldest is the serial that the oldest change starts from.
	oldest uint32
	// octets is the total size of the changes. behind is the size of those that must be replayed to
	// load the zone.
	octets, behind int64

	// lost means that corruption may have destroyed versions newer than the Current snapshot. In
	// that case tail holds the highest known serial.
	lost bool
	// removed is when the zone stopped being served, or zero if it is still served.
	removed  time.Time
	member   Member
	privacy  Privacy
	included string // see NoteIncluded
	tested   string // see NoteTested
	// lacksPrivacy is true if a release before layout 1.11 has written the head. It is not encoded.
	lacksPrivacy bool

	newer []byte // unknown fields from a newer release, preserved on write
}

func (h *head) has(k Kind) bool { return h.contents[k].gen != 0 }

// generations returns the generations that the head references.
func (h *head) generations() []uint64 {
	return slices.DeleteFunc([]uint64{h.contents[Current].gen, h.contents[Seed].gen, h.journal}, func(gen uint64) bool { return gen == 0 })
}

// advance counts a change that was appended to the journal.
func (h *head) advance(e *entry) {
	h.next++
	h.tail = e.Version
	h.source = e.Source
	h.octets += e.size
	if h.has(Current) {
		h.behind += e.size
	} else {
		h.replay = h.next
	}
}

// resetHistory restarts history at v and returns the obsolete generations.
func (h *head) resetHistory(v Version, source Hash, journal uint64) (dead []uint64) {
	if h.journal != 0 {
		dead = append(dead, h.journal)
	}
	h.known = true
	h.lost = false
	h.tail, h.begin = v, v
	h.source = source
	h.oldest = v.Serial
	h.journal = journal
	h.first, h.next, h.replay = 0, 0, 0
	h.octets, h.behind = 0, 0
	return dead
}

func appendVersion(b []byte, v *Version) []byte {
	b = binary.AppendUvarint(b, uint64(v.Serial))
	b = appendTime(b, v.At)
	return appendText(appendText(appendText(b, string(v.Origin)), v.By), v.Note)
}

func (d *decoder) version() Version {
	return Version{Serial: d.number32(), At: d.time(), Origin: Origin(d.text()), By: d.text(), Note: d.text()}
}

func (d *decoder) number32() uint32 { return uint32(d.atMost(1<<32 - 1)) }

// size decodes a byte count or an entry count.
func (d *decoder) size() int64 { return int64(d.atMost(1 << 62)) }

func (d *decoder) hash() (h Hash) {
	copy(h[:], d.take(uint64(len(h))))
	return h
}

const (
	headKnown   = 1
	headCurrent = 2 // the next higher bit marks a Seed snapshot
	headLost    = 8
)

func encodeHead(h *head) []byte {
	flags := byte(0)
	if h.known {
		flags |= headKnown
	}
	if h.lost {
		flags |= headLost
	}
	for k := range h.contents {
		if h.has(Kind(k)) {
			flags |= headCurrent << k
		}
	}
	b := []byte{flags}
	b = append(appendVersion(b, &h.tail), h.source[:]...)
	b = appendVersion(b, &h.begin)
	for k := range h.contents {
		c := &h.contents[k]
		if h.has(Kind(k)) {
			b = append(appendVersion(b, &c.Version), c.Source[:]...)
			for _, n := range []uint64{uint64(c.Records), uint64(c.Octets), c.gen, uint64(c.blobs)} {
				b = binary.AppendUvarint(b, n)
			}
		}
	}
	for _, n := range []uint64{h.journal, h.first, h.next, h.replay, uint64(h.oldest), uint64(h.octets), uint64(h.behind)} {
		b = binary.AppendUvarint(b, n)
	}
	b = appendText(appendText(appendTime(b, h.removed), string(h.member.Catalog)), h.member.Label)
	b = appendText(appendPrivacy(b, h.privacy), h.included)
	b = appendText(b, h.tested)
	b = appendText(b, h.privacy.Before)
	return append(b, h.newer...)
}

func decodeHead(payload []byte) (*head, error) {
	d := &decoder{rest: payload}
	flags := d.octet()
	h := &head{known: flags&headKnown != 0, lost: flags&headLost != 0, tail: d.version(), source: d.hash(), begin: d.version()}
	for k := range h.contents {
		if flags&(headCurrent<<k) == 0 {
			continue
		}
		c := &h.contents[k]
		c.Content = Content{Version: d.version(), Source: d.hash(), Records: int(d.size()), Octets: d.size()}
		c.gen = d.uvarint()
		c.blobs = d.number32()
		if d.err == nil && c.gen == 0 {
			return nil, damagef("zone snapshot has no generation number")
		}
	}
	h.journal = d.uvarint()
	h.first = d.uvarint()
	h.next = d.uvarint()
	h.replay = d.uvarint()
	h.oldest = d.number32()
	h.octets = d.size()
	h.behind = d.size()
	if d.err == nil && len(d.rest) > 0 { // field added in layout 1.2
		h.removed = d.time()
	}
	if d.err == nil && len(d.rest) > 0 { // fields added in layout 1.4
		h.member = Member{Catalog: wire.Domain(d.text()), Label: d.text()}
	}
	h.lacksPrivacy = len(d.rest) == 0
	if d.err == nil && len(d.rest) > 0 { // fields added in layout 1.11
		h.privacy = d.privacy()
		h.included = d.text()
	}
	if d.err == nil && len(d.rest) > 0 { // field added in layout 1.21
		h.tested = d.text()
	}
	if d.err == nil && len(d.rest) > 0 { // field added in layout 1.24
		h.privacy.Before = d.text()
	}
	if d.err != nil {
		return nil, d.err
	}
	if h.first > h.next || h.replay > h.next || (h.journal == 0 && h.next > 0) {
		return nil, damagef("invalid journal range %d to %d", h.first, h.next)
	}
	h.newer = slices.Clone(d.rest)
	return h, nil
}

// zoneCount returns the recorded number of zones, which is used to detect a missing zone.
func zoneCount(tx *bolt.Tx) (int, error) {
	payload, err := get(tx, bucketMeta, keyZones)
	if err != nil {
		return 0, err
	}
	d := &decoder{rest: payload}
	n := d.size()
	return int(n), d.err
}

func putZoneCount(tx *bolt.Tx, n int) error {
	return put(tx, bucketMeta, keyZones, binary.AppendUvarint(nil, uint64(n)))
}

// readHead returns a zone's head, or ErrNotFound.
func readHead(tx *bolt.Tx, apex wire.Domain) (*head, error) {
	if b := tx.Bucket([]byte(bucketZones)); b != nil {
		if blob := b.Get([]byte(apex)); blob != nil {
			return openHead(apex, blob)
		}
	}
	return nil, ErrNotFound
}

// head is like readHead, in a transaction of its own.
func (s *Store) head(apex wire.Domain) (h *head, err error) {
	err = s.look(func(tx *bolt.Tx) (err error) {
		h, err = readHead(tx, apex)
		return err
	})
	return h, err
}

func openHead(apex wire.Domain, blob []byte) (*head, error) {
	payload, err := unseal(bucketZones, string(apex), blob)
	if err != nil {
		return nil, err
	}
	return decodeHead(payload)
}
