package whois

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCacheSavedOnWindows(t *testing.T) {
	const text = "# results\r\n" + header + "\r\n192.0.2.0/24,DE,,,whois,2026-01-02T03:04:05Z,192.0.2.1,\r\n"
	for _, saved := range []string{"\ufeff" + text, "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00"} {
		f := &File{name: filepath.Join(t.TempDir(), "whois.csv"), entries: map[netip.Prefix]Entry{}}
		if err := os.WriteFile(f.name, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		err := f.read()
		if e, _ := f.find(netip.MustParseAddr("192.0.2.9")); err != nil || e.Country != "DE" {
			t.Errorf("reading %q gave %+v, %v; want DE", saved, e, err)
		}
	}
}
