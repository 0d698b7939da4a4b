package child

import (
	"os"
	"os/signal"
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReapOrphans reaps orphans from now on, if this is process 1.
func ReapOrphans() {
	if os.Getpid() == 1 {
		startReaping()
	}
}

func startReaping() {
	exited := make(chan os.Signal, 1)
	signal.Notify(exited, unix.SIGCHLD)
	go func() {
		for {
			own.update(func() { own.reaps = true })
			<-exited
		}
	}()
}

// reap stops at the first zombie that belongs to a command, because the kernel shows only one zombie at a time.
// That command's Wait reaps the rest.
func (f *family) reap() {
	for pid := firstZombie(); pid != 0 && f.waiting[pid] == 0; pid = firstZombie() {
		if _, err := unix.Wait4(pid, nil, unix.WNOHANG, nil); err != nil {
			return
		}
	}
}

// childInfo is the start of unix.Siginfo on 64-bit Linux, with the field si_pid that package unix hides.
type childInfo struct {
	_   [4]int32
	pid int32
}

// firstZombie returns a child that has exited, or 0. It does not reap the child.
func firstZombie() int {
	var info unix.Siginfo
	if unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil) != nil {
		return 0 // there are no children
	}
	return int((*childInfo)(unsafe.Pointer(&info)).pid)
}
