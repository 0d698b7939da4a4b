package publish

import (
	"log/slog"
	"path/filepath"
	"syscall"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Regression: a former primary reported its refused update for an hour, although it stored copies again.
func TestStoredCopyEndsAWriteFailure(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	p := New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), Options{Store: store})
	defer p.Storage.Close()
	z := zoneOf(t, "a.example.", "www A 192.0.2.1\n")
	p.Storage.noteWrite(z.Domain(), syscall.ENOSPC)
	p.Install(z, nil, zonestore.FromTransfer, "", nil)
	if got := p.Storage.LastWriteFailure(); got != nil {
		t.Errorf("LastWriteFailure() = %+v after a copy was stored, want nil", got)
	}
}

// Regression: the steering of the file was served with the stored records, where it matched no name.
func TestSteeringSurvivesAnUnstoredSerial(t *testing.T) {
	store, err := zonestore.Open(filepath.Join(t.TempDir(), "db"), slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = store.Close() }()
	const apex, www = "\x01a\x07example\x00", "\x03www"
	start := func(fileHash uint64) *snapshot.Served {
		live := snapshot.NewCurrent()
		p := New(conditions.New(live, conditions.Options{}), Options{Store: store})
		defer p.Storage.Close()
		z := zoneOf(t, "a.example.", "www A 192.0.2.1\nwww A 192.0.2.2\nwww._steer TXT \"v=steer2; policy=failover; order=192.0.2.1,192.0.2.2; check=none\"\n")
		program, problems := p.Programs.Compile(z, nil)
		if err := Failure(problems); err != nil {
			t.Fatal(err)
		}
		p.Publish([]Change{{Apex: z.Domain(), Zone: z, Steering: program, FileHash: fileHash}})
		p.Storage.Flush()
		return live.Load().Zones.Get(z.Apex())
	}
	start(1)
	if err := store.NoteUnstored(wire.Domain(apex), 5); err != nil {
		t.Fatal(err)
	}
	s := start(2) // only a comment has changed
	if got := s.Zone.Serial(); got != 6 {
		t.Errorf("the serial is %d, want 6", got)
	}
	if !s.Steering.Steers(s.Zone.Hash([]byte(www)), []byte(www)) {
		t.Error("www has no policy, want the one from the file")
	}
}
