package daemon

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/dns/zonemd"
	"geodns/internal/health"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer/send"
	"geodns/internal/zonestore"
)

// library is a restartable publisher with a store.
type library struct {
	*publish.Publisher
	t       *testing.T
	path    string
	store   *zonestore.Store
	holder  *snapshot.Current
	keeper  *conditions.SnapshotKeeper
	strict  bool
	updates bool
	sealed  bool
	seen    uint32 // a secondary's serial
	drains  health.Drains
	refused []error
	full    bool // store errors are expected
}

func openLibrary(t *testing.T) *library {
	l := &library{t: t, path: filepath.Join(t.TempDir(), "geodns.db")}
	l.start()
	t.Cleanup(func() { _ = l.store.Close() })
	return l
}

func (l *library) start() {
	l.t.Helper()
	var err error
	if l.store, err = zonestore.Open(l.path, slog.New(slog.DiscardHandler)); err != nil {
		l.t.Fatal(err)
	}
	l.holder = snapshot.NewCurrent()
	l.keeper = conditions.New(l.holder, conditions.Options{})
	l.keeper.RecoverDrains(nil, l.drains)
	l.Publisher = publish.New(l.keeper, publish.Options{
		Store: l.store, Rules: l, Secondaries: l,
		Failed: func(_ wire.Domain, what publish.Trouble, err error) {
			if what == publish.Refused {
				l.refused = append(l.refused, err)
			} else if !l.full {
				l.t.Error(err)
			}
		},
	})
}

func (l *library) ZoneSettings(wire.Domain) publish.ZoneSettings {
	return publish.ZoneSettings{Updates: l.updates, Strict: l.strict, Sealed: l.sealed, Transferable: true}
}

func (l *library) Ceiling(z *zone.Zone) publish.Ceiling {
	return publish.Ceiling{Reached: l.seen != 0 && l.seen == z.Serial()+1}
}

func (l *library) NewerSerial(wire.Domain) (uint32, bool) { return l.seen, l.seen != 0 }
func (*library) Lends(_, _ wire.Domain) bool              { return true }
func (*library) HasPrimary(wire.Domain, string) bool      { return false }
func (*library) DivergenceError(wire.Domain) error        { return nil }
func (*library) Overtook(wire.Domain, uint32, uint32)     {}
func (*library) Numbered(*zone.Zone)                      {}

// setDrains replaces the drains. They outlast a restart.
func (l *library) setDrains(list health.Drains) {
	l.keeper.RecoverDrains(l.drains, list)
	l.drains = list
}

// restart simulates a process restart, after which no zone is served.
func (l *library) restart() {
	l.t.Helper()
	l.Storage.Close()
	if err := l.store.Close(); err != nil {
		l.t.Fatal(err)
	}
	l.start()
}

// file publishes text as the zone's file, using a hash of the text as its source.
func (l *library) file(text string) {
	l.t.Helper()
	z := zoneFrom(l.t, text)
	source := uint64(0)
	for _, c := range []byte(text) {
		source = source*31 + uint64(c) + 1
	}
	program, problems := l.Programs.Compile(z, nil)
	if program == nil && len(problems) > 0 {
		l.t.Fatalf("cannot compile the steering: %v", problems)
	}
	l.Publish([]publish.Change{{Apex: z.Domain(), Zone: z, Steering: program, FileHash: source, By: "a.example.zone"}})
	l.Storage.Flush()
}

const libraryApex = "\x01a\x07example\x00"

func (l *library) served() *zone.Zone { return l.Serving(wire.Domain(libraryApex)) }

// want checks the zone's serial and which names exist in it.
func (l *library) want(serial uint32, names string) {
	l.t.Helper()
	z := l.served()
	if z == nil {
		l.t.Fatal("the zone is not served")
	}
	if z.Serial() != serial {
		l.t.Errorf("serial %d, want %d", z.Serial(), serial)
	}
	var got []string
	z.Each(func(owner []byte, s *zone.RRset) bool {
		if n := wire.NameString(owner); s.Type != wire.TypeSOA && s.Type != wire.TypeNS && s.Type != zonemd.Type {
			got = append(got, strings.TrimSuffix(n, ".a.example."))
		}
		return true
	})
	slices.Sort(got)
	if text := strings.Join(got, " "); text != names {
		l.t.Errorf("names %q, want %q", text, names)
	}
}

// chain checks that replaying the journal on top of from yields the served version.
func (l *library) chain(from *zone.Zone) error {
	l.t.Helper()
	l.Storage.Flush()
	z := from
	err := l.journal().Changes(wire.Domain(libraryApex), from.Serial(), func(c *send.Change) error {
		next, err := z.Apply(&zone.Changeset{Del: c.Del, Add: c.Add})
		z = next
		return err
	})
	if err == nil && !zone.Diff(z, l.served()).Empty() {
		err = errors.New("the changes lead elsewhere")
	}
	return err
}

