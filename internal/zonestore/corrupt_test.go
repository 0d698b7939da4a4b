package zonestore

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"

	"geodns/internal/dns/wire"
	"geodns/tests/harness/suite"
)

// sample is a store file and its expected contents.
type sample struct {
	file, serials []byte
	zones         map[wire.Domain][]wire.RR // the newest version of each zone that has a snapshot
	newest        map[wire.Domain]uint32
}

const samplePage = 4096

// sampleStore builds a store in which some zones have snapshots and others have only serials and
// changes. Some have many changes, and one spans several blobs.
func sampleStore(t testing.TB) *sample {
	t.Helper()
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &log)
	s.db.NoSync = true
	in := &sample{zones: map[wire.Domain][]wire.RR{}, newest: map[wire.Domain]uint32{}}
	for i := range 100 {
		apex := name(fmt.Sprintf("z%d.example.", i))
		from, steps := uint32(i+1), uint32(i%7)
		if i%2 == 0 {
			records := collect(t, small(apex, from))
			if i == 0 {
				for n := range uint32(2500) {
					rr := hostOf(apex, 1_000_000+n)
					rr.Type, rr.Data = wire.TypeTXT, append([]byte{250}, make([]byte, 250)...)
					records = append(records, rr)
				}
			}
			must(t, s.PutContent(apex, Current, Version{Serial: from, At: day}, Hash{1}, listed(records)))
			for n := range steps {
				records = append(records, hostOf(apex, from+n))
			}
			records[0] = soaOf(apex, from+steps)
			in.zones[apex] = records
		} else {
			must(t, s.Begin(apex, Version{Serial: from, At: day}, Hash{1}))
		}
		for n := range steps {
			must(t, s.Append(apex, step(apex, from+n, 1)))
		}
		in.newest[apex] = from + steps
	}
	fill(t, s)
	mustClose(t, s)
	var err error
	in.file, err = os.ReadFile(path)
	must(t, err)
	in.serials, err = os.ReadFile(path + serialsSuffix)
	must(t, err)
	return in
}

func recordText(rr *wire.RR) string {
	return string(rr.Owner) + string([]byte{byte(rr.Type >> 8), byte(rr.Type), byte(rr.TTL)}) + string(rr.Data)
}

// fastDir returns an in-memory directory if possible, because the tests write hundreds of stores.
func fastDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "geodns")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// open opens a corrupt store file and returns the number of lost zones. No serial may decrease, and
// each zone must be either intact or reported as lost.
func (in *sample) open(t *testing.T, file []byte, what string) (lost int) {
	t.Helper()
	var log logged
	path := filepath.Join(fastDir(t), "geodns.db")
	must(t, os.WriteFile(path, file, fileMode))
	must(t, os.WriteFile(path+serialsSuffix, in.serials, fileMode))
	s, err := open(path, log.logger(), 0)
	if err != nil {
		t.Fatalf("%s: cannot open the store: %v", what, err)
	}
	defer mustClose(t, s)
	for apex, serial := range in.newest {
		z, err := s.Zone(apex)
		if err != nil || z.Newest.Serial != serial {
			t.Fatalf("%s: the serial of %s is %d, and was %d: %v", what, apex.String(), z.Newest.Serial, serial, err)
		}
		want := in.zones[apex]
		if want == nil {
			continue
		}
		got := map[string]bool{}
		_, err = s.Load(apex, func(rr *wire.RR) error { got[recordText(rr)] = true; return nil }, func(c *Change) error {
			for i := range c.Del {
				delete(got, recordText(&c.Del[i]))
			}
			for i := range c.Add {
				got[recordText(&c.Add[i])] = true
			}
			return nil
		})
		if errors.Is(err, ErrCorrupt) {
			lost++
			continue
		}
		if err != nil || len(got) != len(want) || slices.ContainsFunc(want, func(rr wire.RR) bool { return !got[recordText(&rr)] }) {
			t.Fatalf("%s: %s has %d records, and had %d: %v", what, apex.String(), len(got), len(want), err)
		}
	}
	states, err := s.Entries()
	must(t, err)
	reported := log.String()
	if cmp.Diff(sampleStates(), states, compare) != "" && !strings.Contains(reported, "lost: reissue the commands") {
		t.Fatalf("%s: the commands are %v, and nothing is logged: %s", what, states, reported)
	}
	aside, err := filepath.Glob(path + ".corrupt-*")
	must(t, err)
	if len(aside) != strings.Count(reported, "store corruption detected") && len(file) > 0 || lost > 0 && reported == "" {
		t.Fatalf("%s: %d zones are lost, %v is kept, logged: %s", what, lost, aside, reported)
	}
	if len(aside) > 0 {
		if kept, err := os.ReadFile(aside[0]); err != nil || !bytes.Equal(kept, file) {
			t.Fatalf("%s: what is kept is not what was there: %v", what, err)
		}
	}
	return lost
}

