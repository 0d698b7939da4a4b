package xdp

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/cilium/ebpf"
	"github.com/cilium/ebpf/link"
	"github.com/miekg/dns"
	"golang.org/x/sys/unix"

	"geodns/internal/server/xdp"
	"geodns/tests/harness"
)

var (
	clientMAC = net.HardwareAddr{2, 0, 0, 0, 0, 1}
	serverMAC = net.HardwareAddr{2, 0, 0, 0, 0, 2}
)

// frame describes a query. The zero value is an ordinary one over IPv4.
type frame struct {
	from, to string
	port     uint16
	tags     int
	padding  int
	// change edits the frame and its IP packet, before the checksums are set.
	change func(frame, ip []byte)
}

func checksum(b []byte) uint16 {
	sum := 0
	for i, octet := range b {
		sum += int(octet) << (8 * (1 - i%2))
	}
	return ^uint16((sum-1)%0xffff + 1)
}

// tap sends raw frames to the server, and sees both its responses and what reaches its kernel.
type tap struct {
	*server
	outside, inside int
	id              uint16
}

func (s *server) tap() *tap {
	w := &tap{server: s}
	w.outside = w.open(s.link)
	s.site.Within(func() error {
		w.inside = w.open("eth0")
		return nil
	})
	return w
}

func (w *tap) open(name string) int {
	nic, err := net.InterfaceByName(name)
	must(w.T, err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	must(w.T, err)
	w.Cleanup(func() { _ = unix.Close(fd) })
	must(w.T, unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 32<<20))
	must(w.T, unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: nic.Index, Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})}))
	return fd
}

// build returns a frame with a new query ID, which is also in the name.
func (w *tap) build(f frame) (whole, mark []byte) {
	be, to := binary.BigEndian, netip.MustParseAddr(cmp.Or(f.to, w.net4+"10"))
	w.id++
	mark = be.AppendUint16([]byte("mark"), w.id)
	msg := slices.Concat([]byte{0, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 6}, mark, []byte("\x01a\x07example\x00\x00\x01\x00\x01"), make([]byte, f.padding))
	udp := slices.Concat([]byte{0x30, 0x39}, be.AppendUint16(nil, cmp.Or(f.port, 53)), be.AppendUint16(nil, uint16(8+len(msg))), []byte{0, 0}, msg)
	from, kind, ip := w.net4+"2", []byte{8, 0}, append(be.AppendUint16([]byte{0x45, 0}, uint16(20+len(udp))), 0, 0, 0, 0, 64, 17, 0, 0)
	if to.Is6() {
		from, kind, ip = w.net6+"2", []byte{0x86, 0xdd}, append(be.AppendUint16([]byte{0x60, 0, 0, 0}, uint16(len(udp))), 17, 64)
	}
	addresses := append(netip.MustParseAddr(cmp.Or(f.from, from)).AsSlice(), to.AsSlice()...)
	whole = slices.Concat(serverMAC, clientMAC, bytes.Repeat([]byte{0x81, 0, 0, 7}, f.tags), kind, ip, addresses, udp)
	ip, udp = whole[14+4*f.tags:], whole[len(whole)-len(udp):]
	if f.change != nil {
		f.change(whole, ip)
	}
	if to.Is4() {
		be.PutUint16(ip[10:], checksum(ip[:20]))
	}
	be.PutUint16(udp[6:], cmp.Or(checksum(slices.Concat(addresses, []byte{0, 17}, udp[4:6], udp)), 0xffff))
	return whole, mark
}

func (w *tap) send(whole []byte) {
	_, err := unix.Write(w.outside, whole)
	if err != unix.ENOBUFS { // the veth's own ring is full
		must(w.T, err)
	}
}

// seen reads the frames that a socket has received, and counts those that contain mark.
func seen(fd int, mark []byte) (n int) {
	for buf := make([]byte, 4096); ; {
		size, _, err := unix.Recvfrom(fd, buf, 0)
		if err != nil {
			return n
		}
		if bytes.Contains(buf[:size], mark) {
			n++
		}
	}
}

// answered reports whether a frame was answered without reaching the kernel.
func (w *tap) answered(f frame) (overXDP bool) {
	w.Helper()
	whole, mark := w.build(f)
	w.send(whole)
	await(w.T, "a response, or the frame in the kernel", func() bool {
		responded, passed := seen(w.outside, mark) > 0, seen(w.inside, mark) > 0
		overXDP = responded && !passed
		return responded || passed
	})
	return overXDP
}

