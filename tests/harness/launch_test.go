//go:build linux

package harness

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

// Regression: a server was killed when another goroutine locked the thread that had launched it, and ended.
func TestProgramOutlastsTheLaunchingThread(t *testing.T) {
	m := NewMachine(t, "sleeper", "")
	ended := make(chan int)
	var launch func()
	launch = func() {
		runtime.LockOSThread()
		if isMain := syscall.Gettid() == os.Getpid(); isMain { // Go never ends that one
			go launch()
			return
		}
		m.LaunchProgram("env", "sleep", "600")
		ended <- syscall.Gettid()
	}
	go launch()
	thread := fmt.Sprint("/proc/self/task/", <-ended)
	Await(t, "the thread has ended", func() bool {
		_, err := os.Stat(thread)
		return err != nil
	})
	_ = syscall.Kill(m.Pid(), syscall.SIGTERM)
	if err := m.AwaitExit(); !strings.Contains(fmt.Sprint(err), "terminated") {
		t.Errorf("the program ended with %v, want it to run until it is terminated", err)
	}
}
