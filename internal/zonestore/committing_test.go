package zonestore

import (
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	bolt "go.etcd.io/bbolt"
)

func TestCommitting(t *testing.T) {
	s, err := Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	var during time.Duration
	err = s.write(func(tx *bolt.Tx) error {
		tx.OnCommit(func() { during = s.Committing() })
		return nil
	})
	if after := s.Committing(); err != nil || during <= 0 || after != 0 {
		t.Errorf("got %v during a commit and %v after it, with the error %v; want a duration, and then 0", during, after, err)
	}
}
