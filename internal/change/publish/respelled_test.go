package publish

import (
	"log/slog"
	"path/filepath"
	"testing"

	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

// Release 1.3.0 has stored other records for the same file. Secondaries need a new serial, but only once.
func TestRespelledFileGetsNewSerial(t *testing.T) {
	for _, strict := range []bool{false, true} {
		path := filepath.Join(t.TempDir(), "db")
		start := func(owner string, respelled bool) (serial uint32) {
			store, err := zonestore.Open(path, slog.New(slog.DiscardHandler))
			if err != nil {
				t.Fatal(err)
			}
			defer store.Close()
			settings := rules(func([]byte) ZoneSettings { return ZoneSettings{Strict: strict} })
			p := New(conditions.New(snapshot.NewCurrent(), conditions.Options{}), Options{Store: store, Rules: settings})
			defer p.Storage.Close()
			file := zoneOf(t, "example.", owner+" TXT a\n")
			p.Publish([]Change{{Apex: file.Domain(), Zone: file, FileHash: 1, Respelled: respelled}})
			return p.Serving(file.Domain()).Serial()
		}
		want := start(`a.\@`, false) + 1
		for _, when := range []string{"the upgrade", "a restart"} {
			if got := start("a.@", true); got != want {
				t.Errorf("with strict serials %t: the serial after %s is %d, want %d", strict, when, got, want)
			}
		}
	}
}
