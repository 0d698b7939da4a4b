package zonestore

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"

	"geodns/internal/base/limit"
	"geodns/internal/base/limit/limittest"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/tests/harness/suite"
)

func TestContentRoundTrip(t *testing.T) {
	suite.Slow(t)
	s, path := openTemp(t)
	apex := name("example.org.")
	v := Version{Serial: 7, At: day, Origin: FromTransfer, By: "192.0.2.53", Note: "AXFR"}
	for _, n := range []int{2, 100, 20_000, 400_000} {
		want := collect(t, largeZone(apex, 7, n))
		must(t, s.PutContent(apex, Current, v, Hash{1, 2}, listed(want)))
		s = reopen(t, s, path)
		c, got := contentOf(t, s, apex, Current)
		if !slices.EqualFunc(want, got, equalRR) {
			t.Fatalf("a snapshot of %d records differs when it is read back", n)
		}
		if d := cmp.Diff(Content{Version: v, Source: Hash{1, 2}, Records: n, Octets: c.Octets}, c); d != "" || c.Octets < int64(n)*4 {
			t.Errorf("%s, %d octets", d, c.Octets)
		}
		tidy(t, s)
	}
	seed := v
	seed.Serial, seed.Origin = 3, FromFile
	must(t, s.PutContent(apex, Seed, seed, Hash{3}, small(apex, 3)))
	if c, list := contentOf(t, s, apex, Seed); len(list) != 2 || c.Serial != 3 || c.Source != (Hash{3}) {
		t.Errorf("the seed is %v, %v", c, list)
	}
	if c, list := contentOf(t, s, apex, Current); len(list) != 400_000 || c.Serial != 7 {
		t.Errorf("the seed replaced the zone: %v, %d", c, len(list))
	}
	_, err := s.Content(name("example.com."), Current, ignoreRecord)
	expect(t, "another zone", err, ErrNotFound, "example.com.")
}

func equalRR(a, b wire.RR) bool {
	return a.Type == b.Type && a.TTL == b.TTL && bytes.Equal(a.Owner, b.Owner) && bytes.Equal(a.Data, b.Data)
}

// Invalid contents are refused, and existing data is unaffected.
func TestContentRefused(t *testing.T) {
	suite.Slow(t)
	s, _ := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	broken := errors.New("the transfer broke off")
	soa := soaOf(apex, 2)
	for _, tt := range []struct {
		name string
		apex wire.Domain
		kind Kind
		each Records
		want string
	}{
		{"no SOA", apex, Current, listed(nil), "it has no SOA"},
		{"SOA of another serial", apex, Current, small(apex, 3), "SOA serial is 3, expected 2"},
		{"no SOA at all", apex, Current, listed([]wire.RR{{Owner: []byte(apex), Type: wire.TypeSOA, Data: []byte{0, 0}}}), "malformed SOA"},
		{"another zone's record", apex, Current, listed([]wire.RR{soa, hostOf(name("example.com."), 1)}), "its owner is not in zone example.org."},
		{"no name", apex, Current, listed([]wire.RR{{Owner: []byte{9}}}), "its owner is not in zone"},
		{"large RDATA", apex, Current, listed([]wire.RR{{Owner: []byte(apex), Data: make([]byte, 1<<16)}}), "RDATA is too long (65536 bytes)"},
		{"no zone's name", wire.Domain([]byte{3, 'a'}), Current, small(apex, 2), "is not a valid zone name"},
		{"no such kind", apex, kinds, small(apex, 2), "internal error: unknown snapshot kind 2"},
		{"broken off", apex, Current, func(yield func(*wire.RR) error) error {
			return errors.Join(largeZone(apex, 2, 700_000)(yield), broken)
		}, broken.Error()},
	} {
		err := s.PutContent(tt.apex, tt.kind, Version{Serial: 2}, Hash{}, tt.each)
		expect(t, tt.name, err, nil, tt.want)
		if c, list := contentOf(t, s, apex, Current); c.Serial != 1 || len(list) != 2 {
			t.Errorf("%s: the zone is %v, %v", tt.name, c, list)
		}
		tidy(t, s)
	}
}

