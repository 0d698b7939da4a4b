package zonestore

import (
	"errors"
	"log/slog"
	"os"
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

func TestProbe(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	s, err := Open(path, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	before := s.db.Stats().TxStats.Write
	if err := errors.Join(s.Probe(), s.Verify()); err != nil || s.db.Stats().TxStats.Write == before {
		t.Errorf("a probe gave the error %v, or wrote nothing; want a write that leaves the store valid", err)
	}
	if err := os.Remove(path); err != nil || s.Probe() == nil {
		t.Errorf("a probe succeeded after the file was removed (error: %v), want a failure", err)
	}
}