// countBlobsHit returns the number of blobs in the leaves that differ in file. No fixed number bounds the loss: one leaf can
// hold blobs of most zones, and whether a freed page still has a copy varies from run to run.
func (in *sample) countBlobsHit(file []byte) (hit int) {
	for at := 0; at < len(in.file); at += samplePage {
		head := in.file[at:]
		if number64(head) != uint64(at/samplePage) || number16(head[8:]) != pageLeaf {
			continue
		}
		end := at + (1+int(number32(head[12:])))*samplePage
		if end > len(file) || !bytes.Equal(file[at:end], in.file[at:end]) {
			hit += int(number16(head[10:]))
		}
	}
	return hit
}

// Regression: one corrupt octet rolled all zones back to their files, lowering their serials, while
// the server reported ready. This happened in 85 of 100 random corruptions.
func TestDamaged(t *testing.T) {
	suite.Slow(t)
	in := sampleStore(t)
	if lost := in.open(t, in.file, "nothing"); lost != 0 {
		t.Fatalf("%d zones of a sound file are lost", lost)
	}
	random := suite.Rand(t, 2)
	noise := func(b []byte) {
		for i := range b {
			b[i] = byte(random.Uint32())
		}
	}
	pages := len(in.file) / samplePage
	kinds := map[string]func(file []byte) []byte{
		"octet":     func(file []byte) []byte { file[random.IntN(len(file))] ^= byte(1 + random.IntN(255)); return file },
		"page":      func(file []byte) []byte { noise(file[random.IntN(pages)*samplePage:][:samplePage]); return file },
		"zeros":     func(file []byte) []byte { clear(file[random.IntN(pages)*samplePage:][:samplePage]); return file },
		"truncated": func(file []byte) []byte { return file[:random.IntN(len(file))] },
		"misplaced": func(file []byte) []byte {
			copy(file[random.IntN(pages)*samplePage:][:samplePage], in.file[random.IntN(pages)*samplePage:])
			return file
		},
	}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) { // in a fixed order, so that the seed repeats the damage
		damage := kinds[kind]
		t.Run(kind, func(t *testing.T) {
			for i := range suite.Count(t, 12, 25) {
				file, what := damage(bytes.Clone(in.file)), fmt.Sprintf("%s %d", kind, i)
				if lost, hit := in.open(t, file, what), in.countBlobsHit(file); lost > hit {
					t.Errorf("%s: %d zones are lost, want at most %d, one for each blob in the damaged pages", what, lost, hit)
				}
			}
		})
	}
	// Corrupt the header, elements and end of each reachable page.
	t.Run("structure", func(t *testing.T) {
		done := map[uint16]int{}
		for p := range pages {
			flags := number16(in.file[p*samplePage+8:])
			if p > 1 && number64(in.file[p*samplePage:]) != uint64(p) || done[flags] == 4 {
				continue
			}
			done[flags]++
			for _, at := range []int{4, 8, 10, 12, 16 + 4, 16 + 16 + 8, 100, samplePage - 8} {
				file := bytes.Clone(in.file)
				noise(file[p*samplePage+at:][:4])
				in.open(t, file, fmt.Sprintf("octet %d of page %d", at, p))
			}
		}
		t.Logf("pages by kind: %v", done)
	})
	t.Run("gone", func(t *testing.T) {
		if lost := in.open(t, nil, "no octets"); lost != len(in.zones) {
			t.Errorf("%d zones are lost", lost)
		}
	})
}

var sampleApex = name("a.example.")

// fillZones stores timers and two zones, one of which has a seed and two changes.
func fillZones(t testing.TB, s *Store) {
	t.Helper()
	must(t, s.PutContent(sampleApex, Seed, Version{Serial: 4}, Hash{1}, small(sampleApex, 4)))
	must(t, s.PutContent(sampleApex, Current, Version{Serial: 5}, Hash{2}, small(sampleApex, 5)))
	must(t, s.Append(sampleApex, step(sampleApex, 5, 1), step(sampleApex, 6, 1)))
	must(t, s.Begin(name("b.example."), Version{Serial: 1}, Hash{}))
	must(t, s.PutTimers(sampleApex, Timers{Serial: 7, Refresh: day}))
	must(t, s.FlushTimers())
}

