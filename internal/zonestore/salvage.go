package zonestore

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"geodns/internal/dns/wire"
)

// salvageIndex indexes every blob with a valid checksum in a corrupt file, whether or not it is reachable.
// This includes old blobs in pages that bbolt has freed.
type salvageIndex struct {
	v verifier
	// blobs holds the distinct blobs for each bucket and key.
	blobs map[string][]piece
	// noted holds the entries from the serials file.
	noted map[wire.Domain]serialEntry
}

// piece is the location and checksum of a blob.
type piece struct {
	at, size int64
	sum      uint32
}

// maxPiece is the maximum size of a blob. The largest blob is the one that holds the health states.
const maxPiece = maxVerdictsSize + 1<<20

func blobKey(bucket string, key []byte) string { return bucket + "\x00" + string(key) }

// searchFile indexes the intact blobs in the file at path, which need not exist. The file stays
// open until end is called.
func searchFile(path string) (w *salvageIndex, end func() error, err error) {
	all, err := readSerials(path + serialsSuffix)
	if err != nil {
		return nil, nil, err
	}
	f, err := openFile(path, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		w, err = search(bytes.NewReader(nil), 0, all)
		return w, func() error { return nil }, err
	}
	if err != nil {
		return nil, nil, err
	}
	info, err := f.Stat()
	if err == nil {
		w, err = search(f, info.Size(), all)
	}
	if err != nil {
		return nil, nil, errors.Join(err, f.Close())
	}
	return w, f.Close, nil
}

// search scans every page of a file for blobs.
func search(f io.ReaderAt, size int64, all map[wire.Domain]serialEntry) (*salvageIndex, error) {
	w := &salvageIndex{v: verifier{f: f, size: size}, blobs: map[string][]piece{}, noted: all}
	if w.v.findPageSize() != nil {
		w.v.pageSize = int64(os.Getpagesize())
	}
	head := make([]byte, pageHeader)
	for at := 2 * w.v.pageSize; at+w.v.pageSize <= size; at += w.v.pageSize { // the first two pages hold metadata
		if _, err := f.ReadAt(head, at); err != nil {
			return nil, err
		}
		// Only a real page begins with its own number, and only leaves hold blobs.
		if number64(head) != uint64(at/w.v.pageSize) || number16(head[8:]) != pageLeaf {
			continue
		}
		overflow := int64(number32(head[12:])) * w.v.pageSize
		p := &page{v: &w.v, at: at, size: min(w.v.pageSize+overflow, size-at)}
		if err := p.read(); err != nil {
			return nil, err
		}
		w.take(p)
	}
	return w, nil
}

// take indexes the blobs of a leaf page and of its inline buckets.
func (w *salvageIndex) take(p *page) {
	for i := range p.count {
		e, err := p.element(i)
		if err != nil || e.valueSize > maxPiece {
			continue
		}
		if e.flags == bucketElement {
			in := &page{v: &w.v, at: p.at + e.value + bucketSize, size: e.valueSize - bucketSize}
			if in.size >= pageHeader && in.read() == nil && in.flags == pageLeaf {
				w.take(in)
			}
			continue
		}
		value, err := p.octets(e.value, e.valueSize)
		if err != nil {
			continue
		}
		// A page does not name its bucket, but a blob's checksum matches only for the right one.
		for _, bucket := range []string{bucketContents, bucketChanges, bucketZones, bucketState, bucketTimers} {
			if _, err := unseal(bucket, string(e.key), value); err != nil {
				continue
			}
			name := blobKey(bucket, e.key)
			found := piece{at: p.at + e.value, size: e.valueSize, sum: sumOf(value)}
			if !slices.ContainsFunc(w.blobs[name], func(o piece) bool { return o.sum == found.sum }) {
				w.blobs[name] = append(w.blobs[name], found)
			}
			break
		}
	}
}

// blob returns the blob for a key, or nil if it is missing. It also returns nil if several versions
// were found, because there is no way to identify the newest.
func (w *salvageIndex) blob(bucket string, key []byte) []byte {
	if list := w.blobs[blobKey(bucket, key)]; len(list) == 1 {
		return w.read(list[0])
	}
	return nil
}

func (w *salvageIndex) read(p piece) []byte {
	blob := make([]byte, p.size)
	if _, err := w.v.f.ReadAt(blob, p.at); err != nil {
		return nil
	}
	return blob
}

