package zonestore

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"
)

// Amendments survive a restart, stay smaller than their snapshot, and are ignored once an older
// release has replaced it.
func TestAmendments(t *testing.T) {
	var log logged
	path, all := filepath.Join(t.TempDir(), "geodns.db"), sampleVerdicts()[:2]
	s := mustOpen(t, path, &log)
	must(t, s.SetVerdicts(all, make([]byte, 1000)))
	all[0].State, all[1].State = 0, 1
	must(t, s.AmendVerdicts(all, make([]byte, 600)))
	mustClose(t, s)
	s = mustOpen(t, path, &log)
	defer s.Close()
	holds(t, s, all[1:], nil)
	if err := s.AmendVerdicts(nil, make([]byte, 600)); !errors.Is(err, ErrSnapshotDue) {
		t.Errorf("amendments outgrew the snapshot: %v", err)
	}
	empty, _ := encodeVerdicts(nil)
	must(t, s.update(func(tx *bolt.Tx) error {
		return errors.Join(put(tx, bucketVerdicts, keyAll, empty), put(tx, bucketVerdicts, keyMemory, append(sealOf(empty), "older"...)))
	}))
	holds(t, s, nil, nil)
	if parts, err := s.Memory(); err != nil || string(bytes.Join(parts, nil)) != "older" {
		t.Errorf("got %q, %v, want only the older release's state", parts, err)
	}
}
