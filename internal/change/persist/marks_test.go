package persist

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/zonestore"
)

func TestMarksLeaveRoomForDrains(t *testing.T) {
	const role = 1
	room := zonestore.MaxEntries - maxStoredFailovers - maxStoredDefaults - role
	for _, layout := range markLayouts() {
		room -= layout.max
	}
	if room < steer.MaxDrains {
		t.Errorf("marks and failovers leave room for %d drains, want at least %d", room, steer.MaxDrains)
	}
}

// restarted returns a Store that knows only what is in the database.
func restarted(st *Store) *Store { return &Store{Parts: st.Parts, DB: st.DB} }

func zoneName(i int) string { return fmt.Sprintf("z%d.example.", i) }

// Regression: the marks of 10,020 diverged zones filled the store, and a restart lost the next drain.
func TestManyMarks(t *testing.T) {
	var log strings.Builder
	s := testState(t, slog.New(slog.NewTextHandler(&log, nil)), monitor.New(monitor.Options{}))
	const zones = 10_020
	marks := s.Marks(Diverged)
	for i := range zones {
		marks.Set(zoneName(i), Mark{Value: "7"})
	}
	if err := s.SaveMarks(); err != nil || len(marks.All()) != zones || strings.Count(log.String(), "serial-store-failed") != 1 {
		t.Fatalf("SaveMarks = %v with %d marks in memory and the log %q, want all marks and one warning", err, len(marks.All()), &log)
	}
	if err := s.Save(conditions.SavedState{Drains: []health.Drain{{Name: "lon"}}}); err != nil {
		t.Errorf("the drain is not stored: %v", err)
	}
	for i := 1; i < zones; i++ {
		marks.Clear(zoneName(i))
	}
	if err := s.SaveMarks(); err != nil {
		t.Fatal(err)
	}
	if got := restarted(s.Store).Marks(Diverged).All(); len(got) != 1 || got[zoneName(0)].Value != "7" {
		t.Errorf("after the other zones were repaired, %d marks are stored, want only that of %s", len(got), zoneName(0))
	}
}

func TestStoreFilledByOlderRelease(t *testing.T) {
	s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
	var full []zonestore.Entry
	for i := range zonestore.MaxEntries {
		full = append(full, zonestore.Entry{Key: markLayouts()[Diverged].key(Diverged, zoneName(i)), Value: "7"})
	}
	if err := s.Replace(full); err != nil {
		t.Fatal(err)
	}
	drained := conditions.SavedState{Drains: []health.Drain{{Name: "lon"}}}
	if err := s.Save(drained); err == nil || !s.tooManyEntries.Load() {
		t.Errorf("Save with a full list = %v, want an error that does not blame the disk", err)
	}
	if err := s.SaveMarks(); err != nil || len(s.Marks(Diverged).All()) != len(full) {
		t.Errorf("SaveMarks = %v with %d marks in memory, want all %d", err, len(s.Marks(Diverged).All()), len(full))
	}
	if err := s.Save(drained); err != nil || s.tooManyEntries.Load() {
		t.Errorf("Save after the marks have made room = %v, want no error", err)
	}
}

// The keys are those of release 1.1.
func TestKeysOfMarks(t *testing.T) {
	const zone = "a.example."
	until := time.UnixMicro(1_800_000_000_000_000).UTC()
	for _, key := range []zonestore.Key{
		{Zone: zone, Subject: "peers", Name: "serial", Kind: "diverged"},
		{Zone: zone, Subject: "peers", Name: "drains", Kind: "recovered"},
		{Zone: zone, Subject: "file", Name: zone, Kind: "unlisted"},
		{Zone: zone, Subject: "file", Name: "steering", Kind: "ineffective"},
		{Zone: zone, Subject: "catalog", Name: zone, Kind: "forced"},
		{Subject: "directory", Name: "zones", Kind: "missing"},
		{Subject: "peers", Name: "transfer.allow", Kind: "strip"},
	} {
		s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
		s.Marks(MarkKind(key.Kind)).Set(key.Zone, Mark{"7", until})
		err := s.SaveMarks()
		if got := s.Entries(key.Kind); err != nil || len(got) != 1 || got[0].Key != key || got[0].Value != "7" {
			t.Errorf("the mark is stored as %+v (%v), want the key %+v", got, err, key)
		}
		if got, _ := restarted(s.Store).Marks(MarkKind(key.Kind)).Get(key.Zone); got.Value != "7" || !got.Until.Equal(until) {
			t.Errorf("the mark %s is read as %+v, want 7 until %v", key.Kind, got, until)
		}
	}
}
