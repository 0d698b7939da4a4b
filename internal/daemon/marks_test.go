package daemon

import (
	"log/slog"
	"testing"

	"geodns/internal/base/storelayout"
	"geodns/internal/config"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
)

// Regression: the marks of repaired zones stayed in the store permanently.
func TestPassedMarksAreCleared(t *testing.T) {
	l := openLibrary(t)
	l.file(fileText("10", "ns"))
	l.file(fileText("20", "ns www"))
	l.want(20, "ns www")
	l.Storage.Flush()
	zone := l.served().Domain()
	current, err := settings.New(config.Default())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		kind   storelayout.Mark
		serial string
		stays  bool
	}{
		{storelayout.Diverged, "15", true}, // the file of a rebuilt primary may have passed the copy
		{storelayout.Diverged, "20", true},
		{storelayout.Diverged, "25", true},
		{storelayout.Recovered, "10", false},
		{storelayout.Recovered, "25", true},
	} {
		parts := &service.Parts{Log: slog.New(slog.DiscardHandler), Settings: current}
		store := &persist.Store{Parts: parts, DB: l.store}
		store.Marks(c.kind).Set(zone, persist.Mark{Value: c.serial})
		primary.New(parts, store, nil)
		if _, stays := store.Marks(c.kind).Get(zone); stays != c.stays {
			t.Errorf("at serial 20, the mark %s with serial %s stays: %t, want %t", c.kind, c.serial, stays, c.stays)
		}
	}
}
