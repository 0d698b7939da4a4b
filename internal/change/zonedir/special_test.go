package zonedir

import (
	"os"
	"path/filepath"
	"testing"
)

// A link to a file that only looks regular, such as /proc/kmsg, could block for ever.
func TestLinkToProc(t *testing.T) {
	link := filepath.Join(t.TempDir(), "example.zone")
	if err := os.Symlink("/proc/self/status", link); err != nil {
		t.Fatal(err)
	}
	if r := ReadFile(link); len(r.Findings) != 1 || r.Findings[0].Message != "not a regular file" {
		t.Errorf("findings for a link into /proc = %v, want only that it is not a regular file", r.Findings)
	}
}