// holdsZones returns an error if the data from fillZones is unreadable, and fails the test if it
// differs.
func holdsZones(t testing.TB, s *Store, what string) error {
	t.Helper()
	var got []wire.RR
	_, err := s.Load(sampleApex, func(rr *wire.RR) error { got = append(got, copied(rr)); return nil },
		func(c *Change) error { got = append(got, c.Add...); return nil })
	if err != nil {
		return err
	}
	want := append(collect(t, small(sampleApex, 5)), append(step(sampleApex, 5, 1).Add, step(sampleApex, 6, 1).Add...)...)
	if !slices.EqualFunc(got, want, equalRR) {
		t.Fatalf("%s: a zone that nobody wrote: %v", what, got)
	}
	c, err := s.Content(sampleApex, Seed, ignoreRecord)
	if err != nil {
		return err
	}
	timers, ok, err := s.Timers(sampleApex)
	if err == nil && !ok {
		err = damagef("no timers")
	}
	if err == nil && (c.Source != Hash{1} || timers.Serial != 7 || !timers.Refresh.Equal(day)) {
		t.Fatalf("%s: the seed is %v, the timers are %v", what, c, timers)
	}
	if err == nil {
		_, err = s.Zone(name("b.example."))
	}
	return err
}

// manyKeys writes enough data to create branch pages, overflow pages and a nested bucket.
func manyKeys(tx *bolt.Tx) error {
	b, err := tx.CreateBucket([]byte("of a newer release"))
	if err != nil {
		return err
	}
	for i := range 2000 {
		if err := b.Put(fmt.Appendf(nil, "key %05d", i), bytes.Repeat([]byte{byte(i)}, i%300)); err != nil {
			return err
		}
	}
	if err := b.Put([]byte("large"), make([]byte, 100_000)); err != nil {
		return err
	}
	in, err := b.CreateBucket([]byte("nested"))
	if err != nil {
		return err
	}
	return in.Put([]byte("key"), []byte("value"))
}

// An empty file is treated as a new store.
func TestEmptyFile(t *testing.T) {
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	must(t, os.WriteFile(path, nil, fileMode))
	s := mustOpen(t, path, &log)
	holds(t, s, nil, nil)
	mustClose(t, s)
	if names, err := filepath.Glob(path + "*"); err != nil || len(names) != 2 || !strings.Contains(log.String(), "level=WARN") {
		t.Errorf("opening an empty file left the files %v (error %v), want two and a warning in the log: %s", names, err, log.String())
	}
}

// Truncating the file while it is in use causes an error, not a crash. The next start rebuilds the
// store.
func TestCutShortInUse(t *testing.T) {
	var log logged
	path := filepath.Join(t.TempDir(), "geodns.db")
	s := mustOpen(t, path, &log)
	must(t, s.update(manyKeys))
	fill(t, s)
	must(t, os.Truncate(path, 8192))
	states, err := s.Entries()
	if err == nil {
		t.Errorf("commands of a file that has none: %v", states)
	}
	if err := s.PutEntry(sampleStates()[0]); err == nil {
		t.Error("a file that has been cut short takes commands")
	}
	if s.ReadOnly() == nil {
		t.Error("ReadOnly = nil for a broken store, want an error")
	}
	must(t, s.Close())
	s = mustOpen(t, path, &log)
	holds(t, s, nil, nil)
	mustClose(t, s)
	if !strings.Contains(log.String(), "store corruption detected") {
		t.Errorf("logged: %s", log.String())
	}
}

// A page that points to itself would crash bbolt.
func TestEndlessTree(t *testing.T) {
	suite.Slow(t)
	in := sampleStore(t)
	branches := 0
	for at := 2 * samplePage; at < len(in.file); at += samplePage {
		if number16(in.file[at+8:]) != pageBranch || number64(in.file[at:]) != uint64(at/samplePage) {
			continue
		}
		branches++
		file := bytes.Clone(in.file)
		copy(file[at+pageHeader+8:], file[at:at+8])
		in.open(t, file, fmt.Sprintf("page %d", at/samplePage))
	}
	if branches == 0 {
		t.Error("there are no branches")
	}
}

// Verification terminates for any input, and bbolt can safely read any file that passes.
func FuzzVerify(f *testing.F) {
	f.Add(make([]byte, 4*samplePage), uint16(0))
	in := sampleStore(f)
	f.Fuzz(func(t *testing.T, data []byte, at uint16) {
		file := bytes.Clone(in.file)
		copy(file[min(int(at)+2*samplePage, len(file)):], data)
		in.open(t, file, "fuzzed")
	})
}

