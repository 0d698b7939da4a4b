package zonestore

import (
	"log/slog"
	"path/filepath"
	"testing"
)

// Regression: reading a large zone broke a store that was rebuilt in memory. All later reads and
// writes failed, even once there was space.
func TestLargeZoneInMemory(t *testing.T) {
	var log logged
	path, apex := filepath.Join(t.TempDir(), "geodns.db"), name("example.org.")
	s := mustOpen(t, path, &log)
	must(t, s.PutContent(apex, Current, Version{Serial: 7}, Hash{}, largeZone(apex, 7, 120_000)))
	mustClose(t, s)
	s, err := openInMemory(path, slog.New(slog.DiscardHandler), 0, errEmpty)
	must(t, err)
	for range 2 {
		if c, err := s.Content(apex, Current, ignoreRecord); err != nil || c.Octets < largeRead {
			t.Fatalf("read %d octets: %v", c.Octets, err)
		}
	}
	must(t, s.Append(apex, step(apex, 7, 1)))
	s = reopen(t, s, path)
	if z, err := s.Zone(apex); err != nil || z.Newest.Serial != 8 {
		t.Errorf("got serial %d, %v, want 8", z.Newest.Serial, err)
	}
}
