package lowpriority

import (
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// TestYield checks a worker's scheduling class in the kernel. yield lowers it and raise lifts it
// again, if permitted. Threads that start after raise or have already left are unaffected.
func TestYield(t *testing.T) {
	var w workers
	done := make(chan struct{})
	go func() { // the thread exits with the goroutine
		defer close(done)
		thread := w.yield()
		low := schedBatch
		if mayRaise() {
			low = schedIdle
		}
		expectClass(t, thread, low)
		if low == schedIdle {
			w.raise()
			expectClass(t, thread, schedBatch)
		}
		w.leave(thread)
		if len(w.threads) != 0 {
			t.Errorf("threads %v are still tracked after they ended, want none", w.threads)
		}
	}()
	<-done
}

// Regression: under nice, a worker asked for a higher priority than its process had. Root got it, and other users stayed in the normal class.
func TestYieldUnderNice(t *testing.T) {
	const nicest = 19
	runtime.LockOSThread() // the thread exits with the test
	if err := unix.Setpriority(unix.PRIO_PROCESS, unix.Gettid(), nicest); err != nil {
		t.Fatal(err)
	}
	var w workers
	thread := w.yield()
	w.raise()
	expectClass(t, thread, schedBatch)
	if attr, err := unix.SchedGetAttr(thread, 0); err != nil || attr.Nice != nicest {
		t.Errorf("the thread has %+v (%v), want the nice value %d", attr, err, nicest)
	}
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
