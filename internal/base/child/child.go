// Package child starts other programs, so that geodns can be process 1 of a container.
//
// Process 1 inherits every orphan, such as the children of a check script that was killed, and must reap them. A plain
// wait for any process would also take the exit codes that os/exec is waiting for.
//
// Invariant: every program is started through this package, which therefore knows what is not an orphan.
package child

import (
	"os/exec"
	"sync"
)

var own = family{waiting: map[int]int{}}

// family holds the processes that belong to an exec.Cmd.
type family struct {
	mu       sync.Mutex
	reaps    bool // set by ReapOrphans
	starting int  // calls of Start that do not know their process ID yet
	// waiting counts the commands for each process ID. The kernel can reuse an ID before Wait has returned.
	waiting map[int]int
}

// Start is cmd.Start. After a success, the caller must call Wait.
func Start(cmd *exec.Cmd) error {
	own.update(func() { own.starting++ })
	err := cmd.Start() // without the lock, because a file server can block it
	own.update(func() {
		own.starting--
		if err == nil {
			own.waiting[cmd.Process.Pid]++
		}
	})
	return err
}

// Wait is cmd.Wait.
func Wait(cmd *exec.Cmd) error {
	pid := cmd.Process.Pid
	err := cmd.Wait()
	own.update(func() {
		own.waiting[pid]--
		if own.waiting[pid] == 0 {
			delete(own.waiting, pid)
		}
	})
	return err
}

// Run is cmd.Run.
func Run(cmd *exec.Cmd) error {
	if err := Start(cmd); err != nil {
		return err
	}
	return Wait(cmd)
}

// update makes a change under the lock. The change may be what the orphans were waiting for, so it reaps them.
func (f *family) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	if f.reaps && f.starting == 0 {
		f.reap()
	}
}
