package zonestore

import (
	"encoding/binary"
	"os"

	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
)

// finishOpen prepares a newly opened store for use. If the disk is full, any necessary writes are
// postponed.
func (s *Store) finishOpen() {
	s.inUse = true
	s.opened, _ = s.file.Stat()                                            // used to detect deletion of the file
	s.serials.unstored, _ = readMarked(s.path+serialsSuffix, unstoredMark) // load has already checked that the file is readable
	older := false
	var orphans []uint64
	err := s.view(func(tx *bolt.Tx) error {
		_, minor, err := layoutOf(tx)
		older = err == nil && minor < layoutMinor
		var last uint64
		orphans, last = findOrphans(tx)
		s.gens.mu.Lock()
		defer s.gens.mu.Unlock()
		s.gens.last = max(s.gens.last, last)
		return nil
	})
	markRunning(s.file, true)
	if err == nil && older {
		err = s.update(upgrade)
	}
	if err != nil {
		s.log.Warn("cannot upgrade the store format; continuing with the old format", "event", "store-upgrade-failed", "error", err)
	}
	s.appendSerials(nil)
	s.retire(orphans)
	s.releasePages()
}

// findOrphans returns the generations that no zone references, left over from a crash or from
// replaced data. last is the highest generation in the file.
func findOrphans(tx *bolt.Tx) (orphans []uint64, last uint64) {
	used := map[uint64]bool{}
	_ = eachHead(tx, func(_ wire.Domain, h *head, err error) error {
		if err == nil {
			for _, gen := range h.generations() {
				used[gen] = true
				last = max(last, gen)
			}
		}
		return nil
	})
	for _, name := range []string{bucketContents, bucketChanges} {
		b := tx.Bucket([]byte(name))
		if b == nil {
			continue
		}
		c := b.Cursor()
		for k, _ := c.First(); len(k) >= 8; {
			gen := binary.BigEndian.Uint64(k)
			last = max(last, gen)
			if !used[gen] {
				orphans = append(orphans, gen)
			}
			if gen+1 == 0 {
				break // the next seek would wrap around
			}
			k, _ = c.Seek(binary.BigEndian.AppendUint64(nil, gen+1)) // skips the generation's other blobs
		}
	}
	return orphans, last
}

// releasePages removes the memory-mapped pages from this process's resident set. They stay in the
// page cache.
func (s *Store) releasePages() {
	_ = s.look(func(tx *bolt.Tx) error {
		// The mapping can't change during a transaction.
		page := int64(os.Getpagesize())
		size := uintptr(tx.Size() / page * page)
		dropPages(tx.DB().Info().Data, size)
		return nil
	})
}
