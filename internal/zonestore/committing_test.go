package zonestore

import (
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
	commits := func() int {
		id, _ := viewValue(s, func(tx *bolt.Tx) (int, error) { return tx.ID(), nil }) // Verify reports an error
		return id
	}
	before := commits()
	if err := s.Probe(); err != nil || commits() != before+1 {
		t.Errorf("a probe made %d commits with the error %v, want one", commits()-before, err)
	}
	if err := s.Verify(); err != nil {
		t.Errorf("Verify() = %v after a probe, want nil", err)
	}
	if err := os.Remove(path); err != nil || s.Probe() == nil {
		t.Errorf("a probe succeeded after the file was removed (error: %v), want a failure", err)
	}
}
