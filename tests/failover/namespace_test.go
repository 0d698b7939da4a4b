package failover

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// envInside is the environment variable that indicates whether the tests run in their own
// namespace, and if not, why.
const envInside = "GEODNS_TEST_NAMESPACE"

const ownNamespace = "own"

// isolate reruns the tests in a child process with a new network namespace, and returns its exit
// code. done is false in the child.
func isolate() (code int, done bool) {
	switch os.Getenv(envInside) {
	case "":
	case ownNamespace:
		// Even the loopback interface is down in a new namespace.
		if _, err := try("ip", "link", "set", "lo", "up"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1, true
		}
		return 0, false
	default:
		return 0, false
	}
	// Try to raise the priority. Other tests run concurrently, and a CPU-starved server would mark
	// every node down.
	_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, -10)
	// Pdeathsig fires when the parent thread exits, so keep this thread alive.
	runtime.LockOSThread()
	flags := uintptr(syscall.CLONE_NEWNET)
	if os.Geteuid() != 0 {
		flags |= syscall.CLONE_NEWUSER
	}
	cmd := again(ownNamespace)
	cmd.SysProcAttr.Cloneflags = flags
	if flags&syscall.CLONE_NEWUSER != 0 {
		cmd.SysProcAttr.UidMappings = []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}}
		cmd.SysProcAttr.GidMappings = []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}}
	}
	err := cmd.Start()
	if err != nil {
		cmd = again(strings.ReplaceAll(err.Error(), "\n", " "))
		err = cmd.Start()
	}
	if err == nil {
		err = cmd.Wait()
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

// again returns a command that re-executes the test binary.
func again(inside string) *exec.Cmd {
	cmd := exec.Command(os.Args[0], os.Args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.Env = append(os.Environ(), envInside+"="+inside)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd
}

// run runs a command that must succeed, and returns what it printed.
func run(t *testing.T, name string, args ...string) string {
	t.Helper()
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

// site is a data centre, simulated by a network namespace with one uplink. Both are removed when
// the process that holds the namespace exits.
type site struct {
	t       *testing.T
	prefix  string // the first three octets of its addresses
	holder  *process
	outside string // the names of the link's two ends
	inside  string
}

// needsNamespaces skips the test if network namespaces are not permitted, as in some containers. If
// they should work but do not, the test fails.
func needsNamespaces(t *testing.T) {
	t.Helper()
	why := os.Getenv(envInside)
	if why == ownNamespace {
		return
	}
	if _, err := try("unshare", "--net", "--map-root-user", "true"); err == nil {
		t.Fatalf("the tests do not run in a network namespace of their own, though this machine has them: %s", why)
	}
	t.Skipf("there are no network namespaces here (%s); run it as root, or allow user namespaces", why)
}

// needsUsers skips the test if processes cannot switch users, which Postfix and Dovecot require.
func needsUsers(t *testing.T) {
	t.Helper()
	users, err := os.ReadFile("/proc/self/uid_map")
	if err != nil {
		t.Fatal(err)
	}
	// The initial namespace maps 2^32-1 user IDs; an unprivileged one maps only one.
	if f := strings.Fields(string(users)); os.Geteuid() != 0 || len(f) != 3 || f[2] == "1" {
		t.Skip("its nodes run as several users, which takes root")
	}
}

// newSite creates a scenario's nth site. Its node addresses start at .10.
func newSite(t *testing.T, c *cluster, n int) *site {
	t.Helper()
	second, third, _ := strings.Cut(strings.TrimPrefix(c.prefix, "127."), ".")
	s := &site{
		t: t, prefix: fmt.Sprintf("10.%s.%d", second, n),
		outside: fmt.Sprintf("o%s-%s-%d", second, third, n), inside: fmt.Sprintf("i%s-%s-%d", second, third, n),
	}
	s.holder = start(t, command{name: "sleep", args: []string{"1d"}, namespace: true})
	run(t, "ip", "link", "add", s.outside, "type", "veth", "peer", "name", s.inside, "netns", strconv.Itoa(s.holder.pid()))
	run(t, "ip", "address", "add", s.prefix+".1/24", "dev", s.outside)
	run(t, "ip", "link", "set", s.outside, "up")
	commands := []string{"link set lo up", "link set " + s.inside + " up"}
	for last := 10; last < 20; last++ {
		commands = append(commands, fmt.Sprintf("address add %s/24 dev %s", s.at(last), s.inside))
	}
	s.ip(commands...)
	return s
}

// ip runs a batch of ip(8) commands at the site.
func (s *site) ip(commands ...string) {
	s.t.Helper()
	s.run("ip", "-batch", write(s.t, s.t.TempDir(), "commands", strings.Join(commands, "\n")+"\n"))
}

// enter returns the command prefix for running a program at the site.
func (s *site) enter() []string {
	return []string{"nsenter", fmt.Sprintf("--net=/proc/%d/ns/net", s.holder.pid()), "--"}
}

// run runs a command at the site.
func (s *site) run(words ...string) {
	s.t.Helper()
	all := append(s.enter(), words...)
	run(s.t, all[0], all[1:]...)
}

// cut disconnects the site, and mend reconnects it.
func (s *site) cut() { s.run("ip", "link", "set", s.inside, "down") }

func (s *site) mend() { s.run("ip", "link", "set", s.inside, "up") }

// filter applies an nftables rule to incoming packets for an address. An empty rule removes the
// filter.
func (s *site) filter(address, rule string) {
	s.t.Helper()
	s.run("nft", "add table inet failover; flush table inet failover")
	if rule != "" {
		s.run("nft", "add chain inet failover in { type filter hook input priority 0; }; add rule inet failover in ip daddr "+address+" tcp dport != 0 "+rule)
	}
}
