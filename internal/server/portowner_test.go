package server

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"geodns/tests/harness"
)

// hold opens a socket and returns its address. Port 0 stands for a port that no other test uses on
// any address.
func hold(t *testing.T, network, address string) netip.AddrPort {
	t.Helper()
	if host, ok := strings.CutSuffix(address, ":0"); ok {
		address = fmt.Sprint(host, ":", harness.FreePort(t).Port())
	}
	if strings.HasPrefix(network, "udp") {
		c, err := net.ListenPacket(network, address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return netip.MustParseAddrPort(c.LocalAddr().String())
	}
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return netip.MustParseAddrPort(l.Addr().String())
}

func self(t *testing.T) string {
	comm, err := os.ReadFile("/proc/self/comm")
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s (pid %d)", strings.TrimSpace(string(comm)), os.Getpid())
}

func TestWhoHolds(t *testing.T) {
	tests := []struct {
		network, held string
		asked         string // IP address to look up, on the socket's port
		found         bool
	}{
		{"udp4", "127.0.0.1:0", "127.0.0.1", true},
		{"tcp4", "127.0.0.1:0", "127.0.0.1", true},
		{"udp6", "[::1]:0", "::1", true},
		{"tcp6", "[::1]:0", "::1", true},
		{"udp4", "0.0.0.0:0", "127.0.0.1", true},
		{"udp4", "127.0.0.1:0", "0.0.0.0", true},
		{"udp6", "[::1]:0", "::", true},
		{"udp", "[::]:0", "127.0.0.1", true}, // both families
		{"tcp", "[::]:0", "0.0.0.0", true},
		{"udp4", "127.0.0.1:0", "127.0.0.2", false},
		{"udp4", "127.0.0.1:0", "::1", false},
		{"udp4", "0.0.0.0:0", "::", false},
	}
	for _, tt := range tests {
		held := hold(t, tt.network, tt.held)
		asked := netip.AddrPortFrom(netip.MustParseAddr(tt.asked), held.Port())
		want := ""
		if tt.found {
			want = self(t)
		}
		if got := WhoHolds(tt.network[:3], asked); got != want {
			t.Errorf("%s %v is held, asked for %v: %q, want %q", tt.network, held, asked, got, want)
		}
	}
}

// Sockets of the other protocol and mere connections don't count as holding a port.
func TestWhoHoldsNobody(t *testing.T) {
	udp := hold(t, "udp4", "127.0.0.1:0")
	if got := WhoHolds("tcp", udp); got != "" {
		t.Errorf("UDP %v is held, but TCP is said to be held by %q", udp, got)
	}
	tcp := hold(t, "tcp4", "127.0.0.1:0")
	conn, err := net.Dial("tcp4", tcp.String())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	local := netip.MustParseAddrPort(conn.LocalAddr().String())
	if got := WhoHolds("tcp", local); got != "" {
		t.Errorf("%v is a connection, but said to be held by %q", local, got)
	}
}

// The other process is reported, even though this one has the same port on another address.
func TestWhoHoldsOther(t *testing.T) {
	cmd := exec.Command(os.Args[0], "-test.run=^TestHelperHolds$")
	cmd.Env = append(os.Environ(), "GEODNS_TEST_HOLD=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	in, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer cmd.Wait()
	defer in.Close()
	line, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatalf("the helper said nothing: %v", err)
	}
	held := netip.MustParseAddrPort(strings.TrimSpace(line))
	hold(t, "udp4", fmt.Sprintf("127.0.0.2:%d", held.Port()))
	got := WhoHolds("udp", netip.AddrPortFrom(netip.IPv4Unspecified(), held.Port()))
	if want := fmt.Sprintf("(pid %d)", cmd.Process.Pid); !strings.HasSuffix(got, want) || strings.Contains(got, ",") {
		t.Errorf("holder is %q, want one with %s only", got, want)
	}
}

// Another user's open files can't be inspected, so the user is reported instead.
func TestWhoHoldsUnreadable(t *testing.T) {
	dir := t.TempDir()
	table := filepath.Join(dir, "self", "net")
	if err := os.MkdirAll(table, 0o755); err != nil {
		t.Fatal(err)
	}
	const udp = `  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops
  105: 0100007F:14E9 00000000:0000 07 00000000:00000000 00:00000000 00000000   101        0 4242 2 0000000000000000 0
  garbage
  106: 01007F:14E9 00000000:0000 07 00000000:00000000 00:00000000 00000000   102        0 4243 2 0000000000000000 0
  107: 0100007F:XXXX 00000000:0000 07 00000000:00000000 00:00000000 00000000   103        0 4244 2 0000000000000000 0
`
	if err := os.WriteFile(filepath.Join(table, "udp"), []byte(udp), 0o644); err != nil {
		t.Fatal(err)
	}
	got := holdersIn(dir, "udp", netip.MustParseAddrPort("127.0.0.1:5353"))
	if want := "a process owned by user 101 (run as root to identify the process)"; got != want {
		t.Errorf("holder is %q, want %q", got, want)
	}
	if got := holdersIn(filepath.Join(dir, "none"), "udp", netip.MustParseAddrPort("127.0.0.1:5353")); got != "" {
		t.Errorf("without /proc: %q, want nothing", got)
	}
}

// TestHelperHolds is the child process for TestWhoHoldsOther. It holds a port until stdin is
// closed.
func TestHelperHolds(t *testing.T) {
	if os.Getenv("GEODNS_TEST_HOLD") == "" {
		return
	}
	fmt.Println(hold(t, "udp4", "127.0.0.1:0"))
	bufio.NewReader(os.Stdin).ReadString('\n')
}

// Bind errors include the cause and a remedy.
func TestExplainBind(t *testing.T) {
	at := hold(t, "tcp", "127.0.0.1:0")
	_, err := Listen(Config{Listen: []netip.AddrPort{at}})
	want := fmt.Sprintf("cannot listen on %s over TCP: address already in use, held by ", at)
	if got := ExplainBind(err); got == nil || !strings.HasPrefix(got.Error(), want) || !strings.Contains(got.Error(), fmt.Sprintf("(pid %d); stop it", os.Getpid())) || !errors.Is(got, syscall.EADDRINUSE) {
		t.Errorf("a port that is taken: %v; want %s", got, want)
	}
	// TEST-NET-1 is never assigned to a host (RFC 5737).
	_, err = Listen(Config{Listen: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:5353")}})
	if got := ExplainBind(err); got == nil || !strings.Contains(got.Error(), "this machine does not have that address") {
		t.Errorf("binding a foreign address gave %v, want it explained", got)
	}
	six := netip.MustParseAddrPort("[::1]:53")
	tests := []struct {
		err  *AddrError
		want string
	}{
		{&AddrError{Network: "udp", Addr: six, Err: unix.EACCES}, "cannot listen on [::1]:53 over UDP: permission denied; ports below 1024 need root"},
		{&AddrError{Network: "udp", Addr: six, Err: unix.EIO}, "input/output error"},
	}
	for _, tt := range tests {
		if got := ExplainBind(fmt.Errorf("start: %w", tt.err)); !strings.Contains(got.Error(), tt.want) {
			t.Errorf("%v is explained as %q, want %q", tt.err.Err, got, tt.want)
		}
	}
	if ExplainBind(nil) != nil {
		t.Error("ExplainBind(nil) returned an error, want nil")
	}
	for _, tt := range []struct {
		six  bool
		want string
	}{{false, "this machine has no IPv6 address: remove the address from \"listen\", or use --listen 127.0.0.1:53"}, {true, "this machine does not have that address"}} {
		if got := explainMissing("cannot listen", unix.EAFNOSUPPORT, six, tt.six); !strings.Contains(got.Error(), tt.want) {
			t.Errorf("IPv6 %v: %v, want %s", tt.six, got, tt.want)
		}
	}
}
