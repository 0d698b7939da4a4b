package zonedir

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Reading a large zone occupies a CPU for much of a second. To avoid delaying queries, readers run
// in the scheduler's idle class, where any waking thread preempts them. A busy machine would starve
// them, so after maxIdleTime they continue in short slices with at least a quarter of a CPU. Leaving the
// idle class needs CAP_SYS_NICE; without it, readers use short slices from the start.

const (
	maxIdleTime = 5 * time.Second
	shortSlice  = 100 * time.Microsecond
	// readerNice is the nice value of readers outside the idle class. It gives them a scheduler
	// weight of 335 instead of the default 1,024 (sched_prio_to_weight).
	readerNice = 5

	schedBatch = 3 // see sched(7)
	schedIdle  = 5

	capSysNice = 23 // see capabilities(7)
)

// readers tracks the threads that read zone files.
type readers struct {
	mu      sync.Mutex
	threads []int // threads in the idle class
	late    bool  // maxIdleTime has passed
}

// yield locks the calling goroutine to its thread, lowers the thread's priority if the kernel
// allows it, and returns the thread ID. The thread exits with the goroutine.
func (r *readers) yield() (thread int) {
	runtime.LockOSThread()
	thread = unix.Gettid()
	if !mayRaise() {
		setScheduling(thread, schedBatch, readerNice, shortSlice)
		return thread
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.late && setScheduling(thread, schedIdle, 0, 0) {
		r.threads = append(r.threads, thread)
	}
	return thread
}

// leave forgets an exiting thread, because its ID may be reused.
func (r *readers) leave(thread int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.threads = slices.DeleteFunc(r.threads, func(t int) bool { return t == thread })
}

// raise moves the readers out of the idle class.
func (r *readers) raise() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.late = true
	for _, thread := range r.threads {
		setScheduling(thread, schedBatch, readerNice, shortSlice)
	}
}

// setScheduling sets a thread's class, niceness and time slice (0 for the default), and reports
// whether it succeeded.
func setScheduling(thread int, class uint32, nice int32, slice time.Duration) bool {
	attr := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: class, Nice: nice, Runtime: uint64(slice)}
	return unix.SchedSetAttr(thread, &attr, 0) == nil
}

// mayRaise reports whether the process can move a thread out of the idle class.
func mayRaise() bool {
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	return unix.Capget(&header, &data[0]) == nil && data[0].Effective>>capSysNice&1 != 0
}

// takesLong reports whether reading the files is likely to take more than a few milliseconds.
// Shorter reads run at normal priority, because on a busy machine a starved thread can stall the
// garbage collector and therefore all queries.
func (d *Dir) takesLong(names []string) bool {
	const limit, perFile, perRecord = 256 << 10, 4 << 10, 32 // in octets of zone text
	var work int64
	for _, name := range names {
		if info, err := os.Stat(filepath.Join(d.path, name)); err == nil {
			work += info.Size()
		}
		if f := d.files[name]; f != nil {
			work += perRecord * int64(f.records) // covers $INCLUDE and $GENERATE
		}
		if work += perFile; work > limit {
			return true
		}
	}
	return false
}
