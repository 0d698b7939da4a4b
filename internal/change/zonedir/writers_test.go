package zonedir

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

const stillWritten = "a.test.zone a.test. kept being-written"

// newForeignFolder returns a served zone whose files allow no lease, like those of another user.
func newForeignFolder(t *testing.T, o WatchOptions) *watched {
	t.Helper()
	f := newFolder(t)
	f.dir.tryLease = func(*os.File) (open, known bool) { return false, false }
	f.dir.Patience = 20 * time.Millisecond
	f.mkdir("parts")
	f.mkdir("../elsewhere")
	f.write("parts/hosts", "one A 192.0.2.1\n")
	f.write("a.test.zone", text(1, 1, "$INCLUDE parts/hosts"))
	f.write("../elsewhere/b", text(1, 1))
	f.link("../elsewhere/b", "b.test.zone")
	o.Writers = true
	return f.watch(o)
}

// rewrite opens a file as the shell's ">" does, and writes its first part.
func (f *folder) rewrite(name, part string) *os.File {
	f.Helper()
	w, err := os.Create(f.path(name))
	f.must(err)
	f.Cleanup(func() { _ = w.Close() })
	f.add(w, part)
	return w
}

// Regression: without a lease, a writer's pause of 0.1 seconds made its file count as complete.
func TestWritersWithoutLeases(t *testing.T) {
	const line = "two A 192.0.2.2\n"
	for _, c := range []struct {
		name, file, part string
		deleted, detect  bool
		during, after    string
	}{
		{name: "zone file", file: "a.test.zone", part: text(2, 1), during: stillWritten, after: "a.test.zone a.test. 2"},
		{name: "created again", file: "a.test.zone", part: text(2, 1), deleted: true, during: stillWritten, after: "a.test.zone a.test. 2"},
		{name: "detected", file: "a.test.zone", part: text(2, 1), detect: true, during: stillWritten, after: "a.test.zone a.test. 2"},
		{name: "include", file: "parts/hosts", part: line, during: stillWritten, after: "a.test.zone a.test. 1"},
		{name: "emptied include", file: "parts/hosts", during: stillWritten, after: "a.test.zone a.test. 1"},
		{name: "new empty include", file: "parts/hosts", deleted: true, during: stillWritten, after: "a.test.zone a.test. 1"},
		{name: "link", file: "../elsewhere/b", part: text(2, 1), during: "b.test.zone b.test. kept being-written", after: "b.test.zone b.test. 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newForeignFolder(t, WatchOptions{Mode: Off})
			f.dir.SetLayout(Layout{Detect: c.detect})
			if c.deleted {
				f.remove(c.file)
			}
			w := f.rewrite(c.file, c.part)
			f.changed(c.during)
			f.add(w, "last A 192.0.2.3\n")
			f.must(w.Close())
			f.changed(c.after)
		})
	}
}

func TestFinishedFilesDoNotWait(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	f.write("new", text(2, 1))
	f.remove("a.test.zone")
	f.must(os.Link(f.path("new"), f.path("a.test.zone")))
	f.changed("a.test.zone a.test. 2")

	stuck := f.rewrite("a.test.zone", text(3, 1))
	f.write("next", text(4, 1))
	f.rename("next", "a.test.zone")
	f.add(stuck, "; this file has been replaced\n")
	f.changed("a.test.zone a.test. 4")
}

// A file that stays open must not hold its zone back for ever.
func TestIdleWriterIsPassed(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	w := f.rewrite("a.test.zone", text(2, 1))
	info, err := w.Stat()
	f.must(err)
	for idle, want := range map[time.Duration]bool{openFileWait / 2: true, 2 * openFileWait: false} {
		a := &attempt{loader: newLoader(&scan{Dir: f.dir, quiet: DefaultQuiet}), began: time.Now().Add(idle), pastDeadline: true}
		if a.note(w, "a.test.zone", info); a.writer != want {
			t.Errorf("after %v without a write, the file counts as being written: %t, want %t", idle, a.writer, want)
		}
	}
}

func TestLostCloseHoldsNothingBack(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	limit, err := os.ReadFile("/proc/sys/fs/inotify/max_queued_events")
	f.must(err)
	var events int
	if _, err := fmt.Sscan(string(limit), &events); err != nil || events > 1<<17 {
		t.Skipf("the queue of %s events is too long to fill", strings.TrimSpace(string(limit)))
	}
	w := f.rewrite("a.test.zone", text(2, 1))
	others := []*os.File{f.held("one.log"), f.held("two.log")} // the kernel merges equal events in a row
	for i := range events {
		f.add(others[i%2], "x")
	}
	f.must(w.Close())
	f.changed("a.test.zone a.test. 2")
}

// Closing a file causes no event of fsnotify.
func TestCloseStartsScan(t *testing.T) {
	f := newForeignFolder(t, quick())
	w := f.rewrite("a.test.zone", text(2, 1))
	f.changed(stillWritten)
	f.calm()
	f.must(w.Close())
	f.until("a.test. 2", "b.test. 1")
}

// A start prefers the stored version to a file that is still open.
func TestStartDuringWrite(t *testing.T) {
	f := newFolder(t)
	f.dir.Patience = 20 * time.Millisecond
	w := f.rewrite("a.test.zone", text(2, 1))
	f.must(f.dir.Preload())
	f.dir.Expect("a.test.zone", "\x01a\x04test\x00", 4)
	f.changed(stillWritten)
	f.must(w.Close())
	f.changed("a.test.zone a.test. 2")
}
