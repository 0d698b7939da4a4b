package process

import (
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// timerSlack is how late the kernel may end a timed sleep. A packet still wakes its thread at once.
// tests/bench/README.md compares other values.
const timerSlack = 4 * time.Millisecond

// RelaxTimers calms the runtime's sysmon thread. Whenever sysmon has taken the P from a thread that waits for datagrams,
// it sleeps 50 times for 20 µs. At everyday rates, that costs as much as the answers.
//
// Setting the slack of sysmon alone would need CAP_SYS_NICE, so all threads get it, and child processes inherit it.
// The call waits for every thread, so it must come before any work that can hang on a disk.
func RelaxTimers() {
	// A sandbox or a cgo build may refuse the call, which only costs CPU time.
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}
