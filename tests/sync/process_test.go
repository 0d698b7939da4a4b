package syncing

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
)

// patience is the timeout when waiting for a condition.
const patience = 30 * time.Second

// until waits for a condition, and fails the test on timeout.
func until(t *testing.T, what string, is func() bool, more ...func() string) {
	t.Helper()
	// Some conditions run a command or a transfer, so the pause grows.
	if harness.Within(30*time.Millisecond, 5*time.Millisecond, is) || harness.Within(patience, 40*time.Millisecond, is) {
		return
	}
	for _, detail := range more {
		t.Log(detail())
	}
	t.Fatalf("timed out waiting until %s", what)
}

// output is a file that processes write directly, so that reading it never lags behind them.
type output string

func (o output) String() string {
	text, _ := os.ReadFile(string(o))
	return string(text)
}

// process is a child process started by a test.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	out    output
	done   chan struct{} // closed when the process exits
	exited error         // valid after done
}

// program returns the path of a program installed by a Debian package.
func program(t *testing.T, name string) string {
	t.Helper()
	for _, p := range []string{name, "/usr/sbin/" + name} {
		if path, err := exec.LookPath(p); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed; scripts/deps installs what the tests need", name)
	return ""
}

// start starts a program and kills it when the test ends. Its output is appended to out.
func start(t *testing.T, dir string, out output, path string, args ...string) *process {
	t.Helper()
	p := &process{t: t, cmd: exec.Command(path, args...), out: out, done: make(chan struct{})}
	file, err := os.OpenFile(string(out), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	p.cmd.Dir, p.cmd.Stdout, p.cmd.Stderr = dir, file, file
	// Use a process group because NSD forks. Pdeathsig cleans up even if the test is killed.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		p.exited = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// ended reports whether the process has exited.
func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill kills the process and its children, simulating a power cut.
func (p *process) kill() {
	if !p.ended() {
		_ = syscall.Kill(-p.pid(), syscall.SIGKILL)
		<-p.done
	}
}

func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.cmd.Process.Signal(s); err != nil {
		p.t.Errorf("signal %d: %v", s, err)
	}
}

// sockets returns the number of open sockets in the process.
func (p *process) sockets() (n int) {
	dir := fmt.Sprintf("/proc/%d/fd", p.pid())
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0
	}
	for _, e := range entries {
		if to, err := os.Readlink(filepath.Join(dir, e.Name())); err == nil && strings.HasPrefix(to, "socket:") {
			n++
		}
	}
	return n
}

// run runs a program that must succeed, and returns what it printed.
func run(t *testing.T, dir, input, name string, args ...string) string {
	t.Helper()
	out, err := try(t, dir, input, name, args...)
	if err != nil {
		t.Fatalf("running %s %s failed: %v\n%s", name, strings.Join(args, " "), err, out)
	}
	return out
}

func try(t *testing.T, dir, input, name string, args ...string) (string, error) {
	t.Helper()
	if !filepath.IsAbs(name) {
		name = program(t, name)
	}
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(input)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// write replaces a file atomically.
func write(t *testing.T, text string, path ...string) {
	t.Helper()
	file := filepath.Join(path...)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file+"~", []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(file+"~", file); err != nil {
		t.Fatal(err)
	}
}
