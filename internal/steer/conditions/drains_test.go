package conditions

import (
	"bytes"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/health"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness/suite"
)

// store is an in-memory Store.
type store struct {
	known SavedState
	fails error
	saves int
}

func (s *store) Load() (SavedState, error) { return s.known, s.fails }

func (s *store) Amend(SavedState) bool { return false }

func (s *store) Save(known SavedState) error {
	if s.fails == nil {
		s.known = known
		s.saves++
	}
	return s.fails
}

type bench struct {
	*SnapshotKeeper
	log *bytes.Buffer
	cut atomic.Bool // this server is isolated
}

// sites returns the test zones. Draining nyc removes the last live node of a name in a.example.
func sites(t *testing.T) snapshot.Change {
	const lon = "lon._site TXT \"v=site1; net=192.0.2.0/24\"\nwww A 192.0.2.10\nwww A 203.0.113.8\nwww._steer TXT \"v=steer2; check=none\"\n"
	return snapshot.Change{Put: []*snapshot.Served{
		snapshot.Steered(programOf(t, "a.example.", lon+`www A 203.0.113.9
web1._node TXT "v=node2; addr=203.0.113.9; drain=yes"
nyc._site TXT "v=site1; net=198.51.100.0/24"
ny A 198.51.100.1
ny._steer TXT "v=steer2; check=none"
`)),
		snapshot.Steered(programOf(t, "b.example.", strings.ReplaceAll(lon, "192.0.2.10", "192.0.2.20"))),
	}}
}

// start returns a SnapshotKeeper that serves the test zones.
func start(t *testing.T, s Store) *bench {
	t.Helper()
	b := &bench{log: &bytes.Buffer{}}
	b.SnapshotKeeper = New(snapshot.NewCurrent(), Options{Store: s, Health: fakeHealth{isolated: b.cut.Load}, Log: slog.New(slog.NewTextHandler(b.log, nil))})
	if err := b.Start(); err != nil {
		b.log.WriteString(err.Error())
	}
	b.Serve(sites(t))
	return b
}

// vanish removes all zones.
func (b *bench) vanish() {
	b.Serve(snapshot.Change{Remove: []wire.Domain{wire.Domain("\x01a\x07example\x00"), "\x01b\x07example\x00"}})
}

// drained reports whether a site or node is currently drained.
func (b *bench) drained(zone, name string) bool {
	return slices.ContainsFunc(b.Places(), func(p Place) bool { return p.Zone == zone && p.Name == name && p.Commanded })
}

func (b *bench) list() health.Drains {
	local, _ := b.Drains()
	return local
}

func (b *bench) foreign() health.Drains {
	_, foreign := b.Drains()
	return foreign
}

func clock() time.Time { return time.Now().Round(0) }

// A scheduled drain starts and ends on time, and TTLs count down to it.
func TestSpan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s store
		b := start(t, &s)
		begin := clock()
		out, err := b.Drain(DrainOrder{Name: "LON", Zone: "A.example", At: begin.Add(10 * time.Minute), For: time.Hour, Reason: "new switch"})
		if err != nil || out.Refused || out.Unstored != "" || len(out.Places) != 1 {
			t.Fatalf("Drain = %+v, %v; want a stored drain of one site", out, err)
		}
		want := health.Drain{Zone: "a.example.", Name: "lon", From: begin.Add(10 * time.Minute), Until: begin.Add(70 * time.Minute), Reason: "new switch"}
		if out.Drains[0] != want || s.known.Drains[0] != want {
			t.Errorf("drained %+v and stored %+v, want %+v", out.Drains[0], s.known.Drains, want)
		}
		synctest.Sleep(10*time.Minute - time.Second)
		if b.drained("a.example.", "lon") {
			t.Error("lon is drained a second before the drain starts")
		}
		if left := b.Snapshot().Clock - clock().UnixMilli(); left < 1000 || left > 1100 {
			t.Errorf("answers count down from %d ms later", left)
		}
		synctest.Sleep(time.Second)
		if !b.drained("a.example.", "lon") || b.drained("b.example.", "lon") {
			t.Error("at the drain's start, lon is not drained in a.example, or also in b.example")
		}
		synctest.Sleep(time.Hour - time.Second)
		if len(b.list()) != 1 || !b.drained("a.example.", "lon") {
			t.Error("the drain has ended a second early")
		}
		synctest.Sleep(time.Second)
		if b.Save(); len(b.list()) != 0 || b.drained("a.example.", "lon") || len(s.known.Drains) != 0 {
			t.Errorf("after the drain's end, %v are listed and %v stored; want none, and lon in service", b.list(), s.known.Drains)
		}
		before := b.Snapshot()
		synctest.Sleep(10 * time.Hour)
		if b.Snapshot() != before {
			t.Error("the Snapshot was replaced although no drain is scheduled")
		}
		for _, text := range []string{"drain set", "drain started", "drain ended", `reason="new switch"`} {
			if strings.Count(b.log.String(), text) != 1+strings.Count(text, "reason")*2 {
				t.Errorf("the log lacks %q, or has it too often:\n%s", text, b.log)
			}
		}
	})
}

