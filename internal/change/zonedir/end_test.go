package zonedir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// Regression: the server did not shut down while it was reading a large file.
func TestEnd(t *testing.T) {
	dir := t.TempDir()
	text := "@ 60 SOA a b 1 1 1 1 1\n@ 60 NS a\n" + strings.Repeat("$GENERATE 0-1000000 a$ 60 A 192.0.2.1\n", 1000)
	if err := os.WriteFile(filepath.Join(dir, "example.zone"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	d := New(dir)
	d.MaxSize = 0
	time.AfterFunc(10*time.Millisecond, d.End)
	if results, err := d.Scan(ScanOptions{All: true}); len(results) > 0 || err != nil {
		t.Errorf("Scan after End gave %d results, %v, want none", len(results), err)
	}
}
