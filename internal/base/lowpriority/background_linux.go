package lowpriority

import (
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	shortSlice = 100 * time.Microsecond
	// workerNice is the nice value of workers outside the idle class. It gives them a scheduler
	// weight of 335 instead of the default 1,024 (sched_prio_to_weight).
	workerNice = 5

	schedBatch = 3 // see sched(7)
	schedIdle  = 5

	capSysNice = 23 // see capabilities(7)
)

// Run calls f on a low-priority thread and waits for it to return. maxIdleTime limits its time in
// the idle class.
func Run(maxIdleTime time.Duration, f func()) {
	var w workers
	defer time.AfterFunc(maxIdleTime, w.raise).Stop()
	var wg sync.WaitGroup
	wg.Go(func() {
		defer w.leave(w.yield())
		f()
	})
	wg.Wait()
}

// workers tracks low-priority threads.
type workers struct {
	mu      sync.Mutex
	threads []int // threads in the idle class
	late    bool  // the time limit has passed
}

// yield locks the calling goroutine to its thread, lowers the thread's priority if the kernel
// allows it, and returns the thread ID. The thread exits with the goroutine.
func (w *workers) yield() (thread int) {
	runtime.LockOSThread()
	thread = unix.Gettid()
	if !mayRaise() {
		setScheduling(thread, schedBatch, workerNice, shortSlice)
		return thread
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.late && setScheduling(thread, schedIdle, 0, 0) {
		w.threads = append(w.threads, thread)
	}
	return thread
}

// leave forgets an exiting thread, because its ID may be reused.
func (w *workers) leave(thread int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.threads = slices.DeleteFunc(w.threads, func(t int) bool { return t == thread })
}

// raise moves the workers out of the idle class.
func (w *workers) raise() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.late = true
	for _, thread := range w.threads {
		setScheduling(thread, schedBatch, workerNice, shortSlice)
	}
}

// setScheduling sets a thread's class, niceness and time slice (0 for the default), and reports
// whether it succeeded. A thread that is nicer already stays so, because only a privileged process may undo nice(1).
func setScheduling(thread int, class uint32, nice int32, slice time.Duration) bool {
	if current, err := unix.SchedGetAttr(thread, 0); err == nil {
		nice = max(nice, current.Nice)
	}
	attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: class, Nice: nice, Runtime: uint64(slice)}
	return unix.SchedSetAttr(thread, &attr, 0) == nil
}

// mayRaise reports whether the process can move a thread out of the idle class.
func mayRaise() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	return unix.Capget(&header, &data[0]) == nil && data[0].Effective>>capSysNice&1 != 0
}