func TestAppendRefused(t *testing.T) {
	const half = 1 << 31 // half of the serial space
	s, _ := openTemp(t)
	apex := name("example.org.")
	expect(t, "no zone", s.Append(apex, step(apex, 1, 1)), ErrNotFound, "example.org.")
	must(t, s.PutContent(apex, Seed, Version{Serial: 1}, Hash{}, small(apex, 1)))
	expect(t, "only a seed", s.Append(apex, step(apex, 1, 1)), ErrNotFound, "example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 5}, Hash{}, small(apex, 5)))
	foreign := step(apex, 5, 1)
	foreign.Add = append(foreign.Add, hostOf(name("example.com."), 1))
	bare := step(apex, 5, 1)
	bare.Del = nil
	for _, tt := range []struct {
		name    string
		changes []*Change
		kind    error
		want    string
	}{
		{"older", []*Change{step(apex, 4, 1)}, ErrOutOfSequence, "starts at serial 4, but the stored serial is 5"},
		{"later", []*Change{step(apex, 6, 1)}, ErrOutOfSequence, "the stored serial is 5"},
		{"gap", []*Change{step(apex, 5, 1), step(apex, 7, 1)}, ErrOutOfSequence, "starts at serial 7, but the previous one ends at 6"},
		{"nothing new", []*Change{step(apex, 5, 0)}, ErrOutOfSequence, "serial 5 is not newer than 5"},
		{"backwards", []*Change{step(apex, 5, 1<<31)}, ErrOutOfSequence, "is not newer than 5"},
		{"no SOA", []*Change{bare}, nil, "must remove the SOA with serial 5"},
		{"another zone's record", []*Change{foreign}, nil, "not in zone example.org."},
	} {
		expect(t, tt.name, s.Append(apex, tt.changes...), tt.kind, tt.want)
	}
	if got := serials(t, s, apex, 5); len(got) != 1 {
		t.Errorf("the journal has the serials %v after refused changes, want only 5", got)
	}
	must(t, s.Append(apex))
	must(t, s.Append(apex, step(apex, 5, 1), step(apex, 6, half-2)))
	expect(t, "too far", s.Append(apex, step(apex, 4+half, 1)), ErrFull, "needs compaction")
	due, err := s.NeedsCompaction(apex)
	if err != nil || !due {
		t.Errorf("NeedsCompaction = %v, %v; want true", due, err)
	}
	must(t, s.Compact(apex, small(apex, 4+half)))
	must(t, s.Append(apex, step(apex, 4+half, half-1)))
	if z, err := s.Zone(apex); err != nil || z.Newest.Serial-z.Oldest >= half || z.Changes != 1 {
		t.Errorf("Zone = %+v, %v; want one change, spanning less than half of the serials", z, err)
	}
}

// A change of any size survives a round trip.
func TestLargeChange(t *testing.T) {
	suite.Slow(t)
	s, path := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	large := step(apex, 1, 1)
	large.Source = Hash{9}
	for i := range uint32(150_000) {
		large.Del = append(large.Del, hostOf(apex, i))
		large.Add = append(large.Add, hostOf(apex, i+1<<24))
	}
	huge := wire.RR{Owner: []byte(apex), Type: 65280, TTL: 1, Data: bytes.Repeat([]byte{7}, 0xFFFF)}
	large.Add = append(large.Add, huge, huge)
	must(t, s.Append(apex, large, step(apex, 2, 1)))
	s = reopen(t, s, path)
	var got []*Change
	must(t, s.Journal(apex, 1, func(c *Change) error { got = append(got, c); return nil }))
	if len(got) != 2 || got[0].Version != large.Version || got[0].Source != large.Source || got[0].From != 1 ||
		!slices.EqualFunc(got[0].Del, large.Del, equalRR) || !slices.EqualFunc(got[0].Add, large.Add, equalRR) {
		t.Error("the large change differs when it is read back")
	}
	// For a zone without a snapshot, a change that exceeds the journal limit is stored without its
	// records.
	s.SetLimits(Limits{ZoneJournal: 1 << 20})
	only := name("example.com.")
	must(t, s.Begin(only, Version{Serial: 1, At: day}, Hash{}))
	must(t, s.Append(only, step(only, 1, 1)))
	wide := step(only, 2, 1)
	for i := range uint32(200_000) {
		wide.Add = append(wide.Add, hostOf(only, i+1<<24))
	}
	must(t, s.Append(only, wide))
	must(t, s.Append(only, step(only, 3, 1)))
	expect(t, "without records", s.Journal(only, 2, func(*Change) error { t.Error("Journal returned a change whose records were discarded"); return nil }), ErrNotFound, "example.com.")
	if got := serials(t, s, only, 3); !slices.Equal(got, []uint32{3, 4}) {
		t.Errorf("the journal after the discarded change has the serials %v, want 3 and 4", got)
	}
	list, err := s.History(only, 10)
	if err != nil || len(list) != 2 || !list[1].Cut || list[1].Add != 200_002 || list[0].Cut {
		t.Errorf("history: %+v, %v", list, err)
	}
	tidy(t, s)
}

// The oldest changes are trimmed first, except those needed to load the zone. The journal may keep
// changes from before the last compaction.
func TestLimits(t *testing.T) {
	s, path := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1, At: day}, Hash{}, small(apex, 1)))
	for n := range uint32(100) {
		must(t, s.Append(apex, step(apex, 1+n, 1)))
	}
	if list, err := s.History(apex, 1000); err != nil || len(list) != 101 || !list[100].Whole || list[0].Serial != 101 || list[0].Add != 2 {
		t.Fatalf("%d in history, %v", len(list), err)
	}
	s.SetLimits(Limits{Changes: 60, Reached: limittest.Expect(t, limit.History)})
	must(t, s.Append(apex, step(apex, 101, 1)))
	if z, err := s.Zone(apex); err != nil || z.Changes != 101 || z.Oldest != 1 {
		t.Errorf("cut off what loading needs: %+v, %v", z, err)
	}
	// Store a snapshot at serial 51.
	must(t, s.Compact(apex, small(apex, 51)))
	if z, err := s.Zone(apex); err != nil || z.Changes != 60 || z.Oldest != 42 || z.Current.Serial != 51 || z.Current.By != "farm." {
		t.Errorf("after compacting: %+v, %v", z, err)
	}
	if got := serials(t, s, apex, 42); len(got) != 61 || got[60] != 102 {
		t.Errorf("the journal from 42 has the serials %v, want 42 to 102", got)
	}
	expect(t, "cut off", s.Journal(apex, 41, ignoreChange), ErrNotFound, "example.org.")
	expect(t, "not there yet", s.Journal(apex, 103, ignoreChange), ErrNotFound, "example.org.")
	changes := 0
	c, err := s.Load(apex, ignoreRecord, func(*Change) error { changes++; return nil })
	if err != nil || changes != 51 || c.Serial != 51 {
		t.Errorf("%d changes behind %d, %v", changes, c.Serial, err)
	}
	if list, err := s.History(apex, 5); err != nil || len(list) != 5 || list[4].Serial != 98 {
		t.Errorf("History(5) = %+v, %v; want five versions back to 98", list, err)
	}
	if list, err := s.History(apex, 1000); err != nil || len(list) != 60 || list[59].Whole {
		t.Errorf("history that was cut off ends with %+v, %v", list[len(list)-1], err)
	}
	// Now test the size limit.
	must(t, s.Compact(apex, small(apex, 102)))
	z, err := s.Zone(apex)
	must(t, err)
	s.SetLimits(Limits{ZoneJournal: z.Octets / 2})
	must(t, s.Append(apex, step(apex, 102, 1)))
	s = reopen(t, s, path)
	if after, err := s.Zone(apex); err != nil || after.Octets > z.Octets/2 || after.Changes < 25 || after.Newest.Serial != 103 {
		t.Errorf("Zone under lower limits = %+v, %v; want serial 103, at most half the size and at least 25 changes", after, err)
	}
	if got := serials(t, s, apex, 103); len(got) != 1 {
		t.Errorf("the journal from 103 has the serials %v, want only 103", got)
	}
	expect(t, "no such serial", s.Compact(apex, small(apex, 7)), ErrNotFound, "example.org.")
}

