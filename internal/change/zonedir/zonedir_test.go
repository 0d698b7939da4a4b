package zonedir

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"geodns/internal/dns/zone"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// folder is a directory of zone files under test.
type folder struct {
	*testing.T
	at  string
	dir *Dir
	// served holds the zones that would be served, by name. A nil zone means SERVFAIL.
	served map[string]*zone.Zone
}

func newFolder(t *testing.T) *folder {
	t.Helper()
	f := &folder{T: t, at: filepath.Join(t.TempDir(), "zones"), served: map[string]*zone.Zone{}}
	f.mkdir(".")
	f.dir = New(f.at)
	f.dir.Quiet = time.Millisecond
	return f
}

func (f *folder) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *folder) path(name string) string { return filepath.Join(f.at, name) }

func (f *folder) mkdir(name string) { f.Helper(); f.must(os.MkdirAll(f.path(name), 0o755)) }

func (f *folder) write(name, text string) {
	f.Helper()
	f.must(os.WriteFile(f.path(name), []byte(text), 0o644))
}

func (f *folder) rename(old, new string) {
	f.Helper()
	f.must(os.Rename(f.path(old), f.path(new)))
}

func (f *folder) remove(name string) { f.Helper(); f.must(os.RemoveAll(f.path(name))) }

// link creates a symbolic link, or replaces it as a ConfigMap update does.
func (f *folder) link(to, name string) {
	f.Helper()
	_ = os.Remove(f.path(name + ".new"))
	f.must(os.Symlink(to, f.path(name+".new")))
	f.rename(name+".new", name)
}

// text returns a zone file with the given serial and number of addresses.
func text(serial, addresses int, lines ...string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "$TTL 300\n@ SOA ns1 hostmaster %d 3600 600 604800 60\n@ NS ns1\nns1 A 192.0.2.53\n", serial)
	for i := range addresses {
		fmt.Fprintf(&b, "h%d A 192.0.2.%d\n", i, i%250)
	}
	return b.String() + strings.Join(lines, "\n") + "\n"
}

// scan runs a scan and updates served. It returns one line per result, with the file, zone, outcome
// and violated rules.
func (f *folder) scan(o ScanOptions) string {
	f.Helper()
	results, err := f.dir.Scan(o)
	f.must(err)
	for _, want := range f.dir.States() {
		got := f.dir.StateOf(want.Zone)
		replaced := want.Loaded.IsZero() && !got.Loaded.IsZero() // a broken file has lost its zone
		if want.Zone != "" && !replaced && got != want {
			f.Errorf("the state of %s is %+v, want %+v", want.Zone, got, want)
		}
	}
	return f.publish(results)
}

func (f *folder) publish(results []Result) string {
	lines := make([]string, 0, len(results))
	for i := range results {
		r := &results[i]
		words := []string{filepath.Base(r.File)}
		name := "-"
		if r.Apex != "" {
			name = r.Apex.String()
		}
		words = append(words, name)
		switch {
		case r.Gone:
			words = append(words, "gone")
			delete(f.served, name)
		case r.Zone != nil:
			words = append(words, fmt.Sprint(r.Zone.Serial()))
			f.served[name] = r.Zone
		case r.Kept:
			words = append(words, "kept")
		default:
			words = append(words, "broken")
			if r.Apex != "" {
				f.served[name] = nil
			}
		}
		for _, found := range r.Findings {
			words = append(words, found.Rule)
		}
		lines = append(lines, strings.Join(words, " "))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (f *folder) expect(o ScanOptions, want ...string) {
	f.Helper()
	if got := f.scan(o); got != strings.Join(want, "\n") {
		f.Errorf("scan gave\n%s\nwant\n%s", got, strings.Join(want, "\n"))
	}
}

// changed scans all files and checks the results.
func (f *folder) changed(want ...string) {
	f.Helper()
	f.expect(ScanOptions{}, want...)
}

func TestNewChangedGone(t *testing.T) {
	f := newFolder(t)
	f.changed()
	f.write("a.test.zone", text(1, 1))
	f.write("b.test.zone", text(1, 1))
	f.write(".hidden.zone", "nonsense")
	f.write("notes.txt", "nonsense")
	f.mkdir("dir.zone")
	f.changed("a.test.zone a.test. 1", "b.test.zone b.test. 1")
	f.changed()
	f.expect(ScanOptions{All: true}, "a.test.zone a.test. 1", "b.test.zone b.test. 1")

	f.write("a.test.zone", text(2, 2))
	f.write("c.test.zone", text(1, 1))
	f.remove("b.test.zone")
	f.changed("a.test.zone a.test. 2", "b.test.zone b.test. gone", "c.test.zone c.test. 1")
	f.changed()
}

// Only the named files are scanned.
func TestSome(t *testing.T) {
	f := newFolder(t)
	for _, name := range []string{"a.test.zone", "b.test.zone", "c.test.zone"} {
		f.write(name, text(1, 1))
	}
	some := func(names ...string) ScanOptions { return ScanOptions{Names: names} }
	f.expect(some("a.test.zone", "../zones/b.test.zone", "no.test.zone", "notes.txt", ".c.test.zone"), "a.test.zone a.test. 1")
	f.changed("b.test.zone b.test. 1", "c.test.zone c.test. 1")
	f.write("a.test.zone", text(2, 1))
	f.write("b.test.zone", text(2, 1))
	f.remove("c.test.zone")
	f.expect(some("b.test.zone"), "b.test.zone b.test. 2")
	f.expect(some("b.test.zone"))
	f.expect(some("c.test.zone"), "c.test.zone c.test. gone")
	f.expect(some("c.test.zone"))
	f.changed("a.test.zone a.test. 2")
}

func TestBrokenKeepsTheLast(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 1))
	f.write("b.test.zone", text(1, 1, "www A nonsense"))
	f.changed("a.test.zone a.test. 1", "b.test.zone b.test. broken address")
	f.write("a.test.zone", text(2, 1, "www A nonsense"))
	f.changed("a.test.zone a.test. kept address")
	f.changed() // The same result is not reported twice.
	f.write("a.test.zone", "")
	f.changed("a.test.zone a.test. kept no-soa")
	f.write("a.test.zone", text(3, 1))
	f.write("b.test.zone", text(2, 1))
	f.changed("a.test.zone a.test. 3", "b.test.zone b.test. 2")
	f.write("a.test.zone", text(4, 1, "www A nonsense"))
	f.scan(ScanOptions{})
	f.remove("a.test.zone")
	f.changed("a.test.zone a.test. gone")
}

