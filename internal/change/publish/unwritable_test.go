package publish

import (
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"

	"geodns/internal/steer/conditions"
	"geodns/internal/steer/world"
	"geodns/internal/zonestore"
)

// Regression: a former primary reported its refused update for an hour, although it stored copies again.
func TestStoredCopyEndsAWriteFailure(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	p := New(conditions.New(world.NewCurrent(), conditions.Options{}), Options{Store: store})
	defer p.Storage.Close()
	z := zoneOf(t, "a.example.", "www A 192.0.2.1\n")
	p.Storage.noteWrite(z.Apex(), syscall.ENOSPC)
	p.Install(z, nil, zonestore.FromTransfer, "", nil)
	if got := p.Storage.LastWriteFailure(); got != nil {
		t.Errorf("LastWriteFailure() = %+v after a copy was stored, want nil", got)
	}
}
