package primary

import (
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
	if got, want := listCopies(sc.dir)[zonefile.Apex("a.test.")], slices.Delete(paths, 1, 6); !slices.Equal(got, want) {
		t.Errorf("got the files %q, want the first and the newest: %q", got, want)
	}
}
