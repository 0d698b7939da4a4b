package zonedir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Regression: a directory without zone files produced no warning. The message must list the files
// found and explain how to rename them.
func TestUnnamed(t *testing.T) {
	for _, tt := range []struct {
		files string
		names map[string]string
		want  string
	}{
		{"", nil, "(directory is empty); add files named NAME.zone"},
		{"named.conf db.example.org", nil, "only db.example.org and 1 more; rename them to NAME.zone, such as example.org.zone, or list each in the configuration, as in `zone: {example.org: {file: db.example.org}}`"},
		{"hosts", nil, "only hosts; add files named NAME.zone, such as example.org.zone"},
		{".hidden.zone", nil, "directory is empty"},
		{"db.example.org", map[string]string{"db.example.org": "example.org."}, ""},
		{"example.org.zone hosts", nil, ""},
	} {
		dir := t.TempDir()
		for _, f := range strings.Fields(tt.files) {
			if err := os.WriteFile(filepath.Join(dir, f), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := NewFinder(dir, Layout{Names: tt.names}).NoZonesHint(); !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("%q: %q, want %q", tt.files, got, tt.want)
		}
	}
}

// Regression: the hint advised serving README.md as a zone.
func TestHintNamesOnlyZones(t *testing.T) {
	const (
		octoDNS = "---\nwww:\n  type: A\n  value: 192.0.2.1\n"
		zone    = "@ 60 SOA ns hostmaster 1 3600 600 604800 60\n"
	)
	for _, tt := range []struct{ name, text, want string }{
		{"example.org.yaml", octoDNS, "; example.org.yaml is a zone of octoDNS; let octoDNS write"},
		{"geodns.yaml", "zones: .\n", "; add files named NAME.zone"},
		{"notes.example.org", "Ask before you edit\n", "; add files named NAME.zone"},
		{"hosts", zone, "{file: hosts}"},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{"README.md": "# Our DNS\n", tt.name: tt.text} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := NewFinder(dir, Layout{}).NoZonesHint(); !strings.Contains(got, tt.want) {
			t.Errorf("with README.md and %s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Regression: a server that had not read its files yet advised renaming them.
func TestUnreadFilesAreNotMisnamed(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "example.org.zone"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got := NewFinder(dir, Layout{Detect: true}).NoZonesHint(); got != "" {
		t.Errorf("NoZonesHint() before the files are read = %q, want none", got)
	}
}

// An absolute path counts as inside the directory, even through a symbolic link.
func TestWithin(t *testing.T) {
	top := t.TempDir()
	link := filepath.Join(top, "link")
	if err := os.Mkdir(filepath.Join(top, "zones"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("zones", link); err != nil {
		t.Fatal(err)
	}
	t.Chdir(top)
	for _, tt := range []struct{ dir, file, want string }{
		{"zones", "zones/a", "a"},
		{"zones", top + "/zones/sub/a", "sub/a"},
		{link, link + "/a", "a"},
		{link, top + "/zones/a", "a"},
		{"zones", "zones/../a", "../a"},
		{"zones", "/etc/passwd", "/etc/passwd"},
		{link, "/etc/passwd", "/etc/passwd"},
	} {
		if got := Within(tt.dir, tt.file); got != tt.want {
			t.Errorf("%s in %s: %s, want %s", tt.file, tt.dir, got, tt.want)
		}
	}
}
