package harness

import (
	"cmp"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/tests/harness/thirdparty"
)

// longPatience is for a start, an exit or an election, while many fleets share a busy machine.
const longPatience = 2 * time.Minute

// Machine is a directory in which one server runs. When the test ends, the server is killed, and the log of all
// its runs is searched for panics and data races.
type Machine struct {
	Name   string
	Addr   string // the server's IP address, if the test needs one
	Dir    string // has geodns.yaml, and is the working directory of all programs
	Binary string
	Config string // the argument of --config
	Socket string // must agree with the configuration
	Site   *Site  // nil for the test's own network
	// Launcher is a command that starts geodns, such as prlimit with its flags.
	Launcher []string
	// PipesLog keeps the log complete while the server cannot write files.
	PipesLog bool
	// KeepsFiles leaves the directory and the log in place if the test fails.
	KeepsFiles bool
	// Group is the server's process group, which outlasts upgrades. It is 0 while the server is stopped.
	Group int

	t        testing.TB
	home     string // the parent of Dir, for files that the server must not see
	link     string // the symbolic link of InstallBinary, or ""
	process  *process
	logPipe  *LogPipe // nil before AttachLogPipe
	logStart int      // where the last run begins in the log
}

// process is a server's main process.
type process struct {
	*os.Process
	done chan struct{}
	err  error // valid after done
}

// NewMachine prepares a machine with the empty directories zones and state, and starts nothing.
func NewMachine(t testing.TB, name, binary string) *Machine {
	t.Helper()
	return NewMachineBelow(t, os.TempDir(), name, binary) // t.TempDir is too long for a Unix socket
}

// NewMachineBelow is like NewMachine, for a test that chooses the file system.
func NewMachineBelow(t testing.TB, parent, name, binary string) *Machine {
	t.Helper()
	home, err := os.MkdirTemp(parent, "machine")
	m := &Machine{Name: name, Dir: filepath.Join(home, name), Binary: binary, t: t, home: home}
	m.must(err)
	t.Cleanup(m.cleanUp)
	m.Config = m.Path("geodns.yaml")
	m.Socket = m.Path("socket")
	m.must(os.MkdirAll(m.Path("zones"), 0o755))
	m.must(os.Mkdir(m.Path("state"), 0o700))
	return m
}

func (m *Machine) cleanUp() {
	m.Kill()
	if m.logPipe != nil {
		m.logPipe.readToEnd()
	}
	log := m.WholeLog()
	CheckLog(m.t, m.Name, log)
	if m.t.Failed() && log != "" {
		m.t.Logf("the log of %s ends with:\n%s", m.Name, shortenLog(log))
	}
	if m.t.Failed() && m.KeepsFiles {
		m.t.Logf("the files of %s are in %s", m.Name, m.home)
		return
	}
	_ = os.RemoveAll(m.home)
}

// shortenLog returns the last lines of a log, without those that each update causes.
func shortenLog(log string) string {
	lines := slices.DeleteFunc(slices.Collect(strings.Lines(log)), func(line string) bool {
		return strings.Contains(line, "zone transferred") || strings.Contains(line, `"event":"update-`)
	})
	return strings.Join(lines[max(0, len(lines)-30):], "")
}

func (m *Machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatalf("a step failed on %s: %v", m.Name, err)
	}
}

func (m *Machine) String() string { return m.Name }

// InstallBinary chooses the server of the next start or upgrade. Call it also before the first start. Commands
// keep using Binary.
func (m *Machine) InstallBinary(path string) {
	m.t.Helper()
	path, err := filepath.Abs(path)
	m.link = filepath.Join(m.home, "geodns")
	m.must(cmp.Or(err, os.RemoveAll(m.link), os.Symlink(path, m.link)))
	if !filepath.IsAbs(m.Config) {
		m.link = "../geodns" // an upgrade must find both relative paths
	}
}

// Start starts the server with additional flags, and returns when it takes queries and commands.
func (m *Machine) Start(flags ...string) {
	m.t.Helper()
	m.Launch(flags...)
	m.AwaitStart()
}

// Launch is like Start, but does not wait.
func (m *Machine) Launch(flags ...string) {
	m.t.Helper()
	m.LaunchProgram(slices.Concat(m.Launcher, []string{cmp.Or(m.link, m.findBinary()), "serve", "--config", m.Config}, flags)...)
}

// StartServer starts a server such as BIND on a machine of its own. It does not wait until the server answers.
func StartServer(t testing.TB, name string, s thirdparty.Server) *Machine {
	t.Helper()
	m := NewMachine(t, name, "")
	m.LaunchServer(s)
	return m
}

// LaunchServer starts a server such as BIND in place of geodns.
func (m *Machine) LaunchServer(s thirdparty.Server) {
	m.t.Helper()
	m.LaunchProgram(thirdparty.MustPrepare(m.t, s)...)
}