// A long freelist stores its length in a different field. The page size may also differ from this
// machine's.
func TestManyFreePages(t *testing.T) {
	suite.Slow(t)
	path := filepath.Join(t.TempDir(), "geodns.db")
	db, err := bolt.Open(path, fileMode, &bolt.Options{PageSize: minPageSize, NoSync: true, NoGrowSync: true})
	must(t, err)
	must(t, db.Update(func(tx *bolt.Tx) error {
		b, err := tx.CreateBucket([]byte(bucketState))
		if err != nil {
			return err
		}
		return b.Put([]byte("large"), make([]byte, 70_000*minPageSize))
	}))
	must(t, db.Update(func(tx *bolt.Tx) error { return tx.DeleteBucket([]byte(bucketState)) }))
	must(t, db.Close())
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	must(t, err)
	defer f.Close()
	info, err := f.Stat()
	must(t, err)
	must(t, verify(f, info.Size()))

	v := &verifier{f: f, size: info.Size()}
	must(t, v.findMeta())
	at := int64(v.freelist)*minPageSize + pageHeader
	list := make([]byte, 16)
	_, err = f.ReadAt(list, at)
	must(t, err)
	if n := number64(list); v.pageSize != minPageSize || n < 0xFFFF {
		t.Fatalf("%d free pages of %d octets", n, v.pageSize)
	}
	for _, tt := range []struct {
		name string
		at   int64
		old  []byte
		bad  []byte
	}{
		{"more than there are pages", at, list[:8], bytes.Repeat([]byte{0xFF}, 8)},
		{"fewer than were written", at, list[:8], make([]byte, 8)},
		{"a page that is none", at + 8, list[8:], bytes.Repeat([]byte{0xFF}, 8)},
		{"a page of metadata", at + 8, list[8:], make([]byte, 8)},
	} {
		_, err := f.WriteAt(tt.bad, tt.at)
		must(t, err)
		// Pages missing from the freelist only waste space.
		if err := verify(f, info.Size()); isDamage(err) != (tt.name != "fewer than were written") {
			t.Errorf("%s: verify = %v, want damage unless pages are only missing from the freelist", tt.name, err)
		}
		_, err = f.WriteAt(tt.old, tt.at)
		must(t, err)
	}
	must(t, verify(f, info.Size()))
}

// A blob with a valid checksum may still be malformed.
func TestDecodeDamage(t *testing.T) {
	verdict := func(entry ...byte) []byte {
		return append([]byte{1, 1, 'c', 1, byte(len(entry))}, entry...)
	}
	good := []byte{4, 192, 0, 2, 1, 0, 1, 0, 0, 0, 0}
	if _, err := decodeVerdicts(verdict(good...)); err != nil {
		t.Fatal(err)
	}
	state := func(names ...string) []byte {
		var all []Entry
		for _, name := range names {
			all = append(all, Entry{Key: Key{"", "site", name, "drain"}})
		}
		return encodeEntries(all)
	}
	tests := []struct {
		name    string
		payload []byte
		decode  func([]byte) error
		want    string
	}{
		{"nothing", nil, verdictsError, "is truncated"},
		{"too many checks", []byte{9, 1, 'c'}, verdictsError, "is truncated"},
		{"a check that is too long", []byte{1, 9, 'c'}, verdictsError, "is truncated"},
		{"too many verdicts", []byte{0, 200, 1}, verdictsError, "is truncated"},
		{"an entry that is too long", []byte{0, 1, 9, 4}, verdictsError, "is truncated"},
		{"an empty entry", verdict(), verdictsError, "is truncated"},
		{"a short address", verdict(4, 192, 0), verdictsError, "is truncated"},
		{"a strange address", verdict(5, 192, 0, 2, 1, 0, 0, 1, 0, 0, 0, 0), verdictsError, "is 5 bytes long"},
		{"no times", verdict(good[:7]...), verdictsError, "is truncated"},
		{"no such check", verdict(4, 192, 0, 2, 1, 1, 1, 0, 0, 0, 0), verdictsError, "missing check"},
		{"more behind verdicts", append(verdict(good...), 0), verdictsError, "unexpected data after"},
		{"nothing of commands", nil, statesError, "is truncated"},
		{"a short command", []byte{1, 3, 0, 0, 9}, statesError, "is truncated"},
		{"commands out of order", state("b", "a"), statesError, "out of order"},
		{"one command twice", state("a", "a"), statesError, "out of order"},
		{"more behind commands", append(state("a"), 0), statesError, "unexpected data after"},
	}
	for _, tt := range tests {
		if err := tt.decode(tt.payload); !isDamage(err) || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: error %v, want one that says %q", tt.name, err, tt.want)
		}
	}
}

func verdictsError(b []byte) error { _, err := decodeVerdicts(b); return err }
func statesError(b []byte) error   { _, err := decodeEntries(b); return err }
