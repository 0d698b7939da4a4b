package geo

import (
	"context"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// folder is a directory with a database and a networks file.
type folder struct {
	*testing.T
	dir string
	k   *TableKeeper
}

func newFolder(t *testing.T) *folder {
	f := &folder{T: t, dir: t.TempDir()}
	f.k = NewTableKeeper(Options{Databases: []string{f.path("db")}, Networks: f.path("nets")})
	return f
}

func (f *folder) path(name string) string { return filepath.Join(f.dir, name) }

func (f *folder) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// replace writes a file using an atomic rename.
func (f *folder) replace(name string, content []byte) {
	f.Helper()
	f.must(os.WriteFile(f.path("new"), content, 0o600))
	f.must(os.Rename(f.path("new"), f.path(name)))
}

// expect reloads and checks whether the Table changed, the error text, and the countries of one
// database address and one operator address.
func (f *folder) expect(changed bool, problem, london, own string) {
	f.Helper()
	before := f.k.table
	table, got, err := f.k.Reload()
	if got != changed || changed == (table == before) {
		f.Errorf("changed is %v, want %v", got, changed)
	}
	if (err == nil) != (problem == "") || err != nil && !strings.Contains(err.Error(), problem) {
		f.Errorf("error is %v, want one with %q", err, problem)
	}
	if countryAt(table, "81.2.69.142") != london || countryAt(table, "192.0.2.1") != own {
		f.Errorf("London is in %q and the own network in %q, want %q and %q", countryAt(table, "81.2.69.142"), countryAt(table, "192.0.2.1"), london, own)
	}
}

func countryAt(t *Table, addr string) string {
	n, _ := t.Find(netip.MustParseAddr(addr))
	return t.Place(n).Country
}

// A TableKeeper reloads changed files and keeps the previous content of rejected ones.
func TestTableKeeper(t *testing.T) {
	f := newFolder(t)
	city, asn := read(t, database(t, "GeoIP2-City")), read(t, database(t, "GeoLite2-ASN"))
	f.expect(true, "file not found", "", "")
	f.replace("db", city)
	f.expect(true, "nets: cannot read file", "GB", "")
	f.replace("nets", []byte("192.0.2.0/24,US\n"))
	f.expect(true, "", "GB", "US")
	f.expect(false, "", "GB", "US")

	// A broken file does not block changes to the other file.
	f.replace("db", city[:len(city)/2])
	f.expect(false, "file is truncated", "GB", "US")
	f.expect(false, "file is truncated", "GB", "US")
	f.replace("nets", []byte("192.0.2.0/24,SE\n"))
	f.expect(true, "file is truncated", "GB", "SE")
	f.replace("db", city)
	f.expect(true, "", "GB", "SE")

	f.replace("nets", []byte("192.0.2.0/24,USA\n"))
	f.expect(false, `nets:1:14: "USA" is not a country`, "GB", "SE")
	f.replace("nets", []byte("192.0.2.0/24,JP\n"))
	f.expect(true, "", "GB", "JP")
	f.must(os.Remove(f.path("nets")))
	f.expect(false, "file not found", "GB", "JP")
	f.replace("nets", []byte("192.0.2.0/24,FR\n81.2.69.0/24,FR\n"))
	f.expect(true, "", "FR", "FR")

	// Swap the database. If the networks file has errors, the new database is not used until they
	// are fixed.
	f.replace("nets", []byte("x"))
	f.replace("db", asn)
	f.expect(false, `"x" is not a valid prefix`, "FR", "FR")
	f.replace("nets", nil)
	f.expect(true, "", "", "")
}

// An in-place write keeps the inode and size, so only the timestamps reveal the change.
func TestTableKeeperInPlace(t *testing.T) {
	f := newFolder(t)
	f.replace("db", read(t, database(t, "GeoIP2-City")))
	f.replace("nets", []byte("192.0.2.0/24,US\n"))
	f.expect(true, "", "GB", "US")
	f.must(os.WriteFile(f.path("nets"), []byte("192.0.2.0/24,SE\n"), 0o600))
	later := time.Now().Add(time.Second)
	f.must(os.Chtimes(f.path("nets"), later, later))
	f.expect(true, "", "GB", "SE")
}

// A reload does not modify earlier Tables.
func TestTablesStay(t *testing.T) {
	f := newFolder(t)
	f.replace("db", read(t, database(t, "GeoIP2-City")))
	f.replace("nets", []byte("192.0.2.0/24,US\n"))
	first, _, err := f.k.Reload()
	f.must(err)
	places := maps.Collect(first.Each())
	f.replace("nets", []byte("prefix,country,city\n0.0.0.0/1,SE,a\n192.0.2.0/24,SE,b\n"))
	second, _, err := f.k.Reload()
	f.must(err)
	if countryAt(first, "192.0.2.1") != "US" || countryAt(first, "1.1.1.1") != "" || countryAt(second, "192.0.2.1") != "SE" || countryAt(second, "1.1.1.1") != "SE" {
		t.Error("after a reload, the old table has changed or the new one lacks the new networks")
	}
	for i, p := range first.Each() {
		if p != places[i] {
			t.Errorf("place %d became %+v, was %+v", i, p, places[i])
		}
	}
}

// watch runs Watch until the test ends, and returns a channel that signals changes.
func (f *folder) watch(o WatchOptions) <-chan struct{} {
	ctx, cancel := context.WithCancel(f.Context())
	told, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		f.k.Watch(ctx, o, func() {
			_, _, _ = f.k.Reload()
			select {
			case told <- struct{}{}:
			case <-ctx.Done():
			}
		})
	}()
	f.Cleanup(func() {
		cancel()
		<-done
	})
	return told
}