// LaunchProgram starts any program in place of geodns, such as etcd.
func (m *Machine) LaunchProgram(words ...string) {
	m.t.Helper()
	if m.Group != 0 && !m.HasExited() {
		m.t.Fatalf("%s is running, want it stopped before a start", m.Name)
	}
	m.logStart = len(m.WholeLog())
	log, err := os.OpenFile(m.logPath(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	m.must(err)
	cmd := m.Command(words...)
	cmd.Stderr = log
	if m.PipesLog {
		cmd.Stderr = io.MultiWriter(log) // exec makes a pipe for anything but a file
	}
	if m.logPipe != nil {
		cmd.Stderr = m.logPipe.in
	}
	cmd.Stdout = cmd.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	wait, err := startOnOwnThread(cmd)
	m.must(err)
	m.Group = cmd.Process.Pid
	m.watchProcess(cmd.Process, func() error { return cmp.Or(wait(), log.Close()) })
}

// startOnOwnThread keeps the thread that starts a program until the program ends. Pdeathsig fires when that thread
// exits, and any goroutine that locks a free thread can make it exit.
func startOnOwnThread(cmd *exec.Cmd) (wait func() error, err error) {
	results := make(chan error, 2)
	go func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		results <- cmd.Start()
		results <- cmd.Wait()
	}()
	return func() error { return <-results }, <-results
}

func (m *Machine) watchProcess(main *os.Process, wait func() error) {
	p := &process{Process: main, done: make(chan struct{})}
	m.process = p
	go func() {
		p.err = wait()
		close(p.done)
	}()
}

// AwaitStart waits until a launched server takes queries and commands.
func (m *Machine) AwaitStart() {
	m.t.Helper()
	started := func() bool { return strings.Contains(m.Log(), "server-started") }
	Within(longPatience, 2*pollEvery, func() bool { return started() || m.HasExited() })
	if !started() {
		m.t.Fatalf("%s has not started, want it to serve", m.Name)
	}
}

// Follow makes the process that an upgrade has started the main one. The test must be a subreaper.
func (m *Machine) Follow(pid int) {
	m.t.Helper()
	successor, err := os.FindProcess(pid)
	m.must(err)
	m.watchProcess(successor, func() error {
		state, err := successor.Wait()
		if err == nil && !state.Success() {
			return &exec.ExitError{ProcessState: state}
		}
		return err
	})
}

// Pid returns the ID of the server's main process.
func (m *Machine) Pid() int { return m.process.Pid }

// HasExited reports whether a server that was not stopped or killed has no process left.
func (m *Machine) HasExited() bool { return m.Group != 0 && syscall.Kill(-m.Group, 0) != nil }

// Signal sends a signal to all of the server's processes, if it is running.
func (m *Machine) Signal(signal syscall.Signal) {
	if m.Group != 0 {
		_ = syscall.Kill(-m.Group, signal) // a server that has died fails a later wait
	}
}

// AwaitExit waits until the main process has ended, and returns an error unless its exit code was 0.
func (m *Machine) AwaitExit() error {
	select {
	case <-m.process.done:
		return m.process.err
	case <-time.After(longPatience):
		return errors.New("the server is still running, want it to exit")
	}
}

// Stop ends the server as systemd would, and requires the exit code 0.
func (m *Machine) Stop() {
	m.t.Helper()
	StopTogether(m)
}

// StopTogether is like Stop, but all servers get the signal before any has exited.
func StopTogether(machines ...*Machine) {
	for _, m := range machines {
		if m.Group == 0 || m.HasExited() {
			m.t.Fatalf("%s has exited, want it to run until it is stopped", m.Name)
		}
		if m.process.Signal(syscall.SIGTERM) != nil { // an upgrade has replaced that process
			m.Signal(syscall.SIGTERM)
		}
	}
	for _, m := range machines {
		m.must(m.AwaitExit())
		m.must(AwaitGroup(m.Group))
		m.Group = 0
	}
}

// Kill returns when the server has released its files. It does nothing if the server is stopped.
func (m *Machine) Kill() {
	m.t.Helper()
	if m.Group == 0 {
		return
	}
	m.Signal(syscall.SIGKILL)
	m.must(AwaitGroup(m.Group))
	m.Group = 0
}

// Restart is Stop, followed by Start.
func (m *Machine) Restart() {
	m.t.Helper()
	m.Stop()
	m.Start()
}

// FailWrites makes each write of the server to a file fail, until repair is called.
func (m *Machine) FailWrites() (repair func()) {
	limit := func(size uint64) {
		m.must(unix.Prlimit(m.Pid(), unix.RLIMIT_FSIZE, &unix.Rlimit{Cur: size, Max: unix.RLIM_INFINITY}, nil))
	}
	limit(0)
	return func() { limit(unix.RLIM_INFINITY) }
}

func (m *Machine) logPath() string { return filepath.Join(m.home, "log") }

// AwaitLog waits until the server has logged each text since its last start.
func (m *Machine) AwaitLog(texts ...string) {
	m.t.Helper()
	for _, text := range texts {
		Await(m.t, m.Name+" logs "+text, func() bool { return strings.Contains(m.Log(), text) })
	}
}

// Log returns what the server has logged since its last start. A line can appear later than its effect.
func (m *Machine) Log() string {
	log := m.WholeLog()
	return log[min(m.logStart, len(log)):]
}

// WholeLog returns what the server has logged in all its runs.
func (m *Machine) WholeLog() string {
	text, _ := os.ReadFile(m.logPath())
	return string(text)
}
