package zonedir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// TestYield checks a reader's scheduling class in the kernel. yield lowers it and raise lifts it
// again, if permitted. Threads that start after raise or have already left are unaffected.
func TestYield(t *testing.T) {
	var r readers
	done := make(chan struct{})
	go func() { // the thread exits with the goroutine
		defer close(done)
		thread := r.yield()
		low := schedBatch
		if mayRaise() {
			low = schedIdle
		}
		expectClass(t, thread, low)
		if low == schedIdle {
			r.raise()
			expectClass(t, thread, schedBatch)
		}
		r.leave(thread)
		if len(r.threads) != 0 {
			t.Errorf("%v are kept of threads that left", r.threads)
		}
	}()
	<-done
}

func expectClass(t *testing.T, thread, want int) {
	t.Helper()
	attr, err := unix.SchedGetAttr(thread, 0)
	if err != nil {
		t.Error(err)
		return
	}
	if int(attr.Policy) != want {
		t.Errorf("the thread is of the scheduler's class %d, want %d", attr.Policy, want)
	}
}

func TestOnlyLongReadsYield(t *testing.T) {
	d := New(t.TempDir())
	for name, size := range map[string]int{"small": 2000, "large": 1 << 20, "includes": 50} {
		if err := os.WriteFile(filepath.Join(d.path, name), make([]byte, size), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	d.Expect("includes", []byte{0}, 100_000)
	for names, want := range map[string]bool{"small": false, "small large": true, "includes": true, strings.Repeat("small ", 100): true} {
		if got := d.takesLong(strings.Fields(names)); got != want {
			t.Errorf("%s: takes long: %t, want %t", names, got, want)
		}
	}
}
