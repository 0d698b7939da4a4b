package primarybyetcd

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

// withBuiltIn is the argument of configure for a fleet that runs etcd itself.
const withBuiltIn = "fleet:\n  etcd: {built-in: true}\n"

// protectedWithin is the limit of the measuring run for protection to return after a repair, with the built-in etcd.
const protectedWithin = time.Minute

// startWithoutPromote starts a new fleet that finds its first primary by itself.
func (c *cluster) startWithoutPromote() {
	c.Helper()
	for _, s := range c.servers {
		s.startServer()
	}
	for _, s := range c.servers {
		s.awaitAnswers()
	}
}

// signalChildren signals the built-in etcd in a server's process group, and reports whether one runs.
func signalChildren(group int, sig syscall.Signal) (found bool) {
	for _, pid := range childrenOf(group) {
		found = syscall.Kill(pid, sig) == nil || found
	}
	return found
}

// childrenOf returns the processes of the built-in etcd in a server's process group.
func childrenOf(group int) (pids []int) {
	if group == 0 {
		return nil
	}
	processes, _ := os.ReadDir("/proc")
	for _, p := range processes {
		pid, err := strconv.Atoi(p.Name())
		if err != nil {
			continue
		}
		if its, _ := syscall.Getpgid(pid); its != group {
			continue
		}
		words, _ := os.ReadFile("/proc/" + p.Name() + "/cmdline")
		if bytes.Contains(words, []byte("\x00etcd-server\x00")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// signalChild waits until the server runs its built-in etcd, and signals that.
func (m *machine) signalChild(sig syscall.Signal) {
	m.c.Helper()
	m.c.await(m.Name+" runs etcd", func() error {
		if !signalChildren(m.Group, sig) {
			return errors.New("its process group has no etcd-server")
		}
		return nil
	})
}

// freezeChild freezes the built-in etcd, and each one that the running server starts instead, until releaseChild.
func (m *machine) freezeChild() {
	group := m.Group
	signalChildren(group, syscall.SIGSTOP)
	m.stopFreezing = harness.Repeat(m.c, 100*time.Millisecond, func(int) { signalChildren(group, syscall.SIGSTOP) })
}

// releaseChild ends freezeChild with SIGCONT or SIGKILL. It does nothing if the child is not frozen.
func (m *machine) releaseChild(sig syscall.Signal) {
	if m.stopFreezing == nil {
		return
	}
	m.stopFreezing()
	m.stopFreezing = nil
	signalChildren(m.Group, sig)
}

var setEvent = regexp.MustCompile(`"event":"(in-sync-set-changed|standby-late|primary-changed)".*`)

// loggedBeingAlone is wasAlone for the built-in etcd, which a test cannot read. A late standby counts as removed,
// because the server may have been lost between its write to etcd and its next log line.
func (m *machine) loggedBeingAlone() bool {
	events := setEvent.FindAllStringSubmatch(m.WholeLog(), -1)
	if len(events) == 0 {
		return false
	}
	last := events[len(events)-1]
	return last[1] == "standby-late" || strings.Contains(last[0], `"set":["`+m.Name+`"]`)
}

// awaitSettled is awaitProtected after a change that the status may not have noticed yet. It also returns how long
// after the change the fleet was last seen without protection.
func (c *cluster) awaitSettled(changed time.Time) (role *control.Role, took time.Duration) {
	c.Helper()
	c.await("the fleet is protected", func() (err error) {
		asked := time.Since(changed)
		if role, err = c.protectedRole(); err != nil {
			took = time.Since(changed)
			return err
		}
		if asked < noticedWithin {
			return fmt.Errorf("the change is only %v old", asked)
		}
		return nil
	})
	return role, took
}

// limitRepair enforces protectedWithin.
func (c *cluster) limitRepair(what string, took time.Duration) {
	if measuring && c.builtIn && took > protectedWithin {
		c.Errorf("%s %s: protected %v after the repair, want at most %v", clock(time.Now()), what, took, protectedWithin)
	}
}