func TestAnotherApex(t *testing.T) {
	f := newFolder(t)
	moved := func(to string, serial int) string { return "$ORIGIN " + to + "\n" + text(serial, 1) }
	f.write("a.test.zone", text(1, 1))
	f.changed("a.test.zone a.test. 1")
	f.write("a.test.zone", moved("other.test.", 1))
	f.changed("a.test.zone a.test. kept other-zone")
	f.write("a.test.zone", text(2, 1))
	f.changed("a.test.zone a.test. 2")

	// Files that are not named after their zones can swap zones.
	f.write("b.zone", moved("b.test.", 7))
	f.write("c.zone", moved("c.test.", 1))
	f.changed("b.zone b.test. 7", "c.zone c.test. 1")
	f.write("b.zone", moved("c.test.", 2))
	f.write("c.zone", moved("b.test.", 8))
	f.changed("b.zone c.test. 2", "c.zone b.test. 8")
	f.write("b.zone", moved("c.tset.", 3))
	f.changed("b.zone c.test. kept other-zone")
	// A file with a different name takes over the zone.
	f.rename("c.zone", "z.test.zone")
	f.changed("z.test.zone b.test. 8")
	// A file may always define the zone that it is named after.
	f.write("z.test.zone", text(9, 1))
	f.changed("z.test.zone b.test. gone", "z.test.zone z.test. 9")
}

func TestTwoFilesOneZone(t *testing.T) {
	f := newFolder(t)
	same := "$ORIGIN same.test.\n"
	f.write("b.zone", same+text(1, 1))
	f.write("c.zone", same+text(2, 1))
	f.changed("b.zone same.test. 1", "c.zone - broken zone-twice")
	f.changed()
	// The current file keeps the zone, even though the other file sorts first.
	f.write("a.zone", same+text(3, 1))
	f.expect(ScanOptions{All: true}, "a.zone - broken zone-twice", "b.zone same.test. 1", "c.zone - broken zone-twice")
	f.changed()
	// Removing the file passes the zone to the next one, even if only the removed file is scanned.
	f.remove("b.zone")
	f.expect(ScanOptions{Names: []string{"b.zone"}}, "a.zone same.test. 3", "c.zone - broken zone-twice")
	// A file that tries to define another file's zone keeps its previous zone.
	f.write("d.zone", "$ORIGIN d.test.\n"+text(5, 1))
	f.changed("d.zone d.test. 5")
	f.write("d.zone", same+text(6, 1))
	f.changed("d.zone d.test. kept zone-twice")
	if z := f.served["d.test."]; z == nil || z.Serial() != 5 {
		t.Error("d.test. is gone")
	}
	f.remove("a.zone")
	f.remove("c.zone")
	f.changed("d.zone d.test. gone", "d.zone same.test. 6")
}