// The backlog of uncompacted changes is limited too.
func TestMustCompact(t *testing.T) {
	s, _ := openTemp(t)
	s.SetLimits(Limits{ZoneJournal: 2000})
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	var err error
	n := uint32(1)
	due := false
	for ; err == nil && n < 1000; n++ {
		due, err = s.NeedsCompaction(apex)
		must(t, err)
		err = s.Append(apex, step(apex, n, 1))
	}
	expect(t, "too many", err, ErrFull, "needs compaction")
	if !due {
		t.Error("not due before it was refused")
	}
	must(t, s.Compact(apex, small(apex, n-1)))
	must(t, s.Append(apex, step(apex, n-1, 1)))
	if due, err := s.NeedsCompaction(apex); due || err != nil {
		t.Errorf("due after compacting: %v, %v", due, err)
	}
}

// A reader sees one consistent version despite concurrent writes.
func TestReadWhileChanged(t *testing.T) {
	suite.Slow(t)
	s, _ := openTemp(t)
	apex := name("example.org.")
	want := collect(t, largeZone(apex, 1, 200_000))
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, listed(want)))
	must(t, s.Append(apex, step(apex, 1, 1), step(apex, 2, 1)))
	var got []wire.RR
	var changes []uint32
	_, err := s.Load(apex, func(rr *wire.RR) error {
		if len(got) == 100_000 {
			must(t, s.Append(apex, step(apex, 3, 1)))
			must(t, s.Compact(apex, largeZone(apex, 4, 200_000)))
			must(t, s.PutContent(apex, Current, Version{Serial: 9}, Hash{}, small(apex, 9)))
		}
		got = append(got, copied(rr))
		return nil
	}, func(c *Change) error {
		must(t, s.Forget(apex))
		changes = append(changes, c.Serial)
		return nil
	})
	must(t, err)
	if !slices.EqualFunc(want, got, equalRR) || !slices.Equal(changes, []uint32{2, 3}) {
		t.Errorf("%d records, changes %v", len(got), changes)
	}
	if there, _ := generationsIn(t, s); len(there) != 0 {
		t.Errorf("the generations %v are left after the reads, want none", there)
	}
	if list, err := s.Zones(); err != nil || len(list) != 0 {
		t.Errorf("Zones = %v, %v; want none", list, err)
	}
}

