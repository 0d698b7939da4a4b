package gitdir

import (
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// Regression: a server whose timer had stopped said "Nothing to do".
func TestStoppedTimerIsNoticed(t *testing.T) {
	const (
		machine = `units=etc/systemd/system link=etc/systemd/system/timers.target.wants/geodns-pull.timer
			record=etc/geodns/.git/geodns-pull.json
			mkdir -p etc/geodns/.git etc/geodns/zones $units/timers.target.wants usr/lib/systemd/system
			touch usr/lib/systemd/system/geodns-pull.timer; ln -s "$PWD/usr/lib/systemd/system/geodns-pull.timer" $link
			ln -s etc/geodns/zones zones
			pulled() { echo "{\"failure\": \"$2\"}" > $record; touch -t $1 $record; }
			dropIn() { mkdir -p $1; touch $1/override.conf; }
			pulled 202601011100
			`
		day = 24 * time.Hour
	)
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name, script string
		uptime       time.Duration
		want         time.Duration // the reported age of the last pull, or 0
	}{
		{"stopped", "", day, time.Hour},
		{"stopped before a restart", "", 15 * time.Minute, time.Hour},
		{"never started", "rm $record", day, day},
		{"another user pulls", "dropIn $units/geodns-pull.service.d", day, time.Hour},
		{"a removed drop-in", "mkdir $units/geodns-pull.timer.d", day, time.Hour},
		{"a recent pull", "pulled 202601011146", day, 0},
		{"the clock went back", "pulled 202601021200", day, 0},
		{"just booted", "", 14 * time.Minute, 0},
		{"a failure says more", "pulled 202601011100 refused", day, 0},
		{"by hand or by cron", "rm $link", day, 0},
		{"uninstalled", "rm usr/lib/systemd/system/*", day, 0},
		{"masked", "ln -s /dev/null $units/geodns-pull.timer", day, 0},
		{"replaced", "touch $units/geodns-pull.timer", day, 0},
		{"a drop-in", "dropIn $units/geodns-pull.timer.d", day, 0},
		{"a drop-in until the reboot", "dropIn run/systemd/system/geodns-pull.timer.d", day, 0},
		{"a drop-in for all timers", "dropIn $units/timer.d", day, 0},
		{"no git", "rm -r etc/geodns/.git", day, 0},
		{"a second server", "rm zones; mkdir -p zones/.git", day, 0},
	} {
		root := t.TempDir()
		cmd := exec.Command("sh", "-ec", machine+c.script)
		cmd.Dir = root
		cmd.Env = append(cmd.Environ(), "TZ=UTC")
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: cannot prepare the files: %v: %s", c.name, err, out)
		}
		s := observe(root, filepath.Join(root, "zones"), now, c.uptime)
		var got time.Duration
		if s.Overdue {
			got = now.Sub(s.Since)
		}
		if got != c.want || s.Overdue && len(s.Problems()) != 1 {
			t.Errorf("%s: got no pull for %v with the warnings %v, want %v", c.name, got, s.Problems(), c.want)
		}
	}
}
