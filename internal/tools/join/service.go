//go:build linux

package join

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"geodns/internal/base/child"
	"geodns/internal/config"
	"geodns/internal/control"
)

const (
	serverUnit = "geodns.service"
	timerUnit  = "geodns-pull.timer"
	pullUnit   = "geodns-pull.service"
	// stateDir is the StateDirectory of serverUnit.
	stateDir = "/var/lib/geodns"
)

// runError is the failure of a program.
type runError struct {
	text string
	code int // -1 if the program has not exited by itself
}

func (e runError) Error() string { return e.text }

// run returns the output of a program, also after an error.
func run(ctx context.Context, input []byte, program string, args ...string) ([]byte, error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdin = bytes.NewReader(input)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // a second Ctrl-C must not end a step that undoes a change
	cmd.WaitDelay = time.Second
	if err := child.Run(cmd); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		text := cmp.Or(strings.Join(strings.Fields(stderr.String()), " "), err.Error())
		return stdout.Bytes(), runError{text, cmd.ProcessState.ExitCode()}
	}
	return stdout.Bytes(), nil
}

func systemctl(ctx context.Context, args ...string) error {
	if _, err := run(ctx, nil, "systemctl", args...); err != nil {
		return fmt.Errorf("systemctl %s failed (%w)", strings.Join(args, " "), err)
	}
	return nil
}

// switchUnit runs a command of systemctl, and the opposite one if the run fails.
func (j *Job) switchUnit(ctx context.Context, unit, command string, opposite ...string) error {
	j.onFailure(func() error { return systemctl(context.WithoutCancel(ctx), append(opposite, unit)...) })
	return systemctl(ctx, command, unit)
}

// runsAsMember reports whether the server is running as a member of a fleet.
func (j *Job) runsAsMember(ctx context.Context, cfg *config.Config) bool {
	status, err := control.NewClient(cfg.Control).Status(ctx, false)
	if err != nil {
		// A geodns.yaml that was moved away may have named another socket.
		return j.hadKey && !exists(j.Config) && systemctl(ctx, "is-active", "--quiet", serverUnit) == nil
	}
	return status.Role != nil
}

// wasMember reports whether the machine shows that it belonged to the fleet before this run.
func (j *Job) wasMember() bool { return j.hadKey || j.hadEtcd }

// removeOnFailure registers the removal of a new directory for the server's state. A member's state is never rolled
// back, because the others rely on what it has stored, such as its votes.
func (j *Job) removeOnFailure(dir string) {
	if !j.wasMember() {
		j.onFailure(func() error { return os.RemoveAll(dir) })
	}
}

// makeStateDir creates a directory for the server's state, which is missing if the server has never run.
func (j *Job) makeStateDir(dir string) error {
	if exists(dir) {
		return nil
	}
	j.removeOnFailure(dir)
	return errors.Join(os.Mkdir(dir, 0o750), os.Chown(dir, j.User[0], j.User[1]))
}

// stopServer stops the package's server, which would otherwise load the zones as its own. On a machine that is new to
// the fleet it also saves the server's state, because a start that fails may have stored zones.
func (j *Job) stopServer(ctx context.Context) error {
	var err error
	if systemctl(ctx, "is-active", "--quiet", serverUnit) == nil {
		err = j.switchUnit(ctx, serverUnit, "stop", "start")
	} else {
		err = systemctl(ctx, "stop", serverUnit) // it may be retrying
	}
	if err != nil || j.wasMember() {
		return err
	}
	if !exists(stateDir) {
		j.removeOnFailure(stateDir)
		return nil
	}
	saved := filepath.Join(j.scratch, "state")
	if _, err := run(ctx, nil, "cp", "-a", stateDir+"/.", saved); err != nil {
		return fmt.Errorf("cannot save a copy of %s: %w", stateDir, err)
	}
	j.onFailure(func() error {
		entries, err := os.ReadDir(stateDir) // the directory itself may be a mount point
		for _, e := range entries {
			err = cmp.Or(err, os.RemoveAll(filepath.Join(stateDir, e.Name())))
		}
		_, copyErr := run(context.WithoutCancel(ctx), nil, "cp", "-a", saved+"/.", stateDir)
		return cmp.Or(err, copyErr)
	})
	return nil
}

// activate makes the server and the pull timer run, now and after a reboot. If reload is true, a server that is
// running already reads its files again.
func (j *Job) activate(ctx context.Context, cfg *config.Config, reload bool) error {
	if err := j.saveName(cfg); err != nil {
		return err
	}
	for _, unit := range []string{serverUnit, timerUnit} {
		if systemctl(ctx, "is-enabled", "--quiet", unit) == nil {
			continue
		}
		if err := j.switchUnit(ctx, unit, "enable", "disable"); err != nil {
			return err
		}
	}
	if j.started = systemctl(ctx, "is-active", "--quiet", serverUnit) != nil; j.started {
		if err := j.switchUnit(ctx, serverUnit, "start", "stop"); err != nil {
			return fmt.Errorf("the server did not start: %w; journalctl -u geodns shows why", err)
		}
		j.note("Started the server.")
	}
	if systemctl(ctx, "is-active", "--quiet", timerUnit) != nil {
		if err := j.switchUnit(ctx, timerUnit, "start", "stop", pullUnit); err != nil {
			return err
		}
		j.note("Started the pull timer.")
	}
	if !reload || j.started {
		return nil
	}
	// The reload comes last, and is not interrupted, because it cannot be undone. One that fails changes nothing.
	server := control.NewClient(cfg.Control)
	server.Timeout = stepTimeout
	res, err := server.Reload(context.WithoutCancel(ctx), false)
	if err != nil {
		return fmt.Errorf("the reload failed: %w", err)
	} else if res.Error != "" {
		return errors.New("the reload failed: " + res.Error)
	}
	j.note("Reloaded the server.")
	for _, text := range res.CheckoutWarnings() {
		if len(res.Restart) == 0 || text != res.RestartWarning() { // that one follows, with its remedy
			j.note("Warning: " + text)
		}
	}
	if len(res.Restart) > 0 {
		j.note("Run geodns upgrade, or restart the server: " + res.RestartWarning() + ".")
	}
	return nil
}
