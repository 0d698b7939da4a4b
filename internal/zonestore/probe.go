package zonestore

import (
	"os"

	bolt "go.etcd.io/bbolt"
)

// leastRoom is the free space below which a disk counts as full. Writes may still succeed in the file's free pages.
const leastRoom = 1 << 20

// Probe returns an error unless a write reaches the disk now. The contents stay as they are.
func (s *Store) Probe() error {
	// bbolt writes and syncs its meta page even if the transaction changes nothing.
	return s.update(func(tx *bolt.Tx) error {
		_, err := get(tx, bucketMeta, keyLayout)
		return err
	})
}

// NearlyFull reports whether the file has hardly any room to grow.
func (s *Store) NearlyFull() bool {
	s.moving.Lock()
	defer s.moving.Unlock()
	return lacksSpace(s.file, leastRoom)
}

// DirNearlyFull is like Store.NearlyFull for the disk of a directory.
func DirNearlyFull(path string) bool {
	dir, err := os.Open(path)
	if err != nil {
		return false
	}
	defer dir.Close()
	return lacksSpace(dir, leastRoom)
}
