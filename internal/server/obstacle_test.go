package server

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

// A user's check cannot see which of root's processes holds a port. Only a server of root's can explain the port.
func TestHiddenHolder(t *testing.T) {
	for command, want := range map[string]bool{"geodns\x00pull\x00": true, "geodns\x00serve\x00": false} {
		procfs := t.TempDir()
		for file, text := range map[string]string{
			"self/status":  "Name:\tgeodns\n",
			"self/net/tcp": "0: 00000000:0035 00000000:0000 0A 0:0 00:0 0 4242 0 777\n",
			"9/status":     "Name:\tgeodns\nUid:\t4242\t4242\n",
			"9/cmdline":    command,
		} {
			path := filepath.Join(procfs, file)
			if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := heldByStranger(procfs, "tcp", netip.MustParseAddrPort("192.0.2.53:53")); got != want {
			t.Errorf("beside %q, the port counts as another program's: %t, want %t", command, got, want)
		}
	}
}
