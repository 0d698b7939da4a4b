package harness

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// AwaitGroup waits until every thread of a process group has exited, and so released its files.
// Zombies count as exited, since process 1 of a container may never reap them.
func AwaitGroup(group int) error {
	running := func(path string) bool {
		stat, _ := os.ReadFile(path)
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:])) // state, parent, group
		return len(fields) > 2 && fields[0] != "Z" && fields[2] == strconv.Itoa(group)
	}
	var processes []os.DirEntry
	var err error
	if !Within(time.Minute, 10*time.Millisecond, func() bool {
		processes, err = os.ReadDir("/proc")
		return !slices.ContainsFunc(processes, func(p os.DirEntry) bool {
			pid, _ := strconv.Atoi(p.Name())
			if its, _ := syscall.Getpgid(pid); its != group { // reading all threads takes minutes on a starved machine
				return false
			}
			threads, _ := filepath.Glob("/proc/" + p.Name() + "/task/*/stat")
			for _, path := range threads {
				// On a busy machine, a thread in the idle class can wait a minute for its turn to exit.
				thread, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
				_ = unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: unix.SCHED_NORMAL, Nice: urgentNice}, 0)
			}
			return slices.ContainsFunc(threads, running)
		})
	}) {
		return fmt.Errorf("process group %d is still running", group)
	}
	return err
}
