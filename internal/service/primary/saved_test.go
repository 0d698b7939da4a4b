package primary

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/divergence"
)

func TestSavedCopiesAreBounded(t *testing.T) {
	pr, apex := (&surroundings{}).startPrimary(t)
	sc := savedCopies{log: slog.New(slog.DiscardHandler), dir: t.TempDir(), write: func(io.Writer, *zone.Zone) error { return nil }}
	var paths []string
	for serial := range uint32(9) {
		sc.save(pr.Publisher.Serving(apex), divergence.Copy{Sighting: divergence.Sighting{Serial: serial}}, divergence.Summary{})
		paths = append(paths, filepath.Join(sc.dir, nameCopy(apex, serial, divergence.Summary{})))
		if err := os.Chtimes(paths[serial], time.Time{}, time.Unix(1+int64(serial), 0)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := listCopies(sc.dir)["a.test."], slices.Delete(paths, 1, 6); !slices.Equal(got, want) {
		t.Errorf("got the files %q, want the first and the newest: %q", got, want)
	}
}

func TestRenamedCopiesAreNotTrimmed(t *testing.T) {
	dir := t.TempDir()
	const want = maxSaved + 2
	for serial := range want {
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("A.test.serial-%d.0.zone", serial)), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	trimCopies(dir, zonefile.Apex("a.test."))
	if got, err := os.ReadDir(dir); len(got) != want {
		t.Errorf("%d files that an operator has renamed are left (%v), want all %d", len(got), err, want)
	}
}