// update adds a name, as a dynamic update would.
func (l *library) update(name string) {
	l.t.Helper()
	err := l.Edit(wire.Domain(libraryApex), publish.KindUpdate, func(cur *zone.Zone) []publish.Version {
		owner, _ := zonefile.ParseNameLower(name, []byte(libraryApex))
		next, c, err := publish.Advance(cur, &zone.Changeset{Add: []wire.RR{{Owner: owner, Type: wire.TypeA, TTL: 60, Data: []byte{192, 0, 2, 9}}}})
		if err != nil {
			l.t.Fatal(err)
		}
		return []publish.Version{{Zone: next, Changes: c, By: "key"}}
	})
	if err != nil {
		l.t.Fatal(err)
	}
}

// No update in a batch reuses a serial that a secondary may have, and IXFR works across the gap.
func TestBatchBeyondSecondary(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("1", "www"))
	first := l.served()
	l.seen = 3
	err := l.Edit(wire.Domain(libraryApex), publish.KindUpdate, func(cur *zone.Zone) (list []publish.Version) {
		for range 3 {
			next, c, err := publish.Advance(cur, &zone.Changeset{})
			if err != nil {
				t.Fatal(err)
			}
			cur, list = next, append(list, publish.Version{Zone: next, Changes: c})
		}
		return list
	})
	if err := errors.Join(err, l.chain(first)); err != nil {
		t.Error(err)
	}
	l.want(6, "www")
}

func zoneFrom(t *testing.T, text string) *zone.Zone {
	t.Helper()
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "test", Origin: []byte(libraryApex)}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			t.Fatalf("cannot add a record: %v", p)
		}
		return nil
	}, func(f zonefile.Finding) { t.Fatalf("cannot parse the zone: %s", f.String()) })
	if err != nil {
		t.Fatal(err)
	}
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v", problems)
	}
	return z
}

func fileText(serial, names string) string {
	text := "$TTL 60\n@ SOA ns h " + serial + " 3600 600 604800 60\n@ NS ns\n"
	for _, n := range strings.Fields(names) {
		text += n + " A 192.0.2.1\n"
	}
	return text
}

// Raising the serial in the file is optional: every version gets a newer one, even across restarts.
func TestSerialAuto(t *testing.T) {
	l := openLibrary(t)
	l.file(fileText("10", "ns"))
	l.want(10, "ns")
	first := l.served()
	l.file(fileText("10", "ns www"))
	l.want(11, "ns www")
	l.file(fileText("10", "ns www") + "; a comment\n")
	l.want(11, "ns www")
	l.file(fileText("20", "ns www"))
	l.want(20, "ns www")
	l.file(fileText("5", "ns"))
	l.want(21, "ns")
	if err := l.chain(first); err != nil {
		t.Errorf("from the first version on: %v", err)
	}

	l.restart()
	l.file(fileText("5", "ns"))
	l.want(21, "ns")
	if err := l.chain(l.served()); err != nil {
		t.Errorf("the journal is broken after a restart: %v", err)
	}
	before := l.served()
	l.file(fileText("5", "ns mail"))
	l.want(22, "mail ns")
	if err := l.chain(before); err != nil {
		t.Errorf("from before the last change: %v", err)
	}

	// An edit made while the server was stopped creates a normal version.
	l.restart()
	l.file(fileText("5", "ns www"))
	l.want(23, "ns www")
	if err := l.chain(before); err != nil {
		t.Errorf("the journal does not lead from the earlier version to the served one: %v", err)
	}
}

// Adding a comment creates no version, even after a restart, and preserves the history.
func TestCommentMakesNoVersion(t *testing.T) {
	l := openLibrary(t)
	l.file(fileText("10", "ns"))
	first := l.served()
	l.file(fileText("10", "ns www"))
	l.file(fileText("10", "ns www") + "; a comment\n")
	l.restart()
	l.file(fileText("10", "ns www") + "; a comment\n")
	l.want(11, "ns www")
	if err := l.chain(first); err != nil {
		t.Errorf("from the first version on: %v", err)
	}
}

// Restarting with an active command creates no version, and the file is still served in either
// serial mode.
func TestCommandThroughRestart(t *testing.T) {
	for _, strict := range []bool{false, true} {
		l := openLibrary(t)
		l.strict = strict
		text := fileText("10", "ns") + "lon._site TXT \"v=site1; net=192.0.2.0/24\"\n"
		l.file(text)
		first := l.served()
		l.setDrains(health.Drains{{Name: "lon", From: time.Date(2026, 11, 20, 14, 0, 0, 0, time.UTC)}})
		l.State.All()
		l.want(11, "lon._site lon._state ns")
		l.restart()
		l.file(text)
		if l.want(11, "lon._site lon._state ns"); len(l.refused) > 0 {
			t.Errorf("with strict=%v, refusals = %v, want none", strict, l.refused)
		}
		if err := l.chain(first); err != nil {
			t.Errorf("with strict=%v, the journal is broken: %v", strict, err)
		}
	}
}

