package zonestore

import (
	"io"

	bolt "go.etcd.io/bbolt"
)

// Copy verifies the state after the last transaction, and writes it as a store file to the writer that
// open returns. Other writes go on, unless they have to enlarge the memory map.
func (s *Store) Copy(open func(size int64) io.Writer) error {
	return s.view(func(tx *bolt.Tx) error {
		err := check(tx, nil)
		if err == nil {
			_, err = tx.WriteTo(open(tx.Size()))
		}
		return err
	})
}
