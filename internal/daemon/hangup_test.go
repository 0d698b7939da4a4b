package daemon

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"geodns/internal/config"
)

// Regression: SIGHUP killed a server that was still starting. This test sends a real signal to the
// test process.
func TestHangupDuringStartup(t *testing.T) {
	file := filepath.Join(t.TempDir(), "geodns.yaml")
	if err := os.WriteFile(file, []byte("zones: .\nwatch: off\nstore: \"\"\ncontrol: \"\"\nhttp: \"\"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancelCause(t.Context())
	defer cancel(nil)
	reloaded, reads := errors.New("reloaded"), 0
	err := Run(ctx, Options{
		Config: file, Listen: []netip.AddrPort{netip.MustParseAddrPort("127.0.0.1:0")}, Stderr: io.Discard, Embedded: true,
		Adjust: func(*config.Config) {
			if reads++; reads > 1 {
				cancel(reloaded)
			} else if err := syscall.Kill(os.Getpid(), syscall.SIGHUP); err != nil {
				cancel(err)
			}
		},
	})
	if !errors.Is(err, reloaded) {
		t.Errorf("the server ended with %v before it reloaded", err)
	}
}
