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

// Regression: a file was served in part once its writer had been idle for a minute.
func TestIdleWriterHoldsItsFile(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	w := f.rewrite("a.test.zone", text(2, 1))
	info, err := w.Stat()
	f.must(err)
	a := &attempt{loader: newLoader(&scan{Dir: f.dir, quiet: DefaultQuiet}), began: time.Now().Add(24 * time.Hour), pastDeadline: true}
	if a.note(w, "a.test.zone", info); !a.writer {
		t.Error("after a day without a write, the open file counts as finished, want it held")
	}
}

// Regression: a rename, or the close of another program, made a file without a lease count as finished.
func TestOpenFileStaysHeld(t *testing.T) {
	now := time.Now()
	for name, begin := range map[string]func(f *watched) *os.File{
		"renamed": func(f *watched) *os.File {
			w := f.rewrite("new.tmp", text(2, 1))
			f.rename("new.tmp", "a.test.zone")
			return w
		},
		"renamed twice, from another folder": func(f *watched) *os.File {
			w := f.rewrite("parts/new.tmp", text(2, 1))
			f.rename("parts/new.tmp", "new.tmp")
			f.rename("new.tmp", "a.test.zone")
			return w
		},
		"touched": func(f *watched) *os.File {
			w := f.rewrite("a.test.zone", text(2, 1))
			other := f.held("a.test.zone")
			f.must(os.Chtimes(other.Name(), now, now))
			f.must(other.Close())
			return w
		},
		"opened in a folder that is not watched": func(f *watched) *os.File {
			w := f.rewrite("../new.tmp", "")
			f.rename("../new.tmp", "a.test.zone")
			f.add(w, text(2, 1))
			return w
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newForeignFolder(t, WatchOptions{Mode: Off})
			w := begin(f)
			f.changed(stillWritten)
			f.changed()
			f.must(w.Close())
			f.changed("a.test.zone a.test. 2")
		})
	}
}

// Setting only the modification time causes the event of a write, and no close follows.
func TestNewTimeHoldsNothingBack(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	setTime := func(name string) { f.must(os.Chtimes(f.path(name), time.Time{}, time.Now().Add(-time.Hour))) }
	setTime("a.test.zone")
	f.changed()

	f.write("a.test.zone", text(2, 2))
	setTime("a.test.zone")
	f.changed("a.test.zone a.test. 2")

	f.write("new.tmp", text(3, 3))
	setTime("new.tmp")
	f.rename("new.tmp", "a.test.zone")
	f.changed("a.test.zone a.test. 3")
}

// cp -p sets the times before it closes the file, which a reader may have opened just then.
func TestReadersHoldNothingBack(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	open := func() *os.File {
		r, err := os.Open(f.path("a.test.zone"))
		f.must(err)
		f.Cleanup(func() { _ = r.Close() })
		return r
	}
	finish := func(w *os.File) {
		f.must(os.Chtimes(w.Name(), time.Now(), time.Now()))
		f.must(w.Close())
	}
	w := f.rewrite("a.test.zone", text(2, 1))
	brief := open()
	finish(w)
	f.must(brief.Close())
	f.changed("a.test.zone a.test. 2")

	open()
	finish(f.rewrite("a.test.zone", text(3, 1)))
	f.changed("a.test.zone a.test. 3")
}

func TestOpenIncludeIsNamed(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	f.rewrite("parts/hosts", "two A 192.0.2.2\n")
	f.changed(stillWritten)
	if got := f.dir.StateOf("a.test.").First.Message; !strings.Contains(got, "parts/hosts") {
		t.Errorf("the finding is %q, want it to name parts/hosts", got)
	}
}

// A file that stays open must not delay the other zones at each scan.
func TestHeldFileDelaysNoScan(t *testing.T) {
	f := newForeignFolder(t, WatchOptions{Mode: Off})
	f.rewrite("a.test.zone", text(2, 1))
	f.changed(stillWritten)
	l := newLoader(&scan{Dir: f.dir})
	l.root, _ = os.OpenRoot(f.at)
	defer l.root.Close()
	if r := l.load("a.test.zone", time.Time{}); r.busy {
		t.Error("the next scan waits for the writer again, want it to go on")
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

// A server that starts during a write has seen no event, and may have no other version of the zone.
func TestStartDuringWrite(t *testing.T) {
	for isStored, want := range map[bool]string{true: stillWritten, false: "a.test.zone a.test. broken being-written"} {
		f := newFolder(t)
		f.dir.Patience = 20 * time.Millisecond
		w := f.rewrite("a.test.zone", text(2, 1))
		f.must(f.dir.Preload())
		if isStored {
			f.dir.Expect("a.test.zone", "\x01a\x04test\x00", 4)
		}
		defer f.dir.Watch(WatchOptions{Mode: Off, Writers: true}).Close()
		f.changed(want)
		f.must(w.Close())
		if finished, _ := f.dir.writers.Poll(); !finished {
			t.Error("the close starts no scan, want one")
		}
		f.changed("a.test.zone a.test. 2")
	}
}
