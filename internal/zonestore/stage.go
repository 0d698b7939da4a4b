package zonestore

import "geodns/internal/dns/wire"

// A transaction holds several copies of its blobs in memory, so the blobs of a large change are
// written ahead of it, under the number that the change will get. Readers go no further than the
// zone's head, and the change's first blob is written together with the head.

// stagedChange is the number of records from which a change is written in several transactions.
const stagedChange = 50_000

// appendStaged is Append for one large change.
func (s *Store) appendStaged(apex wire.Domain, c *Change) error {
	s.staging.Lock()
	defer s.staging.Unlock()
	defer s.releasePages()
	before, err := s.lookup(apex)
	if err != nil {
		return err
	}
	if !before.has(Current) || before.tail.Serial != c.From {
		// Staging would be wasted: the change is out of sequence, or the zone has no snapshot and batch.append may cut it.
		return s.appendTogether(apex, c)
	}
	// commit runs do, unless another change has meanwhile taken this change's place in the journal.
	commit := func(size int, do func(*batch) error) error {
		return s.commit(size, func(b *batch) error {
			h, err := b.head(apex)
			if err != nil {
				return err
			} else if h.journal != before.journal || h.next != before.next {
				return faultf(ErrOutOfSequence, "zone %s changed while a change to it was being stored", apex.String())
			}
			return do(b)
		})
	}
	p, err := pack(apex, c, func(p *packed, size int) error {
		return commit(size, func(b *batch) error {
			b.putBlobs(before.journal, before.next, p, 1+p.staged)
			return nil
		})
	})
	if err == nil {
		err = commit(stageSize, func(b *batch) error { return b.append(apex, []*packed{p}) })
	}
	if err != nil {
		// If this fails too, the zone's next change drops the blobs.
		_ = commit(perChange, func(b *batch) error {
			b.dropBlobs(before.journal, before.next, 1)
			return nil
		})
	}
	return err
}

// dropBlobs deletes the blobs of change n from a given one on.
func (b *batch) dropBlobs(journal, n uint64, from uint32) {
	in := b.tx.Bucket([]byte(bucketChanges))
	for i := from; in != nil && b.err == nil && in.Get(changeKey(journal, n, i)) != nil; i++ {
		b.delete(bucketChanges, changeKey(journal, n, i))
	}
}
