package zonestore

import (
	"errors"
	"log/slog"
	"os"
	"testing"
)

func TestTemporaryStoreKeepsOnlyTheNewestVersion(t *testing.T) {
	t.Chdir(t.TempDir())
	s, err := OpenTemporary(slog.New(slog.DiscardHandler))
	must(t, err)
	if s.Durable() {
		t.Error("Durable() = true, want false")
	}
	apex := name("example.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	if err := s.Append(apex, step(apex, 1, 1)); !errors.Is(err, ErrJournalFull) {
		t.Errorf("Append = %v, want ErrJournalFull", err)
	}
	must(t, s.PutContent(apex, Current, Version{Serial: 2, At: day}, Hash{}, small(apex, 2)))
	if info, err := s.Zone(apex); err != nil || info.Newest.Serial != 2 || info.Changes != 0 {
		t.Errorf("Zone = %+v, %v; want serial 2 without changes", info, err)
	}
	must(t, s.NoteUnstored(apex, 3))
	must(t, s.Forget(apex))
	must(t, s.Close())
	if files, err := os.ReadDir("."); err != nil || len(files) > 0 {
		t.Errorf("the working directory has %v (%v), want no files", files, err)
	}
}
