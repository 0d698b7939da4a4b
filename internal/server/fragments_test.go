package server

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/config"
)

// firstPacket holds the flags of the first IP packet of a response.
type firstPacket struct{ dontFragment, moreFragments bool }

// serveLarge starts a server whose responses all have the default payload limit's size.
func serveLarge(t *testing.T, payloadLimit int) netip.AddrPort {
	cfg := Config{Listen: listen("127.0.0.1:0"), Workers: 1, Limits: config.Limits{UDPPayload: payloadLimit}}
	return start(t, cfg, func(req []byte, from addr, udp bool, out []byte) []byte {
		return echo(req, from, udp, out)[:defaultUDPPayload]
	}).Addrs()[0]
}

// captureResponse sends a query, and returns how its response began on the wire.
func captureResponse(t *testing.T, server netip.AddrPort) firstPacket {
	t.Helper()
	be := binary.BigEndian
	protocol := binary.NativeEndian.Uint16(be.AppendUint16(nil, unix.ETH_P_IP))
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, int(protocol))
	if err != nil {
		t.Fatal(err)
	}
	capture := os.NewFile(uintptr(fd), "capture")
	defer capture.Close()
	_ = capture.SetDeadline(time.Now().Add(patience))
	if response, _ := askUDP(t, server, query(1)); len(response) != defaultUDPPayload {
		t.Fatalf("the response has %d octets, want %d", len(response), defaultUDPPayload)
	}
	const dontFragment, moreFragments, offsetMask = 0x4000, 0x2000, 0x1fff // RFC 791 3.1
	packet := make([]byte, 2048)
	for {
		if _, err := capture.Read(packet); err != nil {
			t.Fatalf("the response was not captured: %v", err)
		}
		flags := be.Uint16(packet[6:])
		hasUDPHeader := packet[9] == unix.IPPROTO_UDP && flags&offsetMask == 0
		if hasUDPHeader && be.Uint16(packet[20:]) == server.Port() {
			return firstPacket{dontFragment: flags&dontFragment != 0, moreFragments: flags&moreFragments != 0}
		}
	}
}

func TestResponsesForbidFragments(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	for limit, want := range map[int]firstPacket{defaultUDPPayload: {dontFragment: true}, defaultUDPPayload + 1: {}} {
		if got := captureResponse(t, serveLarge(t, limit)); got != want {
			t.Errorf("with a payload limit of %d, the response has %+v, want %+v", limit, got, want)
		}
	}
}

func TestNarrowInterfaceGetsFragments(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	ip(t, "link set lo mtu 1000")
	if got, want := captureResponse(t, serveLarge(t, defaultUDPPayload)), (firstPacket{moreFragments: true}); got != want {
		t.Errorf("the response has %+v, want %+v", got, want)
	}
}

// A forged "fragmentation needed" can lower the path MTU, but responses still leave in one piece. The test lowers it
// with a route, because some kernels do not let that message take it below 1,280 octets.
func TestForgedPathMTU(t *testing.T) {
	if !ownNetwork(t) {
		return
	}
	const forgedMTU = 600
	server := serveLarge(t, defaultUDPPayload)
	ip(t, fmt.Sprintf("route replace local %s dev lo table local mtu %d", server.Addr(), forgedMTU))
	if got := pathMTU(t, server); got != forgedMTU {
		t.Fatalf("the path MTU is %d, want %d", got, forgedMTU)
	}
	if got, want := captureResponse(t, server), (firstPacket{dontFragment: true}); got != want {
		t.Errorf("the response has %+v, want %+v", got, want)
	}
}

func pathMTU(t *testing.T, to netip.AddrPort) int {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if err := unix.Connect(fd, &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}); err != nil {
		t.Fatal(err)
	}
	mtu, err := unix.GetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_MTU)
	if err != nil {
		t.Fatal(err)
	}
	return mtu
}
