package zonestore

import (
	"fmt"
	"log/slog"
	"os"

	bolt "go.etcd.io/bbolt"
)

// OpenTemporary returns an empty store in memory, which touches no file. To save memory, it keeps only the newest
// version of each zone: Append always returns ErrJournalFull.
func OpenTemporary(log *slog.Logger) (*Store, error) {
	s := newStore("the temporary store", log)
	s.temporary = true
	err := s.open(s.path, func() (_ *os.File, err error) {
		s.file, err = memoryFile(s.path)
		return s.file, err
	})
	if err == nil {
		err = s.update(func(tx *bolt.Tx) error { return initialise(tx, nil) })
	}
	if err != nil {
		s.abandon()
		return nil, fmt.Errorf("cannot create a temporary store in memory: %w; set \"store\" to a writable path", err)
	}
	return s, nil
}

// Durable reports whether the contents survive a restart. It is false after OpenTemporary.
func (s *Store) Durable() bool { return !s.temporary }