// Regression: a clock that was ahead started next week's drain, which stayed active after the clock
// was corrected.
func TestClockSetBack(t *testing.T) {
	suite.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		b := start(t, nil)
		if _, err := b.Drain(DrainOrder{Name: "lon", At: clock().Add(7 * 24 * time.Hour)}); err != nil {
			t.Fatal(err)
		}
		b.mu.Lock()
		n := b.begin()
		n.clock = n.clock.Add(30 * 24 * time.Hour)
		n.advanceDrains()
		b.enforce(n)
		b.mu.Unlock()
		if !b.drained("a.example.", "lon") {
			t.Error("the drain did not start when the wall clock reached its time")
		}
		b.ApplyVerdicts()
		if b.drained("a.example.", "lon") {
			t.Error("the drain is in force before its start")
		}
		synctest.Sleep(7 * 24 * time.Hour)
		if !b.drained("a.example.", "lon") {
			t.Error("the drain did not start again when its time came")
		}
	})
}

// Draining a name's last live node is refused unless forced.
func TestRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s store
		b := start(t, &s)
		before := b.Snapshot()
		for _, o := range []DrainOrder{{Name: "nyc"}, {Name: "nyc", Force: true, DryRun: true}, {Name: "lon", DryRun: true}} {
			out, err := b.Drain(o)
			if err != nil || out.Refused != (o.Name == "nyc" && !o.Force) || len(out.Effects) == 0 {
				t.Errorf("Drain(%+v) = %+v, %v; want effects, and a refusal only for nyc without Force", o, out, err)
			}
			if len(b.list()) != 0 || b.Snapshot() != before || s.saves != 0 {
				t.Errorf("%+v changed something: %v", o, b.list())
			}
		}
		if out, err := b.Drain(DrainOrder{Name: "nyc", Force: true}); err != nil || out.Refused || !b.drained("a.example.", "nyc") {
			t.Errorf("Drain with Force = %+v, %v; want nyc drained", out, err)
		}
		// A drain without an end time stays active.
		synctest.Sleep(1000 * time.Hour)
		if !b.drained("a.example.", "nyc") {
			t.Error("a drain without a duration ended within 1,000 hours")
		}
	})
}

func TestUndrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s store
		b := start(t, &s)
		drain := func(o DrainOrder) {
			t.Helper()
			if _, err := b.Drain(o); err != nil {
				t.Fatal(err)
			}
		}
		drain(DrainOrder{Name: "lon", Zone: "a.example.", For: time.Hour})
		drain(DrainOrder{Name: "lon", Zone: "b.example.", For: time.Hour})
		if out, err := b.UndrainAs(Caller{}, "", "lon", true); err != nil || len(out.Drains) != 2 || !b.drained("a.example.", "lon") {
			t.Errorf("dry run: %+v %v", out, err)
		}
		if out, err := b.UndrainAs(Caller{}, "B.example", "Lon", false); err != nil || len(out.Drains) != 1 || b.drained("b.example.", "lon") || !b.drained("a.example.", "lon") {
			t.Errorf("Undrain in b.example = %+v, %v; want only that zone's drain cancelled", out, err)
		}
		drain(DrainOrder{Name: "lon", For: time.Hour}) // also drain it in all zones
		if out, err := b.UndrainAs(Caller{}, "a.example.", "lon", false); err != nil || len(out.Drains) != 1 || len(out.Others) != 1 || !b.drained("a.example.", "lon") {
			t.Errorf("Undrain in a.example = %+v, %v; want one drain cancelled, and that for all zones kept", out, err)
		}
		for _, tt := range []struct{ zone, name, want string }{
			{"a.example.", "lon", "lon is drained in all zones; omit --zone to cancel the drain"},
			{"", "nyc", "nyc is not drained"},
			{"", "web1", "web1 is drained by drain=yes in zone a.example."},
			{"", "lonn", "did you mean lon (a.example.), lon (b.example.)?"},
		} {
			if _, err := b.UndrainAs(Caller{}, tt.zone, tt.name, false); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("undrain %s %s: %v, want %s", tt.zone, tt.name, err, tt.want)
			}
		}
		// A drain can be cancelled after its zone is removed.
		b.vanish()
		if out, err := b.UndrainAs(Caller{}, "", "lon", false); err != nil || len(out.Drains) != 1 || len(s.known.Drains) != 0 {
			t.Errorf("Undrain after the zone's removal = %+v, %v; want the drain cancelled and none stored", out, err)
		}
	})
}

func TestErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := start(t, nil)
		for _, tt := range []struct {
			o    DrainOrder
			want string
		}{
			{DrainOrder{Name: "lom"}, `site or node "lom" not found; did you mean lon (a.example.), lon (b.example.)?`},
			{DrainOrder{Name: "tokyo"}, `site or node "tokyo" not found; known names: lon (a.example.), lon (b.example.), nyc (a.example.), web1 (a.example.)`},
			{DrainOrder{Name: "nyc", Zone: "b.example"}, `site or node "nyc" not found in zone b.example.; it is declared in a.example.`},
			{DrainOrder{Name: "192.0.2.11"}, "no steering policy for 192.0.2.11"},
			{DrainOrder{Name: "192.0.2.10", Zone: "b.example"}, "zone b.example. has no steering policy for 192.0.2.10; did you mean zone a.example.?"},
			{DrainOrder{Name: "lon", At: clock().Add(-time.Second)}, "is in the past; omit it to start now"},
			{DrainOrder{Name: "lon", For: -1}, "--for must be positive"},
			{DrainOrder{Name: "lon", Reason: strings.Repeat("x", MaxReason+1)}, "limit 200); shorten it"},
		} {
			if _, err := b.Drain(tt.o); err == nil || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%+v: %v, want %s", tt.o, err, tt.want)
			}
		}
		if _, err := b.Failback(FailbackOrder{Reason: strings.Repeat("x", MaxReason+1)}); err == nil || !strings.Contains(err.Error(), "the reason is too long (201 bytes, limit 200)") {
			t.Error(err)
		}
		b.vanish()
		if _, err := b.Drain(DrainOrder{Name: "lon"}); err == nil || !strings.Contains(err.Error(), "no steering policy on this server uses") {
			t.Errorf("Drain without zones = %v, want an error that no policy uses sites", err)
		}
		if len(b.list()) != 0 || b.Unstored() != "no store is available" {
			t.Errorf("invalid commands left the drains %v and Unstored = %q, want none and a missing store", b.list(), b.Unstored())
		}
	})
}

// Drains survive a restart unless they have ended. A drain takes effect even if the store fails.
func TestStore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := clock()
		s := store{known: SavedState{Drains: []health.Drain{
			{Name: "lon", From: begin.Add(-time.Hour), Until: begin.Add(time.Hour)},
			{Name: "nyc", From: begin.Add(-2 * time.Hour), Until: begin.Add(-time.Hour)},
			{Name: "web1", From: begin.Add(time.Hour)},
		}}}
		b := start(t, &s)
		if len(b.list()) != 2 || b.Unstored() != "" || !b.drained("a.example.", "lon") || b.drained("a.example.", "web1") {
			t.Errorf("the start restored %v with Unstored = %q, want two drains and only lon drained", b.list(), b.Unstored())
		}
		s.fails = errors.New("the disk is full")
		if out, err := b.Drain(DrainOrder{Name: "nyc", Force: true}); err != nil || out.Unstored != "the disk is full" || !b.drained("a.example.", "nyc") {
			t.Errorf("Drain on a full disk = %+v, %v; want it in force, with the store's error", out, err)
		}
		if out, err := b.UndrainAs(Caller{}, "", "nyc", false); err != nil || out.Unstored != "the disk is full" {
			t.Errorf("Undrain on a full disk = %+v, %v; want success, with the store's error", out, err)
		}
		if strings.Count(b.log.String(), "event=conditions-store-failed") != 1 {
			t.Errorf("want the store's failure logged once, got: %s", b.log)
		}
		synctest.Sleep(time.Hour)
		if b.drained("a.example.", "lon") || !b.drained("a.example.", "web1") {
			t.Error("after an hour on a full disk, lon is still drained or web1 is not")
		}
		s.fails = nil
		if out, err := b.UndrainAs(Caller{}, "", "web1", false); err != nil || out.Unstored != "" || len(s.known.Drains) != 0 {
			t.Errorf("Undrain on a repaired disk = %+v, %v, and %v are stored; want none", out, err, s.known.Drains)
		}
		broken := start(t, &store{fails: errors.New("corrupt")})
		if len(broken.list()) != 0 || broken.Unstored() != "corrupt" || !strings.Contains(broken.log.String(), "so nothing is drained: corrupt") {
			t.Errorf("a corrupt store gave the drains %v and Unstored = %q, want none and the cause in the log: %s", broken.list(), broken.Unstored(), broken.log)
		}
	})
}