// Storing a snapshot must not discard a change that was acknowledged in the meantime.
func TestChangedWhileWritten(t *testing.T) {
	s, _ := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	meanwhile := func(each Records) Records {
		return func(yield func(*wire.RR) error) error {
			z, err := s.Zone(apex)
			must(t, err)
			must(t, s.Append(apex, step(apex, z.Newest.Serial, 1)))
			return each(yield)
		}
	}
	err := s.PutContent(apex, Current, Version{Serial: 10}, Hash{}, meanwhile(small(apex, 10)))
	expect(t, "changed", err, ErrChanged, "changed while")
	must(t, s.Compact(apex, meanwhile(small(apex, 2))))
	must(t, s.PutContent(apex, Seed, Version{Serial: 10}, Hash{}, meanwhile(small(apex, 10))))
	z, err := s.Zone(apex)
	must(t, err)
	if z.Newest.Serial != 4 || z.Current.Serial != 2 || z.Seed.Serial != 10 || z.Changes != 3 {
		t.Errorf("Zone = %+v, want serial 4, the snapshot at 2, the seed at 10 and 3 changes", z)
	}
	if got := serials(t, s, apex, 1); !slices.Equal(got, []uint32{1, 2, 3, 4}) {
		t.Errorf("the journal has the serials %v, want 1 to 4", got)
	}
	tidy(t, s)
}

// TestBegin covers zones that have history but no snapshot.
func TestBegin(t *testing.T) {
	s, path := openTemp(t)
	apex := name("example.org.")
	v := Version{Serial: 5, At: day, Origin: FromFile, By: "example.org.zone"}
	must(t, s.Begin(apex, v, Hash{1}))
	must(t, s.Append(apex, step(apex, 5, 1)))
	// The same serial with a different source keeps the history.
	v.Serial = 6
	must(t, s.Begin(apex, v, Hash{2}))
	s = reopen(t, s, path)
	z, err := s.Zone(apex)
	if err != nil || z.Newest.Serial != 6 || z.Source != (Hash{2}) || z.Changes != 1 || z.Current != nil {
		t.Errorf("Zone = %+v, %v; want serial 6 from source 2, one change and no snapshot", z, err)
	}
	if due, err := s.NeedsCompaction(apex); due || err != nil {
		t.Errorf("NeedsCompaction = %t, %v; want false without a snapshot", due, err)
	}
	_, err = s.Load(apex, ignoreRecord, ignoreChange)
	expect(t, "loading", err, ErrNotFound, "example.org.")
	list, err := s.History(apex, 10)
	if err != nil || len(list) != 2 || !list[1].Whole || list[1].By != "example.org.zone" || list[0].From != 5 {
		t.Errorf("History = %+v, %v; want the file's version and a change from 5", list, err)
	}
	// A different serial restarts history.
	v.Serial = 100
	must(t, s.Begin(apex, v, Hash{3}))
	if got := serials(t, s, apex, 100); len(got) != 1 {
		t.Errorf("the journal after Begin has the serials %v, want only 100", got)
	}
	expect(t, "what led to another", s.Journal(apex, 5, ignoreChange), ErrNotFound, "")
	// Storing a snapshot restarts history, and Begin keeps that snapshot.
	must(t, s.PutContent(apex, Current, Version{Serial: 100}, Hash{}, small(apex, 100)))
	must(t, s.Append(apex, step(apex, 100, 1)))
	v.Serial = 101
	must(t, s.Begin(apex, v, Hash{4}))
	if z, err = s.Zone(apex); err != nil || z.Current == nil || z.Changes != 1 || z.Source != (Hash{4}) {
		t.Errorf("Zone after Begin at the same serial = %+v, %v; want source 4, and the snapshot and change kept", z, err)
	}
	must(t, s.Append(apex, step(apex, 101, 1)))
	if got := serials(t, s, apex, 100); !slices.Equal(got, []uint32{100, 101, 102}) {
		t.Errorf("the journal has the serials %v, want 100 to 102", got)
	}
	tidy(t, s)
}