// commands returns the encoded active commands, or nil if they are lost.
func (w *salvageIndex) commands() []byte {
	for _, p := range w.blobs[blobKey(bucketState, []byte(keyAll))] {
		if p.sum == w.noted[notedCommands].sum {
			if payload, err := unseal(bucketState, keyAll, w.read(p)); err == nil {
				return payload
			}
		}
	}
	return nil
}

// zones returns the names of the zones found in the corrupt store or the serials file.
func (w *salvageIndex) zones() []wire.Domain {
	names := slices.DeleteFunc(slices.Collect(maps.Keys(w.noted)), func(name wire.Domain) bool { return name == notedCommands })
	for name := range w.blobs {
		if apex, ok := strings.CutPrefix(name, blobKey(bucketZones, nil)); ok {
			names = append(names, wire.Domain(apex))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// head returns a zone's newest surviving head, updated with any later changes found, or nil if no
// head survives. sure is true if no newer version can have been lost.
func (w *salvageIndex) head(apex wire.Domain) (newest *head, sure bool) {
	n, known := w.noted[apex]
	for _, p := range w.blobs[blobKey(bucketZones, []byte(apex))] {
		h, err := openHead(apex, w.read(p))
		if err != nil {
			continue
		}
		if known && p.sum == n.sum {
			newest = h // the serials file names exactly this head
			break
		}
		if newest == nil || h.newerThan(newest) {
			newest = h
		}
	}
	if newest == nil {
		return nil, false
	}
	// Changes may have survived the head that counted them.
	for {
		c := w.change(newest, newest.next)
		if c == nil || c.From != newest.tail.Serial {
			break
		}
		newest.advance(&c.entry)
	}
	return newest, known && (newest.tail.Serial == n.serial || wire.NewerSerial(newest.tail.Serial, n.serial))
}

func (h *head) newerThan(other *head) bool {
	if h.tail.Serial == other.tail.Serial {
		return h.next > other.next
	}
	return wire.NewerSerial(h.tail.Serial, other.tail.Serial)
}

// change reads a change with all its blobs, or returns nil if it is incomplete.
func (w *salvageIndex) change(h *head, n uint64) *packed {
	p, err := assemble(h.journal, n, func(key string) ([]byte, error) {
		return unseal(bucketChanges, key, w.blob(bucketChanges, []byte(key)))
	})
	if err != nil {
		return nil
	}
	return p
}

// holds reports whether all blobs of c are intact.
func (w *salvageIndex) holds(c *stored) bool {
	for i := range c.blobs {
		if len(w.blobs[blobKey(bucketContents, contentKey(c.gen, i))]) != 1 {
			return false
		}
	}
	return true
}

// salvage copies all intact zone data into a new store.
func (s *Store) salvage(w *salvageIndex) (whole, lost int, err error) {
	for _, apex := range w.zones() {
		h, sure := w.head(apex)
		if h == nil {
			h = &head{}
		}
		found := *h
		if !w.holds(&h.contents[Seed]) {
			h.contents[Seed] = stored{}
		}
		w.skipGap(h)
		replayable := h.first <= h.replay
		if sure && w.holds(&h.contents[Current]) && replayable {
			whole++
		} else {
			lost++
			if err = s.salvageRecords(w, apex, h); err != nil {
				return whole, lost, err
			}
			v := Version{Serial: w.highestSerial(apex, h), At: time.Now(), Origin: w.lostOrigin(&found), Note: "the store was corrupt"}
			h.resetHistory(v, Hash{}, s.newGeneration())
			h.lost = true
		}
		if err = s.copyZone(w, []byte(apex), h); err != nil {
			return whole, lost, err
		}
	}
	return whole, lost, nil
}

// lostOrigin returns the origin of the version that stands for a lost history. FromUpdate means that the zone had
// updates that its file lacked. Nothing else shows that if the Seed is lost too.
func (w *salvageIndex) lostOrigin(h *head) Origin {
	switch {
	case !h.has(Seed) && h.tail.Origin == FromUpdate:
		return FromFile // the file has caught up
	case !h.has(Seed), h.tail.Origin == FromTransfer:
		return h.tail.Origin
	}
	for n := h.first; n < h.next; n++ {
		if c := w.change(h, n); c != nil && c.Origin == FromUpdate {
			return FromUpdate
		}
	}
	return h.tail.Origin
}

// skipGap makes the journal of h begin after the last change that is lost. Changes that precede a gap are unusable.
func (w *salvageIndex) skipGap(h *head) {
	for n := h.next; n > h.first; n-- {
		if w.change(h, n-1) != nil {
			continue
		}
		h.first = n
		h.begin = Version{}
		h.oldest = h.tail.Serial
		if n < h.next {
			h.oldest = w.change(h, n).From
		}
		return
	}
}

// highestSerial returns the newest serial that a zone is known to have had, by its head or by the serials file.
func (w *salvageIndex) highestSerial(apex wire.Domain, h *head) uint32 {
	if n, ok := w.noted[apex]; ok && (!h.known || wire.NewerSerial(n.serial, h.tail.Serial)) {
		return n.serial
	}
	return h.tail.Serial
}

// soaKey is the key of the SOA record in the result of survivingRecords.
const soaKey = ""

// survivingRecords returns the records in the intact blobs of a zone's snapshot, with its intact changes applied.
func (w *salvageIndex) survivingRecords(apex wire.Domain, h *head) map[string]wire.RR {
	records := map[string]wire.RR{}
	key := func(rr *wire.RR) string {
		if rr.Type == wire.TypeSOA {
			return soaKey // the last SOA wins
		}
		return string(rr.Owner) + string(binary.BigEndian.AppendUint16(nil, rr.Type)) + string(rr.Data)
	}
	u := &unpacker{apex: apex, keep: true}
	c := &h.contents[Current]
	for i := range c.blobs {
		k := contentKey(c.gen, i)
		payload, err := unseal(bucketContents, string(k), w.blob(bucketContents, k))
		if err != nil {
			continue
		}
		for u.reset(payload); len(u.rest) > 0; {
			var rr wire.RR
			if _, err := u.next(&rr); err != nil {
				break
			}
			records[key(&rr)] = rr
		}
	}
	for n := h.replay; n < h.next && h.has(Current); n++ {
		f := w.change(h, n)
		if f == nil {
			continue
		}
		change, err := unpack(apex, &f.entry, f.blobs)
		if err != nil {
			continue
		}
		for i := range change.Del {
			delete(records, key(&change.Del[i]))
		}
		for i := range change.Add {
			records[key(&change.Add[i])] = change.Add[i]
		}
	}
	return records
}

// salvageRecords rebuilds a corrupt zone's Current snapshot from the surviving snapshot and journal
// blobs.
func (s *Store) salvageRecords(w *salvageIndex, apex wire.Domain, h *head) error {
	records := w.survivingRecords(apex, h)
	h.contents[Current] = stored{}
	soa, ok := records[soaKey]
	if !ok {
		return nil // without its SOA, the zone gets no snapshot
	}
	serial, _ := wire.SOASerial(soa.Data)
	g, err := s.gather(apex, func(yield func(*wire.RR) error) error {
		for _, k := range slices.Sorted(maps.Keys(records)) {
			if err := yield(new(records[k])); err != nil {
				return err
			}
		}
		return nil
	})
	if err == nil {
		err = s.commit(g.size, func(b *batch) error {
			h.contents[Current] = g.finish(b, Version{Serial: serial, At: time.Now(), Origin: FromCommand}, Hash{})
			return nil
		})
	}
	return g.end(err)
}

// blobRef names a blob.
type blobRef struct {
	bucket string
	key    []byte
}

// blobsOf lists the blobs of a zone's snapshots and journal.
func (w *salvageIndex) blobsOf(h *head) (list []blobRef) {
	for _, c := range h.contents {
		for i := range c.blobs {
			list = append(list, blobRef{bucketContents, contentKey(c.gen, i)})
		}
	}
	for n := h.first; n < h.next; n++ {
		for i := range w.change(h, n).parts {
			list = append(list, blobRef{bucketChanges, changeKey(h.journal, n, i)})
		}
	}
	return list
}

// copyZone copies a zone's blobs from the corrupt file, in transactions of about stageSize, and writes its head.
func (s *Store) copyZone(w *salvageIndex, apex []byte, h *head) error {
	list := w.blobsOf(h)
	for len(list) > 0 {
		n, size := 0, 0
		var blobs [][]byte
		for ; n < len(list) && size < stageSize; n++ {
			blob := w.blob(list[n].bucket, list[n].key)
			blobs = append(blobs, blob)
			size += len(blob)
		}
		err := s.commit(size, func(b *batch) error {
			for i, blob := range blobs {
				if blob != nil { // nil if salvageRecords has already written the blob
					b.put(list[i].bucket, list[i].key, blob)
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		list = list[n:]
	}
	return s.commit(perChange, func(b *batch) error {
		if timers := w.blob(bucketTimers, apex); timers != nil {
			b.put(bucketTimers, apex, timers)
		}
		b.setHead(wire.Domain(apex), h)
		return nil
	})
}
