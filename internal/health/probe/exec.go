package probe

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/base/child"
	"geodns/internal/base/limit"
)

const (
	// maxOutput is the maximum number of bytes a program may write.
	maxOutput = 64 << 10
	// maxRead is how many bytes of output are parsed; the rest is discarded.
	maxRead = 1024
)

// MaxRunning limits the number of concurrent processes, including hung ones, for each configured
// command.
const MaxRunning = 256

// The exit codes of Nagios plugins.
const (
	nagiosOK       = 0
	nagiosWarning  = 1
	nagiosCritical = 2
	nagiosUnknown  = 3
)

// Exec runs the entry's command in a separate process group, which is killed when the probe ends.
func (r *attempt) Exec() (string, error) {
	e, err := r.t.entry()
	if err != nil {
		return "", err
	}
	if len(e.Command) == 0 || !filepath.IsAbs(e.Command[0]) {
		return "", local("entry %q in the \"checks\" section of geodns.yaml needs a command with an absolute path", r.c.Use)
	}
	if len(e.Networks) > 0 && !e.holds(r.t.Addr) {
		return "", r.t.outsideNetworks("running its command for")
	}
	if n := e.running.Load(); n >= MaxRunning {
		r.t.Reached.Add(limit.ProbeProcesses)
		return "",
			local("%d instances of %q are still running; either they are hung or too many targets are being probed at once", n, r.c.Use)
	}
	if refusal := r.t.Guard.Check(r.t.Addr); refusal != nil {
		return "", refusal
	}
	out, in, err := os.Pipe()
	if err != nil {
		return "", r.failed("starting the program", err)
	}
	cmd := &exec.Cmd{
		Path: e.Command[0], Args: e.Command, Env: r.environment(e), Dir: "/",
		Stdout: in, Stderr: in,
		SysProcAttr: &syscall.SysProcAttr{Setpgid: true},
	}
	err = child.Start(cmd)
	in.Close()
	if err != nil {
		out.Close()
		return "", local("%v", err)
	}
	return r.awaitOrAbandon(e, cmd, out)
}

// awaitOrAbandon returns the result of a started program. A program blocked on a disk or file server
// can't be killed, so shortly after the probe's deadline it is abandoned, and reaped when it exits.
func (r *attempt) awaitOrAbandon(e *Entry, cmd *exec.Cmd, out *os.File) (string, error) {
	type verdict struct {
		reason string
		err    error
	}
	done := make(chan verdict, 1)
	e.running.Add(1)
	go func() {
		defer e.running.Add(-1)
		reason, err := r.reap(cmd, out)
		done <- verdict{reason, err}
	}()
	late := make(chan struct{})
	stop := context.AfterFunc(r.ctx, func() { time.AfterFunc(2*closeGrace, func() { close(late) }) })
	defer stop()
	select {
	case v := <-done:
		return v.reason, v.err
	case <-late:
		return "", r.failed("waiting for the program, which can't be killed", r.ctx.Err())
	}
}

// reap waits for the program and returns its result.
func (r *attempt) reap(cmd *exec.Cmd, out *os.File) (string, error) {
	defer out.Close()
	said := make(chan string, 1)
	go func() { said <- output(out) }()
	late := r.await(cmd.Process.Pid)
	// A process that left the group may still hold the pipe open. The output has arrived by now, so
	// don't wait for EOF.
	out.SetReadDeadline(time.Now().Add(closeGrace))
	err := child.Wait(cmd)
	return nagios(<-said, err, late)
}

// environment returns the program's entire environment. The server's is not inherited, because it
// may contain secrets.
func (r *attempt) environment(e *Entry) []string {
	env := []string{
		"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
		"LANG=C.UTF-8",
		"GEODNS_ADDR=" + r.t.Addr.String(),
		"GEODNS_FAMILY=" + strings.TrimPrefix(family(r.t.Addr), "IPv"),
		"GEODNS_CHECK=" + e.Name,
	}
	if at, ok := r.ctx.Deadline(); ok {
		env = append(env, "GEODNS_TIMEOUT="+strconv.FormatFloat(max(time.Until(at).Seconds(), 0), 'f', 3, 64))
	}
	return append(env, e.Env...)
}

// await waits for the program to exit or the context to end, then kills the process group. It
// returns an error if the context ended first. The program is not reaped yet, so its process and
// group IDs can't have been reused.
func (r *attempt) await(pid int) (late error) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil)
			if !errors.Is(err, unix.EINTR) {
				return
			}
		}
	}()
	select {
	case <-ended:
	case <-r.ctx.Done():
		late = r.failed("waiting for the program", r.ctx.Err())
	}
	unix.Kill(-pid, unix.SIGKILL)
	<-ended
	return late
}

// output returns the start of the program's output. After maxOutput bytes it closes the pipe, so
// that further writes raise SIGPIPE.
func output(out *os.File) string {
	buf := make([]byte, maxRead)
	have, total := 0, 0
	var spill [4096]byte
	for total < maxOutput {
		into := buf[have:]
		if len(into) == 0 {
			into = spill[:]
		}
		n, err := read(out, into)
		have = min(have+n, maxRead)
		total += n
		if err != nil || n == 0 {
			return string(buf[:have])
		}
	}
	out.Close()
	return string(buf[:have])
}

// nagios interprets the exit code according to the Nagios plugin guidelines: the first line of
// output is the reason, and text after | is performance data. err is the result of waiting for the
// program, and late is set if the probe ran out of time.
func nagios(said string, err error, late error) (string, error) {
	line, _, _ := strings.Cut(strings.TrimSpace(said), "\n")
	line, _, _ = strings.Cut(line, "|")
	if line = strings.TrimSpace(line); line != "" {
		line = ": " + line
	}
	if late != nil {
		return "", fmt.Errorf("%w%s", late, line)
	}
	code := nagiosOK
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		if code = exit.ExitCode(); code < 0 {
			return "", fmt.Errorf("the program was terminated by %s%s", exit.ProcessState, line)
		}
	case err != nil:
		return "", local("%v", err)
	}
	switch code {
	case nagiosOK:
		return "OK" + line, nil
	case nagiosWarning:
		return "warning" + line, nil
	case nagiosCritical:
		return "", errors.New("critical" + line)
	case nagiosUnknown:
		return "", errors.New("unknown" + line)
	}
	return "", fmt.Errorf("exit code %d%s", code, line)
}
