package keys

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

func TestTSIGKeygenWritesAPrivateKeyOnce(t *testing.T) {
	dir := t.TempDir()
	keygen := func(name, file string) (code int, output string) {
		var out strings.Builder
		code = geodns([]string{"tsig", "keygen", name, filepath.Join(dir, file)}, &out, &out)
		return code, out.String()
	}
	read := func(file string) string {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, file := range []string{"a.key", "b.key"} {
		if code, out := keygen("Acme.Example", file); code != cli.ExitOK || !strings.Contains(out, "the key acme.example. (hmac-sha256)") {
			t.Fatalf("keygen of %s: code %d, %q; want success, and the key's name", file, code, out)
		}
	}
	first := read("a.key")
	if first == read("b.key") {
		t.Errorf("two runs wrote %q, want different secrets", first)
	}
	if info, err := os.Stat(filepath.Join(dir, "a.key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key file is %v (error %v), want mode 0600", info, err)
	}

	for _, tt := range []struct {
		name, file string
		code       int
		want       string
	}{
		{"acme.example", "a.key", cli.ExitFailure, "a.key already exists"},
		{"acme.example", "missing/c.key", cli.ExitFailure, "c.key: no such file or directory; choose a directory"},
		{`a"b`, "c.key", cli.ExitUsage, "is not a valid key name"},
		{".", "c.key", cli.ExitUsage, "is not a valid key name"},
		{strings.Repeat("a.", 45) + "a", "c.key", cli.ExitUsage, "at most 90 characters"},
	} {
		if code, out := keygen(tt.name, tt.file); code != tt.code || !strings.Contains(out, tt.want) {
			t.Errorf("keygen %s %s: code %d, %q; want %d, %q", tt.name, tt.file, code, out, tt.code, tt.want)
		}
	}
	if files, _ := os.ReadDir(dir); len(files) != 2 || read("a.key") != first {
		t.Errorf("after the refused commands the directory has %v, want the two keys unchanged", files)
	}
}
