package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNoBreakSpace(t *testing.T) {
	for text, want := range map[string]string{
		"log:\n~~level: debug": "c:2:1", "workers:~4": "c:1:9", "workers: 4~": "c:1:11", "zones: a\nworkers:~4\nstore: b": "c:2:9",
		"listen:\n  -~127.0.0.1:53": "c:2:4", `listen: ["127.0.0.1:53",~"127.0.0.2:53"]`: "c:1:25", "workers: 4\n~\nstore: b": "c:2:1",
		"store: a.db~# ours": "warning c:1:12", "# a~b\nstore: \"a~b\" # a~b": "",
	} {
		got := ""
		if c, err := Parse("c", []byte(strings.ReplaceAll(text, "~", "\u00a0"))); err != nil {
			got, _, _ = strings.Cut(err.Error(), "\n")
		} else if len(c.Warnings) > 0 {
			got = fmt.Sprint("warning ", c.Warnings)
		}
		if place, _, _ := strings.Cut(got, ": found a typographic space (U+00A0)"); place != want {
			t.Errorf("%q: the first message is %q, want the space at %q", text, got, want)
		}
	}
}

// Windows PowerShell's > writes UTF-16.
func TestConfigurationInUTF16(t *testing.T) {
	saved := "\xff\xfe" + strings.Join(strings.Split("# ours\r\nworkers: 3\r\n", ""), "\x00") + "\x00"
	if c, err := Parse("c", []byte(saved)); err != nil || c.Workers != 3 {
		t.Errorf("Parse(%q) = %+v, %v; want 3 workers", saved, c, err)
	}
}

func TestSecretSavedOnWindows(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	for _, saved := range []string{"\ufeffpw\r\n", "\xff\xfep\x00w\x00\r\x00\n\x00"} {
		if err := os.WriteFile(file, []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := (&reader{fleet: &Fleet{}}).readSecret("password-file", file, ""); string(got) != "pw\n" {
			t.Errorf("%q was read as %q, %v, want pw", saved, got, err)
		}
	}
}