// A broken file loses its zone to a valid file.
func TestBrokenYields(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", "nonsense")
	if got := f.scan(ScanOptions{}); !strings.HasPrefix(got, "a.test.zone a.test. broken") {
		t.Errorf("scan of an invalid file = %q, want a.test. broken", got)
	}
	f.write("b.zone", "$ORIGIN a.test.\n"+text(1, 1))
	if got := f.scan(ScanOptions{}) + "\n" + f.scan(ScanOptions{}); !strings.Contains(got, "b.zone a.test. 1") || !strings.Contains(got, "a.test.zone - broken") || !strings.Contains(got, "zone-twice") {
		t.Errorf("scans after a valid file for the same zone = %q, want b.zone served, and a.test.zone refused as zone-twice", got)
	}
	f.changed()
}

func TestUnreadable(t *testing.T) {
	f := newFolder(t)
	f.write("a.test.zone", text(1, 1))
	f.must(os.Symlink("nowhere", f.path("dangling.test.zone")))
	f.must(os.Symlink("loop.test.zone", f.path("loop.test.zone")))
	f.mkdir("somewhere")
	f.must(os.Symlink("somewhere", f.path("dir.test.zone")))
	f.write("bad..name.zone", text(1, 1))
	f.changed("a.test.zone a.test. 1", "bad..name.zone - broken file-name origin-missing origin-missing origin-missing origin-missing",
		"dangling.test.zone dangling.test. broken unreadable", "dir.test.zone dir.test. broken unreadable", "loop.test.zone loop.test. broken unreadable")
	f.changed()
	f.write("nowhere", text(3, 1))
	f.changed("dangling.test.zone dangling.test. 3")
	f.remove("nowhere")
	f.changed("dangling.test.zone dangling.test. kept unreadable")
	if _, err := New(f.path("missing")).Scan(ScanOptions{All: true}); err == nil || !strings.Contains(err.Error(), "zones directory") {
		t.Errorf("no error for a directory that isn't there: %v", err)
	}
	// Nothing changes if the directory disappears briefly.
	f.must(os.Rename(f.at, f.at+".away"))
	if _, err := f.dir.Scan(ScanOptions{}); err == nil {
		t.Error("the scan of a removed directory succeeded, want an error")
	}
	f.must(os.Rename(f.at+".away", f.at))
	f.changed()
}

// The ctime, size and inode reveal changes that the mtime misses.
func TestRacyTimes(t *testing.T) {
	f := newFolder(t)
	at := time.Now().Add(-time.Hour)
	same := func(name string) { f.Helper(); f.must(os.Chtimes(f.path(name), at, at)) }
	f.write("a.test.zone", text(1, 1))
	same("a.test.zone")
	f.changed("a.test.zone a.test. 1")
	f.write("a.test.zone", text(2, 1)) // same size as before
	same("a.test.zone")
	f.changed("a.test.zone a.test. 2")
	f.write("next", text(3, 1))
	same("next")
	f.rename("next", "a.test.zone")
	f.changed("a.test.zone a.test. 3")

	// A file that was written just before it was read is read again, even if its stamp is
	// unchanged.
	st := f.dir.files["a.test.zone"].stamps
	if len(st) != 1 || !st[0].young {
		t.Fatalf("stamps are %+v, want a young one", st)
	}
	f.write("a.test.zone", text(4, 1))
	info, err := os.Stat(f.path("a.test.zone"))
	f.must(err)
	st[0] = stampOf("a.test.zone", info).readAt(time.Now())
	f.changed("a.test.zone a.test. 4")
	old := stampOf("a.test.zone", info).readAt(time.Now().Add(time.Hour))
	if old.young || !old.same(st[0]) {
		t.Errorf("after an hour the stamp is %+v", old)
	}
}

func TestReadFile(t *testing.T) {
	f := newFolder(t)
	f.write("inc.txt", "www A 192.0.2.1\n")
	f.write("a.test.zone", text(1, 1, "$INCLUDE inc.txt"))
	r := ReadFile(f.path("a.test.zone"))
	if r.Broken() || r.Stats.Records != 5 || r.Zone.Serial() != 1 {
		t.Errorf("ReadFile() = %+v, want serial 1 with 5 records", r)
	}
	if r := ReadFile(f.path("no/such.zone")); !r.Broken() || len(r.Findings) != 1 {
		t.Errorf("ReadFile in a missing directory = %+v, want one error", r)
	}
	if r := ReadFile(f.path("such.zone")); !r.Broken() || len(r.Findings) != 1 {
		t.Errorf("ReadFile of a missing file = %+v, want one error", r)
	}
}

func itoa(n int) string { return strconv.Itoa(n) }
