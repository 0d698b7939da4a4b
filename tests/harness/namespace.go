package harness

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"geodns/tests/harness/needs"

	"golang.org/x/sys/unix"
)

// envInside is the environment variable that indicates whether the tests run in their own
// namespace, and if not, why.
const envInside = "GEODNS_TEST_NAMESPACE"

const ownNamespace = "own"

// urgentNice is the nice value of the servers under test.
const urgentNice = -10

// exitNoLoopback is the exit code of a child that cannot use its namespace, as under a security
// policy that grants user namespaces without capabilities.
const exitNoLoopback = 77

// Isolate reruns the tests in a child process with a new network namespace, and returns its exit
// code. done is false in the child. unshare names further namespaces, such as CLONE_NEWNS.
func Isolate(unshare uintptr) (code int, done bool) {
	switch os.Getenv(envInside) {
	case "":
	case ownNamespace:
		// Even the loopback interface is down in a new namespace.
		if err := raiseLoopback(); err != nil {
			fmt.Fprintln(os.Stderr, "cannot bring up the loopback interface:", err)
			return exitNoLoopback, true
		}
		return 0, false
	default:
		return 0, false
	}
	// The child inherits the priority of the thread that starts it, and Pdeathsig fires when that thread exits.
	runtime.LockOSThread()
	// Try to raise the priority. Other tests run concurrently, and a CPU-starved server would mark
	// every node down.
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, urgentNice)
	flags := uintptr(syscall.CLONE_NEWNET)
	if os.Geteuid() != 0 {
		flags |= syscall.CLONE_NEWUSER
	}
	cmd := again(ownNamespace)
	cmd.SysProcAttr.Cloneflags, cmd.SysProcAttr.Unshareflags = flags, unshare
	if flags&syscall.CLONE_NEWUSER != 0 {
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	err := cmd.Run()
	if cmd.Process == nil || cmd.ProcessState.ExitCode() == exitNoLoopback {
		err = again(strings.ReplaceAll(err.Error(), "\n", " ")).Run()
	}
	var exit *exec.ExitError
	switch {
	case errors.As(err, &exit):
		return max(exit.ExitCode(), 1), true
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		return 1, true
	}
	return 0, true
}

// raiseLoopback does without ip(8), which make test-quick must not need.
func raiseLoopback() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(fd, unix.SIOCSIFFLAGS, request)
}

// again returns a command that re-executes the test binary.
func again(inside string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), envInside+"="+inside)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// MustRun runs a command that must succeed, and returns what it printed. A command without a path
// is subject to needs.Programs.
func MustRun(t testing.TB, name string, args ...string) string {
	t.Helper()
	if !strings.Contains(name, "/") {
		needs.Programs(t, name)
	}
	out, err := try(name, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func try(name string, args ...string) (string, error) {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), "PATH="+os.Getenv("PATH")+":/usr/sbin:/sbin")
	if path, err := exec.LookPath(name); err != nil {
		if _, err := os.Stat("/usr/sbin/" + name); err != nil {
			return "", fmt.Errorf("%s is not installed; scripts/deps installs what the tests need", name)
		}
		cmd.Path, cmd.Err = "/usr/sbin/"+name, nil
	} else {
		cmd.Path = path
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s", name, strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

// NeedsNamespaces skips the test if network namespaces are not permitted, as in some containers.
func NeedsNamespaces(t testing.TB) {
	t.Helper()
	if why := os.Getenv(envInside); why != ownNamespace {
		needs.Unmet(t, "a network namespace ("+why+")")
	}
}

// Fill writes to a file until the disk is full.
func Fill(t testing.TB, file string) {
	t.Helper()
	f, err := os.Create(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	block := make([]byte, 4096)
	for {
		if _, err := f.Write(block); err != nil {
			return
		}
	}
}

// Site is a data centre, simulated by a network namespace with one uplink. Both are removed when
// the test ends.
type Site struct {
	t testing.TB
	// PID is the process that holds the namespace.
	PID int
}

// NewSite creates a site with the addresses prefix.10 to prefix.19. The test is at prefix.1.
// outside and inside name the two ends of the link. more are further commands for Site.IP.
func NewSite(t testing.TB, prefix, outside, inside string, more ...string) *Site {
	t.Helper()
	holder := exec.Command("sleep", "1d")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	wait, err := startOnOwnThread(holder)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = holder.Process.Kill(), wait() })
	s := &Site{t: t, PID: holder.Process.Pid}
	MustRun(t, "ip", "-batch", s.writeBatch(
		fmt.Sprintf("link add %s type veth peer name %s netns %d", outside, inside, s.PID),
		fmt.Sprintf("address add %s.1/24 dev %s", prefix, outside),
		"link set "+outside+" up"))
	// The namespace outlives its processes while it has sockets, and would keep the link and its route.
	t.Cleanup(func() { MustRun(t, "ip", "link", "delete", outside) })
	commands := []string{"link set lo up", "link set " + inside + " up"}
	for last := 10; last < 20; last++ {
		commands = append(commands, fmt.Sprintf("address add %s.%d/24 dev %s", prefix, last, inside))
	}
	s.IP(append(commands, more...)...)
	return s
}

// IP runs a batch of ip(8) commands at the site.
func (s *Site) IP(commands ...string) {
	s.t.Helper()
	s.Run("ip", "-batch", s.writeBatch(commands...))
}

func (s *Site) writeBatch(commands ...string) string {
	file := filepath.Join(s.t.TempDir(), "commands")
	if err := os.WriteFile(file, []byte(strings.Join(commands, "\n")+"\n"), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return file
}

// Enter returns the command prefix for running a program at the site.
func (s *Site) Enter() []string {
	return []string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", s.PID), "--"}
}

// Run runs a command at the site.
func (s *Site) Run(words ...string) {
	s.t.Helper()
	all := append(s.Enter(), words...)
	MustRun(s.t, all[0], all[1:]...)
}

// Listen opens a TCP port at the site.
func (s *Site) Listen(address string) (l net.Listener) {
	s.t.Helper()
	s.Within(func() (err error) {
		l, err = net.Listen("tcp4", address)
		return err
	})
	return l
}

// Within calls open in the site's namespace. The sockets that it opens stay there.
func (s *Site) Within(open func() error) {
	s.t.Helper()
	there, err := os.Open(fmt.Sprintf("/proc/%d/ns/net", s.PID))
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = there.Close() }()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	home, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		s.t.Fatal(err)
	}
	defer func() { _ = home.Close() }()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		s.t.Fatal(err)
	}
	err = open()
	if back := unix.Setns(int(home.Fd()), unix.CLONE_NEWNET); back != nil {
		panic(back) // the thread would be stuck in the wrong namespace
	}
	if err != nil {
		s.t.Fatal(err)
	}
}