// A zone.Zone survives a round trip through the store.
func TestLoadZone(t *testing.T) {
	s, path := openTemp(t)
	apex := name("example.org.")
	must(t, s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)))
	z, err := s.LoadZone(apex)
	must(t, err)
	for n := range uint32(50) {
		c := step(apex, 1+n, 1)
		if n > 20 {
			c.Del = append(c.Del, hostOf(apex, n-10))
		}
		must(t, s.Append(apex, c))
		z, err = z.Apply(&zone.Changeset{Del: c.Del, Add: c.Add})
		must(t, err)
		if n == 30 {
			must(t, s.Compact(apex, RecordsOf(z)))
		}
	}
	s = reopen(t, s, path)
	got, err := s.LoadZone(apex)
	must(t, err)
	if c := zone.Diff(z, got); !c.Empty() || got.Serial() != 51 {
		t.Errorf("another zone: %v", c)
	}
	at, c, err := s.ContentZone(apex, Current)
	if err != nil || at.Serial() != 32 || c.Serial != 32 {
		t.Errorf("ContentZone = %v, %v; want serial 32", c, err)
	}
	must(t, s.Append(apex, &Change{From: 51, Version: Version{Serial: 52}, Del: []wire.RR{soaOf(apex, 51), hostOf(apex, 9999)}, Add: []wire.RR{soaOf(apex, 52)}}))
	_, err = s.LoadZone(apex)
	expect(t, "a record that isn't there", err, nil, "is invalid")
}

