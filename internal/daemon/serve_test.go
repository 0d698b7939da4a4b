package daemon

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"geodns/internal/server"
)

// Bind errors include the cause and a remedy.
func TestExplainBind(t *testing.T) {
	at := hold(t, "tcp", "127.0.0.1:0")
	_, err := server.Listen(server.Config{Listen: []netip.AddrPort{at}})
	want := fmt.Sprintf("cannot listen on %s over TCP: address already in use, held by ", at)
	if got := explainBind(err); got == nil || !strings.HasPrefix(got.Error(), want) || !strings.Contains(got.Error(), fmt.Sprintf("(pid %d); stop it", os.Getpid())) || !errors.Is(got, syscall.EADDRINUSE) {
		t.Errorf("a port that is taken: %v; want %s", got, want)
	}
	// TEST-NET-1 is never assigned to a host (RFC 5737).
	_, err = server.Listen(server.Config{Listen: []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:5353")}})
	if got := explainBind(err); got == nil || !strings.Contains(got.Error(), "this machine does not have that address") {
		t.Errorf("an address of others: %v", got)
	}
	six := netip.MustParseAddrPort("[::1]:53")
	tests := []struct {
		err  *server.AddrError
		want string
	}{
		{&server.AddrError{Network: "udp", Addr: six, Err: unix.EACCES}, "cannot listen on [::1]:53 over UDP: permission denied; ports below 1024 need root"},
		{&server.AddrError{Network: "udp", Addr: six, Err: unix.EIO}, "input/output error"},
	}
	for _, tt := range tests {
		if got := explainBind(fmt.Errorf("start: %w", tt.err)); !strings.Contains(got.Error(), tt.want) {
			t.Errorf("%v is explained as %q, want %q", tt.err.Err, got, tt.want)
		}
	}
	if explainBind(nil) != nil {
		t.Error("nothing is explained")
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
