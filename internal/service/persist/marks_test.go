package persist

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"geodns/internal/base/storelayout"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
)

func TestMarksLeaveRoomForDrains(t *testing.T) {
	const role = 1
	room := zonestore.MaxEntries - maxStoredFailovers - maxStoredDefaults - role
	for _, quota := range markQuotas() {
		room -= quota.max
	}
	if room < steer.MaxDrains {
		t.Errorf("marks and failovers leave room for %d drains, want at least %d", room, steer.MaxDrains)
	}
}

// restarted returns a Store that knows only what is in the database.
func restarted(st *Store) *Store { return &Store{Parts: st.Parts, DB: st.DB} }

func zoneName(i int) wire.Domain { return zonefile.Apex(fmt.Sprintf("z%d.example.", i)) }

// Regression: the marks of 10,020 diverged zones filled the store, and a restart lost the next drain.
func TestManyMarks(t *testing.T) {
	var log strings.Builder
	s := stateWithUpdates(t, slog.New(slog.NewTextHandler(&log, nil)))
	const zones = 10_020
	marks := s.Marks(storelayout.Diverged)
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
	if got := restarted(s.Store).Marks(storelayout.Diverged).All(); len(got) != 1 || got[zoneName(0)].Value != "7" {
		t.Errorf("after the other zones were repaired, %d marks are stored, want only that of %s", len(got), zoneName(0).String())
	}
}

// lastZone sorts after every zoneName.
const lastZone = "zz.example."

// stateWithUpdates returns a store in which only lastZone accepts updates. That zone has serial 5.
func stateWithUpdates(t *testing.T, log *slog.Logger) *stateStore {
	s := testState(t, log, monitor.New(monitor.Options{}))
	s.Conditions = conditions.New(snapshot.NewCurrent(), conditions.Options{Health: probed{s.monitor}})
	s.Publisher = publish.New(s.Conditions, publish.Options{Health: s.monitor})
	cfg := config.Default()
	cfg.ZoneList = []config.Zone{{Name: lastZone, Updates: []config.Updates{{Key: "key."}}}}
	var err error
	if s.Settings, err = settings.New(cfg); err != nil {
		t.Fatal(err)
	}
	if err := s.DB.Begin(zonefile.Apex(lastZone), zonestore.Version{Serial: 5}, zonestore.Hash{}); err != nil {
		t.Fatal(err)
	}
	return s
}

// Regression: the first start deleted all but 1,800 marks, by name.
func TestStoreFilledByOlderRelease(t *testing.T) {
	var log strings.Builder
	s := stateWithUpdates(t, slog.New(slog.NewTextHandler(&log, nil)))
	full := []zonestore.Entry{{Key: makeMarkKey(storelayout.Diverged, zonefile.Apex(lastZone)), Value: "7"}}
	for i := 1; i < zonestore.MaxEntries; i++ {
		full = append(full, zonestore.Entry{Key: makeMarkKey(storelayout.Diverged, zoneName(i)), Value: "7"})
	}
	if err := s.DB.ReplaceEntries(full, nil); err != nil {
		t.Fatal(err)
	}
	wantStored := func(after string, err error, want int) {
		t.Helper()
		got := restarted(s.Store).Marks(storelayout.Diverged).All()
		if _, guarded := got[zonefile.Apex(lastZone)]; err != nil || len(got) != want || !guarded {
			t.Fatalf("after %s (error: %v), %d marks are stored, want %d; that of %s is among them: %t", after, err, len(got), want, lastZone, guarded)
		}
	}
	wantStored("the start", s.SaveMarks(), len(full))
	s.Marks(storelayout.Diverged).Clear(zoneName(1))
	wantStored("a repair", s.SaveMarks(), len(full)-1)
	drains := []health.Drain{{Name: "ams"}, {Name: "lon"}, {Name: "nyc"}}
	wantStored("three drains", s.Save(conditions.SavedState{Drains: drains}), len(full)-3)
	s.Marks(storelayout.Strips).Set(AllZones, Mark{Value: "1"})
	wantStored("a mark of another kind", s.SaveMarks(), len(full)-4)
	s.Marks(storelayout.Diverged).Set(zonefile.Apex("new.example."), Mark{Value: "7"})
	wantStored("a new divergence", s.SaveMarks(), len(full)-4)
	if n := strings.Count(log.String(), "serial-store-failed"); n != 1 || len(s.Marks(storelayout.Diverged).All()) != len(full) {
		t.Errorf("got %d warnings and %d marks in memory, want 1 and %d", n, len(s.Marks(storelayout.Diverged).All()), len(full))
	}
}

func TestTooManyDrains(t *testing.T) {
	s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
	var drains []health.Drain
	for i := range zonestore.MaxEntries + 1 {
		drains = append(drains, health.Drain{Name: fmt.Sprint("node", i)})
	}
	if err := s.Save(conditions.SavedState{Drains: drains}); err == nil || !s.tooManyEntries.Load() {
		t.Errorf("Save with too many drains = %v, want an error that does not blame the disk", err)
	}
	if err := s.Save(conditions.SavedState{Drains: drains[:1]}); err != nil || s.tooManyEntries.Load() {
		t.Errorf("Save with one drain = %v, want no error", err)
	}
}

// findMark returns the table's mark of a kind, or the zero value.
func findMark(kind string) storelayout.Mark {
	for _, item := range storelayout.ListItems() {
		if item.Mark.Kind == kind {
			return item.Mark
		}
	}
	return storelayout.Mark{}
}

func TestEachMarkIsListed(t *testing.T) {
	for mark := range markQuotas() {
		if got := findMark(mark.Kind); got != mark {
			t.Errorf("storelayout lists %+v, want %+v", got, mark)
		}
	}
}

// The keys are those of release 1.6.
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
		{Zone: zone, Subject: "peers", Name: "versions", Kind: "replaced"},
		{Zone: zone, Subject: "file", Name: "drains", Kind: "fates"},
		{Subject: "peers", Name: "updates", Kind: "unrecovered"},
		{Subject: "peers", Name: "query-allow", Kind: "confined"},
		{Zone: zone, Subject: "copy", Name: zone, Kind: "dropped"},
	} {
		s := testState(t, slog.New(slog.DiscardHandler), monitor.New(monitor.Options{}))
		s.Marks(findMark(key.Kind)).Set(zonefile.Apex(key.Zone), Mark{"7", until})
		err := s.SaveMarks()
		if got := s.Entries(key.Kind); err != nil || len(got) != 1 || got[0].Key != key || got[0].Value != "7" {
			t.Errorf("the mark is stored as %+v (%v), want the key %+v", got, err, key)
		}
		if got, _ := restarted(s.Store).Marks(findMark(key.Kind)).Get(zonefile.Apex(key.Zone)); got.Value != "7" || !got.Until.Equal(until) {
			t.Errorf("the mark %s is read as %+v, want 7 until %v", key.Kind, got, until)
		}
	}
}
