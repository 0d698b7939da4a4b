package nodes

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

// command is a process to start.
type command struct {
	name string
	args []string
}

// process is a child process. It is killed with its descendants when the test ends.
type process struct {
	t    *testing.T
	cmd  *exec.Cmd
	out  *bytes.Buffer
	done chan struct{}
}

func start(t *testing.T, c command) *process {
	t.Helper()
	path := c.name
	for _, dir := range []string{"", "/usr/sbin/", "/usr/lib/postfix/sbin/"} {
		if found, err := exec.LookPath(dir + c.name); err == nil {
			path = found
			break
		}
	}
	p := &process{t: t, cmd: exec.Command(path, c.args...), out: new(bytes.Buffer), done: make(chan struct{})}
	p.cmd.Stdout, p.cmd.Stderr = p.out, p.out
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	// Children that outlive the process may hold its output open.
	p.cmd.WaitDelay = time.Second
	if err := p.cmd.Start(); err != nil {
		t.Fatalf("%v; scripts/deps installs what the tests need", err)
	}
	go func() {
		_ = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// signal sends s to the whole process group.
func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	if err := syscall.Kill(-p.pid(), s); err != nil {
		p.t.Errorf("kill -%d %d: %v", s, p.pid(), err)
	}
}

// ended reports whether the process has exited.
func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill kills the process if it is still running, simulating a power cut.
func (p *process) kill() {
	if !p.ended() {
		p.signal(syscall.SIGKILL)
		<-p.done
	}
}

// node simulates a machine with a process that listens at an address.
type node struct {
	t    *testing.T
	addr netip.Addr
	port int
	cmd  command
	at   *site // nil for a local node

	*process
}

// boot starts the node and waits until it accepts connections.
func (n *node) boot() {
	n.t.Helper()
	c := n.cmd
	if n.at != nil {
		words := append(append(n.at.Enter(), c.name), c.args...)
		c = command{name: words[0], args: words[1:]}
	}
	n.process = start(n.t, c)
	var conn net.Conn
	var err error
	harness.Within(patience, either(gap, 5*gap), func() bool {
		conn, err = net.DialTimeout("tcp", netip.AddrPortFrom(n.addr, uint16(n.port)).String(), time.Second)
		return err == nil || n.ended()
	})
	if err != nil {
		n.process.kill()
		n.t.Fatalf("%s takes no connections at %s: %v\n%s", n.cmd.name, n.addr, err, n.out)
	}
	_ = conn.Close()
}

// kill, freeze and thaw return the time of the action.
func (n *node) kill() time.Time {
	at := time.Now()
	n.process.kill()
	return at
}

// freeze suspends the node. The kernel still accepts connections, but they get no response.
func (n *node) freeze() time.Time {
	n.t.Helper()
	at := time.Now()
	n.signal(syscall.SIGSTOP)
	return at
}

func (n *node) thaw() time.Time {
	n.t.Helper()
	at := time.Now()
	n.signal(syscall.SIGCONT)
	return at
}

// web starts nginx at an address.
func (c *cluster) web(addr netip.Addr, at *site) *node {
	c.t.Helper()
	return c.nginx(addr, at, fmt.Sprintf(`server { listen %s; location = /healthz { return 200 "ready\n"; } }`, netip.AddrPortFrom(addr, uint16(c.port))))
}

// nginx is like web, with the given server blocks.
func (c *cluster) nginx(addr netip.Addr, at *site, servers string) *node {
	c.t.Helper()
	words := thirdparty.MustPrepare(c.t, thirdparty.Nginx{Dir: c.t.TempDir(), HTTP: servers})
	n := &node{t: c.t, addr: addr, port: c.port, at: at, cmd: command{words[0], words[1:]}}
	n.boot()
	return n
}

// webs starts several nginx nodes.
func (c *cluster) webs(lasts ...int) []*node {
	c.t.Helper()
	nodes := make([]*node, len(lasts))
	for i, last := range lasts {
		nodes[i] = c.web(c.addr(last), nil)
	}
	return nodes
}

// healthz serves probes at an address using the given handler.
func (c *cluster) healthz(at netip.Addr, answer func(http.ResponseWriter)) {
	c.t.Helper()
	l, err := net.Listen("tcp", netip.AddrPortFrom(at, uint16(c.port)).String())
	if err != nil {
		c.t.Fatal(err)
	}
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { answer(w) })}
	go func() { _ = s.Serve(l) }()
	c.t.Cleanup(func() { _ = s.Close() })
}

// smtp starts Postfix at an address.
func (c *cluster) smtp(addr netip.Addr) *node {
	c.t.Helper()
	dir, err := os.MkdirTemp("", "gdpf") // must be accessible to Postfix's child processes
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = os.RemoveAll(dir) })
	who, err := user.Lookup("postfix")
	if err != nil {
		c.t.Fatalf("%v; scripts/deps installs Postfix", err)
	}
	owner, _ := strconv.Atoi(who.Uid)
	group, _ := strconv.Atoi(who.Gid)
	for _, sub := range []string{".", "etc", "spool", "spool/pid", "spool/private", "spool/public", "spool/incoming", "spool/active", "spool/maildrop", "spool/deferred", "spool/defer", "lib"} {
		path := filepath.Join(dir, sub)
		if err := os.MkdirAll(path, 0o755); err != nil {
			c.t.Fatal(err)
		}
		if err := os.Chmod(path, 0o755); err != nil {
			c.t.Fatal(err)
		}
	}
	for _, sub := range []string{"lib", "spool/private", "spool/public"} {
		if err := os.Chown(filepath.Join(dir, sub), owner, group); err != nil {
			c.t.Fatal(err)
		}
	}
	write(c.t, filepath.Join(dir, "etc"), "main.cf", fmt.Sprintf(`compatibility_level = 3.6
queue_directory = %[1]s/spool
data_directory = %[1]s/lib
inet_interfaces = all
inet_protocols = ipv4
myhostname = mx.cluster.example
mydestination =
local_recipient_maps =
alias_maps =
smtpd_peername_lookup = no
smtpd_client_connection_count_limit = 0
smtpd_client_connection_rate_limit = 0
`, dir))
	write(c.t, filepath.Join(dir, "etc"), "master.cf", fmt.Sprintf("%s:%d inet n - n - - smtpd\n", addr, c.port))
	n := &node{t: c.t, addr: addr, port: c.port, cmd: command{name: "master", args: []string{"-c", filepath.Join(dir, "etc"), "-d"}}}
	n.boot()
	return n
}

func write(t *testing.T, dir, name, text string) string {
	t.Helper()
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}