// until waits until the operator's test address is located in the given country.
func (f *folder) until(told <-chan struct{}, want string) {
	f.Helper()
	for {
		select {
		case <-told:
			if t, _, _ := f.k.Reload(); t != nil && countryAt(t, "192.0.2.1") == want {
				return
			}
		case <-time.After(20 * time.Second):
			f.Fatalf("nothing was told that leads to %s", want)
		}
	}
}

// Watch detects renames, in-place writes and retargeted symbolic links.
func TestWatch(t *testing.T) {
	f := newFolder(t)
	f.replace("db", read(t, database(t, "GeoLite2-ASN")))
	told := f.watch(WatchOptions{Settle: 10 * time.Millisecond, Sweep: time.Hour, Interval: time.Hour})
	f.replace("nets", []byte("192.0.2.0/24,US\n"))
	f.until(told, "US")
	f.must(os.WriteFile(f.path("nets"), []byte("192.0.2.0/24,SE # in place\n"), 0o600))
	f.until(told, "SE")

	for _, dir := range []string{"..1", "..2"} {
		f.must(os.Mkdir(f.path(dir), 0o700))
	}
	f.must(os.WriteFile(f.path("..1/nets"), []byte("192.0.2.0/24,FR\n"), 0o600))
	f.must(os.WriteFile(f.path("..2/nets"), []byte("192.0.2.0/24,JP\n"), 0o600))
	link := func(to, name string) {
		f.must(os.Symlink(to, f.path("new")))
		f.must(os.Rename(f.path("new"), f.path(name)))
	}
	link("..1", "..data")
	link("..data/nets", "nets")
	f.until(told, "FR")
	link("..2", "..data")
	f.until(told, "JP")
	f.must(os.WriteFile(f.path("..2/nets"), []byte("192.0.2.0/24,GB # in place\n"), 0o600))
	f.until(told, "GB")
}

// Polling catches changes that produce no file event.
func TestWatchSweeps(t *testing.T) {
	f := newFolder(t)
	f.must(os.Mkdir(f.path("sub"), 0o700))
	f.k = NewTableKeeper(Options{Networks: f.path("sub/nets")})
	told := f.watch(WatchOptions{Sweep: 10 * time.Millisecond})
	f.replace("sub/nets", []byte("192.0.2.0/24,US\n"))
	f.until(told, "US")
	f.must(os.Rename(f.path("sub"), f.path("old")))
	f.must(os.Mkdir(f.path("sub"), 0o700))
	f.replace("sub/nets", []byte("192.0.2.0/24,SE\n"))
	f.until(told, "SE")
}

// With no files to watch, Watch blocks until it is cancelled.
func TestWatchNothing(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	NewTableKeeper(Options{}).Watch(ctx, WatchOptions{}, func() { t.Error("Watch reported a change, although there are no files") })
}

// Loading does not block on a named pipe.
func TestPipe(t *testing.T) {
	f := newFolder(t)
	f.must(syscall.Mkfifo(f.path("nets"), 0o600))
	if _, err := Load(Options{Networks: f.path("nets")}); err == nil || !strings.Contains(err.Error(), "nets: not a regular file") {
		t.Errorf("loading a special file gave %v, want: not a regular file", err)
	}
}

// A failed read that had the new file's stamp would never be repeated.
func TestFileThatAppearsDuringARead(t *testing.T) {
	f := newFolder(t)
	path := f.path("nets")
	for round := range 500 {
		created := make(chan error, 1)
		go func() { created <- os.WriteFile(path, nil, 0o600) }()
		var lastFailure stamp
		for len(created) == 0 {
			if _, s, err := readFile(path); err != nil {
				lastFailure = s
			}
			runtime.Gosched()
		}
		f.must(<-created)
		if lastFailure == stampOf(path) {
			t.Fatalf("round %d: a failed read has the stamp %+v of the new file, want that of a missing file", round, lastFailure)
		}
		f.must(os.Remove(path))
	}
}