// "serial: strict" rejects changed contents under an existing serial.
func TestSerialStrict(t *testing.T) {
	l := openLibrary(t)
	l.strict = true
	l.file(fileText("10", "ns"))
	l.file(fileText("10", "ns www"))
	var serial *publish.SerialError
	if l.want(10, "ns"); len(l.refused) != 1 || !errors.As(l.refused[0], &serial) || serial.Served != 10 {
		t.Errorf("refusals = %v, want one that names the served serial 10", l.refused)
	}
	l.file(fileText("10", "ns") + "; a comment\n")
	l.file(fileText("11", "ns www"))
	if l.want(11, "ns www"); len(l.refused) != 1 {
		t.Errorf("refusals after raising the serial = %v, want only the earlier one", l.refused)
	}
}

// Dynamic updates survive file changes and restarts. File edits are merged into the zone.
func TestUpdatesAndFile(t *testing.T) {
	l := openLibrary(t)
	l.updates = true
	l.file(fileText("10", "ns www"))
	first := l.served()
	l.update("node1")
	l.update("node2")
	l.want(12, "node1 node2 ns www")
	l.file(fileText("10", "ns www mail"))
	l.want(13, "mail node1 node2 ns www")
	l.file(fileText("10", "ns mail"))
	l.want(14, "mail node1 node2 ns")
	if err := l.chain(first); err != nil {
		t.Error(err)
	}

	l.restart()
	z, err := l.store.LoadZone(wire.Domain(libraryApex))
	if err != nil {
		t.Fatal(err)
	}
	l.Restore(z, nil)
	l.file(fileText("10", "ns mail"))
	l.want(14, "mail node1 node2 ns")
	l.file(fileText("10", "ns"))
	l.want(15, "node1 node2 ns")
	// A change made by both an update and the file is applied once.
	l.update("both")
	l.file(fileText("10", "ns") + "both A 192.0.2.9\n")
	l.want(16, "both node1 node2 ns")
	l.file(fileText("10", "ns"))
	l.want(17, "node1 node2 ns")
	if err := l.chain(first); err != nil {
		t.Error(err)
	}
}

// Commands are replicated as _state records, and each change gets a new serial.
func TestStateRecords(t *testing.T) {
	l := openLibrary(t)
	site := "lon._site TXT \"v=site1; net=192.0.2.0/24\"\n"
	l.file(fileText("10", "ns") + site)
	l.want(10, "lon._site ns")
	first := l.served()
	begin := time.Now().UTC().Truncate(time.Second)
	l.setDrains(health.Drains{{Name: "lon", From: begin, Until: begin.Add(time.Hour), Reason: "new switch; rack 3"}, {Name: "nyc", From: begin}, {Zone: "other.", Name: "lon", From: begin}})
	l.State.All()
	l.want(11, "lon._site lon._state ns")
	l.State.All()
	l.want(11, "lon._site lon._state ns")
	served := l.holder.Load().Zones.Get([]byte(libraryApex))
	got := publish.DrainsOf(served.Steering.Program, "a.example.")
	if want := (health.Drain{Zone: "a.example.", Name: "lon", From: begin, Until: begin.Add(time.Hour), Reason: "new switch; rack 3"}); len(got) != 1 || got[0] != want {
		t.Errorf("a secondary reads %+v, want %+v", got, want)
	}
	// Loading the file, which has no _state records, does not remove the drain.
	l.file(fileText("10", "ns www") + site)
	l.want(12, "lon._site lon._state ns www")
	l.restart()
	l.file(fileText("10", "ns www") + site)
	l.want(12, "lon._site lon._state ns www")
	l.setDrains(nil)
	l.State.All()
	l.want(13, "lon._site ns www")
	if err := l.chain(first); err != nil {
		t.Error(err)
	}
}

// "zonemd: make" generates a digest for every version, whatever its origin.
func TestSealed(t *testing.T) {
	for _, updates := range []bool{false, true} {
		l := openLibrary(t)
		l.sealed, l.updates = true, updates
		ok := func() {
			t.Helper()
			if r := zonemd.Verify(l.served()); r.Status != zonemd.OK {
				t.Errorf("with updates=%t, the ZONEMD does not verify: %s: %s", updates, r.Status, r.Text)
			}
		}
		l.file(fileText("10", "ns"))
		l.want(10, "ns")
		ok()
		first := l.served()
		l.file(fileText("10", "ns") + "; a comment\n")
		l.want(10, "ns")
		l.file(fileText("10", "ns www"))
		l.want(11, "ns www")
		ok()
		l.file(fileText("20", "ns www mail"))
		l.want(20, "mail ns www")
		ok()
		l.update("node")
		l.want(21, "mail node ns www")
		ok()
		if err := l.chain(first); err != nil {
			t.Errorf("with updates=%t, the journal is broken: %v", updates, err)
		}
	}
}

// journal returns the source of incremental transfers.
func (l *library) journal() *primary.Primary {
	current, _ := settings.New(config.Default()) // the defaults are valid
	parts := &service.Parts{Settings: current}
	return primary.New(parts, &persist.Store{Parts: parts, DB: l.store}, nil)
}