// Concurrent callers share a transaction, but each gets its own result.
func TestAppendTogether(t *testing.T) {
	s, path := openTemp(t)
	const writers, each = 32, 20
	transactions := func() (n int) {
		must(t, s.view(func(tx *bolt.Tx) error { n = tx.ID(); return nil }))
		return n
	}
	shared := name("shared.example.")
	must(t, s.Begin(shared, Version{Serial: 1}, Hash{}))
	before := transactions()
	var group sync.WaitGroup
	var mu sync.Mutex
	won := 0
	for w := range writers {
		group.Go(func() {
			apex := name(fmt.Sprintf("z%d.example.", w))
			if err := s.PutContent(apex, Current, Version{Serial: 1}, Hash{}, small(apex, 1)); err != nil {
				t.Error(err)
			}
			for n := range uint32(each) {
				if err := s.Append(apex, step(apex, 1+n, 1)); err != nil {
					t.Error(err)
				}
				// Exactly one caller succeeds for each serial of the shared zone.
				switch err := s.Append(shared, step(shared, 1+n, 1)); {
				case err == nil:
					mu.Lock()
					won++
					mu.Unlock()
				case !errors.Is(err, ErrOutOfSequence):
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	if n := transactions() - before; n > writers*each {
		t.Errorf("the writes took %d transactions, want at most %d", n, writers*each)
	}
	s = reopen(t, s, path)
	for w := range writers {
		if got := serials(t, s, name(fmt.Sprintf("z%d.example.", w)), 1); len(got) != each+1 {
			t.Errorf("zone %d: %v", w, got)
		}
	}
	if got := serials(t, s, shared, 1); len(got) != won+1 {
		t.Errorf("%d changes, %d were taken", len(got)-1, won)
	}
}

func TestTimers(t *testing.T) {
	s, path := openTemp(t)
	a, b := name("a.example."), name("b.example.")
	if _, ok, err := s.Timers(a); ok || err != nil {
		t.Errorf("Timers in a new store = %v, %v; want none", ok, err)
	}
	first := Timers{Serial: 7, Refreshed: day, Refresh: day.Add(time.Hour), Expire: day.Add(time.Hour * 24), Primary: "192.0.2.53:53", Key: "a.", NeedsAXFR: true}
	must(t, s.PutTimers(a, Timers{Serial: 6, Primary: "x"}))
	must(t, s.PutTimers(a, first))
	must(t, s.PutTimers(b, Timers{}))
	want := func(s *Store) {
		t.Helper()
		if got, ok, err := s.Timers(a); err != nil || !ok || got != first {
			t.Errorf("Timers(a) = %v, %v, %v; want %v", got, ok, err, first)
		}
		if got, ok, err := s.Timers(b); err != nil || !ok || got != (Timers{}) {
			t.Errorf("Timers(b) = %v, %v, %v; want stored zero timers", got, ok, err)
		}
	}
	want(s)
	must(t, s.FlushTimers())
	want(s)
	must(t, s.PutTimers(b, Timers{Serial: 1}))
	must(t, s.PutTimers(b, Timers{}))
	s = reopen(t, s, path)
	want(s)
	must(t, s.PutTimers(b, Timers{Serial: 1}))
	must(t, s.Forget(b))
	if _, ok, err := s.Timers(b); ok || err != nil {
		t.Errorf("Timers after Forget = %v, %v; want none", ok, err)
	}
	old := encodeTimers(Timers{Serial: 7, Primary: "x"}) // the format before Key was added
	if got, err := decodeTimers(old[sealSize : len(old)-2]); err != nil || got != (Timers{Serial: 7, Primary: "x"}) {
		t.Errorf("decoding the older format gave %+v, %v; want serial 7 from x", got, err)
	}
	expect(t, "a long name", s.PutTimers(a, Timers{Primary: strings.Repeat("x", maxField+1)}), nil, "the limit is 1024")
	must(t, s.Close())
	expect(t, "closed", s.PutTimers(a, first), nil, "closed")
}

// History is dropped to make room for current data. A write that still does not fit changes
// nothing.
func TestTotal(t *testing.T) {
	suite.Slow(t)
	s, _ := openTemp(t)
	s.db.NoSync = true // nothing crashes here
	const total = 48 << 20
	s.SetLimits(Limits{Total: total})
	apex, other := name("example.org."), name("example.com.")
	must(t, s.Begin(apex, Version{Serial: 1}, Hash{}))
	fat := func(from uint32) *Change {
		c := step(apex, from, 1)
		c.Add = append(c.Add, wire.RR{Owner: []byte(apex), Type: 65280, Data: make([]byte, 60_000)})
		return c
	}
	n := uint32(1)
	for ; n < 1000; n++ {
		must(t, s.Append(apex, fat(n)))
	}
	z, err := s.Zone(apex)
	if err != nil || z.Changes >= 900 || z.Changes < 50 || z.Newest.Serial != n {
		t.Errorf("Zone in a full store = %+v, %v; want 50 to 899 changes up to serial %d", z, err, n)
	}
	if got := serials(t, s, apex, z.Oldest); len(got) != z.Changes+1 {
		t.Errorf("the journal has %d serials, want %d", len(got), z.Changes+1)
	}
	must(t, s.PutContent(other, Current, Version{Serial: 1}, Hash{}, largeZone(other, 1, 200_000)))
	for i := range 300 {
		must(t, s.PutEntry(Entry{Key: Key{"", "node", fmt.Sprint(i), "drain"}, Reason: strings.Repeat("x", maxField)}))
	}
	err = s.PutContent(other, Current, Version{Serial: 2}, Hash{}, largeZone(other, 2, 6_000_000))
	expect(t, "too large", err, ErrFull, "its limit of 48 MiB")
	if c, list := contentOf(t, s, other, Current); c.Serial != 1 || len(list) != 200_000 {
		t.Errorf("the snapshot is %+v after the refused write, want serial 1 with 200,000 records", c)
	}
	tidy(t, s)
	must(t, s.PutContent(other, Current, Version{Serial: 3}, Hash{}, largeZone(other, 3, 210_000)))
}

func TestRecordsOfMakesNoGarbage(t *testing.T) {
	const records = 200
	apex, b := name("example.org."), zone.NewBuilder()
	b.Add(&wire.RR{Owner: []byte(apex), Type: wire.TypeNS, TTL: 60, Data: []byte(name("ns.example.net."))})
	must(t, largeZone(apex, 1, records)(adder(b)))
	z, err := finish(b)
	must(t, err)
	if got := testing.AllocsPerRun(3, func() { must(t, RecordsOf(z)(ignoreRecord)) }); got >= records {
		t.Errorf("got %v allocations, want fewer than one for each of %d records", got, records)
	}
}
