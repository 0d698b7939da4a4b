package cli

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// The socket path comes from the flag, the configuration or the default.
func TestSocketPath(t *testing.T) {
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	tests := []struct {
		name string
		r    Remote
		want string // path, or a substring of the error
	}{
		{"flag", Remote{Socket: "/x/s", Config: "/none"}, "/x/s"},
		// The zones need not exist or be readable.
		{"configuration", Remote{Config: file("a.yaml", "zones: nowhere\ncontrol: run/s\n")}, filepath.Join(dir, "run/s")},
		{"absolute", Remote{Config: file("b.yaml", "control: /y/s\n")}, "/y/s"},
		{"none", Remote{Config: file("c.yaml", "control: \"\"\n")}, "disables the control socket"},
		{"invalid", Remote{Config: file("d.yaml", "control: [\n")}, "d.yaml:"},
		// A configuration typo must not block geodns drain in an emergency.
		{"typo", Remote{Config: file("f.yaml", "zoness: {}\ncontrol: run/s\n")}, filepath.Join(dir, "run/s")},
		{"not there", Remote{Config: filepath.Join(dir, "e.yaml"), Named: true}, "specify the socket with --socket"},
		{"default not there", Remote{Config: filepath.Join(dir, "e.yaml")}, "/run/geodns/control.sock"},
	}
	for _, tt := range tests {
		got, err := tt.r.path(io.Discard)
		if err != nil {
			got = err.Error()
		}
		if got != tt.want && (err == nil || !strings.Contains(got, tt.want)) {
			t.Errorf("%s: %s, want %s", tt.name, got, tt.want)
		}
	}
}
