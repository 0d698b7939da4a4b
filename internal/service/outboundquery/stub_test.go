package outboundquery

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/base/lists"
)

func TestReplaceStub(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "two"), []byte("nameserver 192.0.2.1\nnameserver 192.0.2.2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ system, file, want string }{
		{"127.0.0.1:53", "two", "[127.0.0.1:53]"},
		{"127.0.0.53:53", "two", "[127.0.0.54:53 192.0.2.1:53 192.0.2.2:53]"},
		{"192.0.2.2:53 127.0.0.53:53", "two", "[192.0.2.2:53 127.0.0.54:53 192.0.2.1:53]"},
		{"127.0.0.53:53", "missing", "[127.0.0.54:53 127.0.0.53:53]"},
	} {
		system := lists.Map(strings.Fields(c.system), netip.MustParseAddrPort)
		if got := fmt.Sprint(replaceStub(system, filepath.Join(dir, c.file))); got != c.want {
			t.Errorf("got %s, want %+v", got, c)
		}
	}
}