func TestWhatIsDiverted(t *testing.T) {
	s := start(t)
	w, six := s.tap(), s.net6+"10"
	for name, f := range map[string]frame{
		"IPv4": {}, "IPv6": {to: six}, "IPv4 in a VLAN": {tags: 1}, "IPv6 in a VLAN": {to: six, tags: 1},
		"DF":         {change: func(_, ip []byte) { ip[6] = 0x40 }},
		"full frame": {padding: 1500 - 62},
	} {
		if !w.answered(f) {
			t.Errorf("%s went to the kernel", name)
		}
	}
	harness.MustRun(t, "ip", "link", "set", s.link, "mtu", "3000")
	s.site.IP("link set eth0 mtu 3000")
	for name, f := range map[string]frame{
		"another port": {port: 54}, "another port, IPv6": {to: six, port: 54},
		"another address": {to: s.net4 + "11"}, "another address, IPv6": {to: s.net6 + "11"},
		"to loopback": {to: "127.0.0.1"}, "to loopback, IPv6": {to: "::1"},
		"from loopback": {from: "127.0.0.1"}, "from loopback, IPv6": {from: "::1", to: six},
		"from multicast": {from: "224.0.0.1"}, "from multicast, IPv6": {from: "ff02::1", to: six},
		"from nowhere": {from: "0.0.0.0"}, "from link-local": {from: "fe80::1", to: six}, "from a mapped address": {from: "::ffff:10.0.0.1", to: six},
		"two tags": {tags: 2}, "jumbo frame": {padding: 2000},
		"another hardware address": {change: func(frame, _ []byte) { frame[5]++ }},
		"options":                  {change: func(_, ip []byte) { ip[0]++ }},
		"first fragment":           {change: func(_, ip []byte) { ip[6] = 0x20 }},
		"last fragment":            {change: func(_, ip []byte) { ip[7] = 1 }},
		"TCP":                      {change: func(_, ip []byte) { ip[9] = 6 }},
		"extension header":         {to: six, change: func(_, ip []byte) { ip[6] = 44 }},
		"UPDATE":                   {change: func(_, ip []byte) { ip[28+2] = dns.OpcodeUpdate << 3 }},
		"PROXY header":             {change: func(_, ip []byte) { copy(ip[28:], "\r\n\r\n\x00\r\nQUIT\n") }},
	} {
		if w.answered(f) {
			t.Errorf("%s was answered over AF_XDP", name)
		}
	}
}

// Bonds and Hyper-V pass their program on to the cards below them. The kernel drops what a card
// gives to the socket of another interface.
func TestProgramOnAnotherInterface(t *testing.T) {
	s := start(t)
	s.site.IP("link add below up type veth peer name wire", "link set wire up")
	w := &tap{server: s}
	s.site.Within(func() error {
		w.outside, w.inside = w.open("wire"), w.open("below")
		return nil
	})
	id, err := strconv.Atoi(regexp.MustCompile(`prog/xdp id (\d+)`).FindStringSubmatch(s.inside("ip link show eth0"))[1])
	must(t, err)
	program, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
	must(t, err)
	defer program.Close()
	s.site.Within(func() error {
		below, err := net.InterfaceByName("below")
		if err != nil {
			return err
		}
		l, err := link.AttachXDP(link.XDPOptions{Program: program, Interface: below.Index})
		if err == nil {
			t.Cleanup(func() { _ = l.Close() })
		}
		return err
	})
	if w.answered(frame{}) {
		t.Error("the query was answered over AF_XDP")
	}
}

// After overflowing rings, bad frames and responses that could not be sent, a queue still has all of
// its frames.
func TestOverloadLosesNoFrame(t *testing.T) {
	s := start(t)
	w := s.tap()
	good, _ := w.build(frame{})
	bad := slices.Clone(good)
	bad[len(bad)-1]++
	// Frames with the same addresses and ports share a queue.
	whileStopped := func(frames [][]byte, then func()) {
		must(t, s.cmd.Process.Signal(syscall.SIGSTOP))
		must(t, unix.Waitid(unix.P_PID, s.cmd.Process.Pid, nil, unix.WSTOPPED, nil))
		for _, f := range frames {
			w.send(f)
		}
		then()
		must(t, s.cmd.Process.Signal(syscall.SIGCONT))
	}
	flood := slices.Repeat([][]byte{good, bad}, 2*xdp.Frames)
	whileStopped(flood, func() {})
	whileStopped(flood, func() { s.site.IP("link set eth0 down") })
	s.site.IP("link set eth0 up")
	// The server may not have recycled every frame yet when it is stopped, so this can take several tries.
	await(t, "a whole ring of queries to be answered", func() bool {
		good, mark := w.build(frame{})
		whileStopped(slices.Repeat([][]byte{good}, xdp.Frames), func() {})
		answers := 0
		harness.Within(time.Second, 5*time.Millisecond, func() bool {
			answers += seen(w.outside, mark)
			return answers >= xdp.Frames
		})
		return answers == xdp.Frames
	})
}