// Transferred drains apply alongside local ones and expire without another transfer. They are not
// stored and cannot be cancelled locally.
func TestForeign(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s store
		b := start(t, &s)
		begin := clock()
		theirs := health.Drains{{Zone: "a.example.", Name: "lon", From: begin, Until: begin.Add(time.Hour), Reason: "theirs"}}
		b.SetForeign("a.example.", theirs)
		if _, err := b.Drain(DrainOrder{Name: "web1", For: 2 * time.Hour}); err != nil {
			t.Fatal(err)
		}
		synctest.Sleep(time.Minute)
		if !b.drained("a.example.", "lon") || !b.drained("a.example.", "web1") || b.drained("b.example.", "lon") {
			t.Errorf("in force: %+v", b.Places())
		}
		if len(b.list()) != 1 || len(s.known.Drains) != 1 || len(b.foreign()) != 1 {
			t.Errorf("ours %+v, stored %+v, theirs %+v", b.list(), s.known.Drains, b.foreign())
		}
		if _, err := b.UndrainAs(Caller{}, "", "lon", false); err == nil || !strings.Contains(err.Error(), "primary") {
			t.Errorf("Undrain of a transferred drain = %v, want a referral to the primary", err)
		}
		before := b.Snapshot()
		if b.SetForeign("a.example.", slices.Clone(theirs)); b.Snapshot() != before {
			t.Error("SetForeign with the same drains made a new Snapshot")
		}
		synctest.Sleep(time.Hour)
		if b.drained("a.example.", "lon") || !b.drained("a.example.", "web1") || len(b.foreign()) != 0 {
			t.Errorf("after its time: %+v, theirs %+v", b.Places(), b.foreign())
		}
		if _, err := b.UndrainAs(Caller{}, "", "lon", false); err == nil || strings.Contains(err.Error(), "primary") {
			t.Errorf("Undrain of an ended drain = %v, want an error without a referral to the primary", err)
		}
		b.SetForeign("a.example.", nil)
		if len(b.foreign()) != 0 || b.drained("a.example.", "lon") {
			t.Errorf("SetForeign(nil) left %+v, want no drains and lon in service", b.foreign())
		}
	})
}

// Drains set during isolation are not stored and end when the server reconnects. Earlier drains
// continue.
func TestIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s store
		b := start(t, &s)
		drain := func(o DrainOrder, isolated bool) {
			t.Helper()
			if out, err := b.Drain(o); err != nil || out.Drains[0].Isolated != isolated {
				t.Errorf("Drain = %+v, %v; want Isolated to be %t", out, err, isolated)
			}
		}
		drain(DrainOrder{Name: "web1", For: time.Hour}, false)
		b.cut.Store(true)
		drain(DrainOrder{Name: "lon"}, true)
		drain(DrainOrder{Name: "web1", For: 2 * time.Hour}, true)
		synctest.Sleep(30 * time.Minute)
		if !b.drained("a.example.", "lon") || len(s.known.Drains) != 1 {
			t.Errorf("in force %v, stored %v", b.list(), s.known.Drains)
		}
		b.cut.Store(false)
		synctest.Sleep(time.Second)
		if b.drained("a.example.", "lon") || !b.drained("a.example.", "web1") {
			t.Errorf("connected again: %v", b.list())
		}
	})
}
