package gitdir

import (
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	timerUnit = "geodns-pull.timer"
	// TimerCommand shows why the pull of a checkout is overdue.
	TimerCommand = "systemctl status " + timerUnit
	// overdueAfter is generous, because the timer fires every minute.
	overdueAfter = 15 * time.Minute

	// pulledDir is the only directory that the timer's service may write.
	pulledDir    = "etc/geodns"
	adminUnits   = "etc/systemd/system"
	runtimeUnits = "run/systemd/system"
)

// started is when this process began. After a boot, the last pull is old although the timer works.
var started = time.Now()

// Observe is like Read, but also counts it as a failure if the timer has stopped pulling. It is for the server.
func Observe(path string) State { return observe("/", path, time.Now(), time.Since(started)) }

// observe is Observe on a machine whose files are below root.
func observe(root, path string, now time.Time, uptime time.Duration) State {
	s := Read(path)
	if s.Failure != "" || uptime < overdueAfter {
		return s
	}
	top, dir := Locate(path)
	if dir == "" {
		return s
	}
	last := now.Add(-uptime)
	if info, err := os.Stat(filepath.Join(dir, pullFile)); err == nil { // every pull replaces the file
		last = info.ModTime()
	}
	if now.Sub(last) < overdueAfter || !timerPulls(root, top) || timerIsEdited(root) {
		return s
	}
	s.Failure = "no pull has finished; check " + TimerCommand
	s.Since = last
	s.Overdue = true
	return s
}

// timerPulls reports whether the timer is enabled, and is responsible for a work tree.
func timerPulls(root, top string) bool {
	if _, err := os.Stat(filepath.Join(root, adminUnits, "timers.target.wants", timerUnit)); err != nil {
		return false
	}
	pulled, err := filepath.EvalSymlinks(filepath.Join(root, pulledDir))
	return err == nil && strings.HasPrefix(top+"/", pulled+"/")
}

// timerIsEdited reports whether the timer is masked, replaced or has a drop-in, so that its schedule is unknown.
func timerIsEdited(root string) bool {
	for _, units := range []string{adminUnits, runtimeUnits} {
		for _, name := range []string{timerUnit, timerUnit + ".d/*.conf", "geodns-.timer.d/*.conf", "timer.d/*.conf"} {
			if found, _ := filepath.Glob(filepath.Join(root, units, name)); found != nil {
				return true
			}
		}
	}
	return false
}
