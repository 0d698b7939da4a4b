package zonedir

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/osfile"
)

// inGit returns a folder in a git work tree, with the zones a, b and c already read.
func inGit(t *testing.T) *folder {
	f := newFolder(t)
	f.dir.ShrinkLimit = 0
	f.mkdir("../.git")
	for _, name := range []string{"a", "b", "c"} {
		f.write(name+".test.zone", text(1, 1))
	}
	f.scan(ScanOptions{})
	return f
}

// checkout begins to replace b.test.zone as git does, and finishes a second later.
func (f *folder) checkout() {
	f.write("../.git/index.lock", "")
	f.remove("b.test.zone")
	done := make(chan struct{})
	f.Cleanup(func() { <-done })
	time.AfterFunc(time.Second, func() {
		defer close(done)
		f.write("b.test.zone", text(2, 1))
		f.rename("../.git/index.lock", "../.git/index")
	})
}

// Regression: the second check for a deleted file ignored git's lock, so a zone was removed while
// the next checkout was replacing its file.
func TestCheckoutDuringSecondLook(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.dir.Quiet = DefaultQuiet
		f.remove("a.test.zone")
		time.AfterFunc(DefaultQuiet/2, f.checkout)
		f.changed("a.test.zone a.test. gone", "b.test.zone b.test. 2")
	})
}

// Regression: on a busy machine, reading alone used up the scan's timeout. An active git lock was
// then treated as stale, and a deleted file was reported as still being written.
func TestCheckoutDuringSlowScan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		s, err := f.dir.begin(ScanOptions{})
		f.must(err)
		defer s.root.Close()
		time.Sleep(f.dir.Patience + time.Second)
		f.checkout()
		f.remove("a.test.zone")
		got := s.read([]string{"a.test.zone", "b.test.zone"})
		if !got[0].absent {
			t.Errorf("the deleted file is not gone: %v", got[0].Findings)
		}
		if z := got[1].Zone; z == nil || z.Serial() != 2 {
			t.Errorf("the replaced file was not read: %v", got[1].Findings)
		}
	})
}

// Regression: a batch that closed in the middle of a checkout was served without the other files.
func TestPartialBatchCoversCheckout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.checkout()
		f.write("a.test.zone", text(2, 1))
		only := ScanOptions{Names: []string{"a.test.zone"}}
		f.expect(only, "a.test.zone a.test. 2", "b.test.zone b.test. 2")
		f.write("c.test.zone", text(2, 1))
		f.expect(only)
	})
}

// Regression: the lock of a checkout that took longer than Patience was treated as stale.
func TestLongCheckout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.dir.Patience = time.Second / 2
		f.checkout()
		for i := range time.Duration(3) {
			time.AfterFunc((i+1)*time.Second/4, func() { f.must(os.Chtimes(f.at, time.Now(), time.Now())) })
		}
		f.changed("b.test.zone b.test. 2")
	})
}

// Regression: files read before a checkout were served with files read after it.
func TestCheckoutWhileReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.write("a.test.zone", text(2, 1))
		f.write("b.test.zone", text(7, 1))
		f.write("c.test.zone", text(2, 1)+"; the scan waits for the end of this line")
		time.AfterFunc(time.Second/2, func() {
			f.checkout()
			f.write("c.test.zone", text(2, 1))
			f.write("d.test.zone", text(2, 1))
		})
		f.changed("a.test.zone a.test. 2", "b.test.zone b.test. 2", "c.test.zone c.test. 2", "d.test.zone d.test. 2")
	})
}

// The watcher waits for a short checkout, so that the scan need not examine the other files.
func TestShortCheckoutScansOnlyItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		w := &Watcher{dir: f.dir, o: WatchOptions{Most: time.Minute}.withDefaults(), settled: time.NewTimer(time.Hour), names: []string{"b.test.zone"}}
		f.write("c.test.zone", text(2, 1)) // only a full scan finds this
		f.checkout()
		for w.touch(); !w.due(); w.checkGit() {
			<-w.settled.C
		}
		f.expect(w.batch(), "b.test.zone b.test. 2")
	})
}

// Regression: on an overloaded machine, the lock of a running git was treated as stale, and
// its final write as the start of another checkout.
func TestStalledCheckout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.dir.Patience = time.Second / 20
		f.checkout()
		lock, err := os.Create(f.path("../.git/index.lock"))
		f.must(err)
		defer lock.Close()
		if _, known := osfile.Writing(lock); !known {
			t.Skip("the file system has no leases")
		}
		time.AfterFunc(time.Second/2, func() { _, _ = lock.WriteString("the new index") })
		f.write("a.test.zone", text(2, 1))
		f.expect(ScanOptions{Names: []string{"a.test.zone"}}, "a.test.zone a.test. 2", "b.test.zone b.test. 2")
	})
}

// Regression: if git's index had changed, forcing one file lifted the shrink limit for all files.
func TestForceCoversOnlyItsFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := inGit(t)
		f.dir.ShrinkLimit = DefaultShrinkLimit
		f.write("c.test.zone", text(2, 20))
		f.changed("c.test.zone c.test. 2")
		f.write("c.test.zone", text(3, 0))
		f.changed("c.test.zone c.test. kept shrink-limit")
		f.checkout()
		f.expect(ScanOptions{Names: []string{"a.test.zone"}, Force: true})
		f.expect(ScanOptions{Names: []string{"a.test.zone"}}, "b.test.zone b.test. 2")
	})
}
