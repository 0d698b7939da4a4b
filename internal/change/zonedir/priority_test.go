package zonedir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
)

func TestOnlyLongReadsYield(t *testing.T) {
	d := New(t.TempDir())
	for name, size := range map[string]int{"small": 2000, "large": 1 << 20, "includes": 50} {
		if err := os.WriteFile(filepath.Join(d.path, name), make([]byte, size), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	d.Expect("includes", wire.Domain([]byte{0}), 100_000)
	for names, want := range map[string]bool{"small": false, "small large": true, "includes": true, strings.Repeat("small ", 100): true} {
		if got := d.takesLong(strings.Fields(names)); got != want {
			t.Errorf("%s: takes long: %t, want %t", names, got, want)
		}
	}
}
