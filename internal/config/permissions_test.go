package config

import (
	"errors"
	"os"
	"strings"
	"testing"

	"geodns/internal/base/problem"
)

func TestExposedSecrets(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "geodns") // other users cannot enter t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	t.Chdir(dir)
	// Kubernetes mounts secrets with this layout.
	if err := errors.Join(os.Chmod(".", 0o755), os.Mkdir("..data", 0o755), os.Symlink("..data/s", "s"), os.Mkdir("zones", 0o755)); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ config, secret string }{
		{"keys: [{name: a, algorithm: hmac-sha256, secret-file: s}]", secretBase64},
		{"keys: [{file: s}]", `key b { algorithm hmac-sha256; secret "` + secretBase64 + `"; };`},
		{"cookies: {secret-file: s}", strings.Repeat("0f", 16)},
		{"checks: {db: {user: u, password-file: s}}", "hunter2"},
		{`tls: {listen: ["127.0.0.1:853"], certificate: c, key: s}`, "a key"},
		{"", "keys: [{name: a, algorithm: hmac-sha256, secret: " + secretBase64 + "}]"},
		{"", "checks: {a: {user: u, password: sample}, db: {user: u, password: hunter2}}"},
	} {
		for modes, exposed := range map[[2]os.FileMode]bool{{0o755, 0o644}: true, {0o711, 0o602}: true, {0o755, 0o640}: false, {0o755, 0o440}: false, {0o750, 0o644}: false} {
			if err := errors.Join(os.RemoveAll("..data/s"), os.WriteFile("c", []byte(tt.config), 0o644), os.WriteFile("s", []byte(tt.secret), 0o600),
				os.Chmod("..data", modes[0]), os.Chmod("s", modes[1])); err != nil {
				t.Fatal(err)
			}
			file := "c"
			if tt.config == "" {
				file = "s"
			}
			c, err := Load(file)
			if err != nil {
				t.Fatal(err)
			}
			_, warnings := problem.Lines(c.ExposedSecrets())
			if got := strings.Join(warnings, "\n"); (got != "") != exposed || exposed && !strings.Contains(got, `"chmod o= s"`) {
				t.Errorf("%v with modes %o: %q", tt, modes, got)
			}
		}
	}
}

// Regression: the guide's commit hook refused every commit on a Windows drive, where WSL shows the mode 777 for all files.
func TestModesMatterOnlyOnTheServer(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	text := "zones: .\nkeys: [{name: a, algorithm: hmac-sha256, secret-file: s}, {name: b, algorithm: hmac-sha256, secret: " + secretBase64 + "}]\n" +
		"checks: {app: {command: [" + dir + "/program]}}"
	for file, content := range map[string]string{"c": text, "s": secretBase64, "program": "#!/bin/sh"} {
		if err := errors.Join(os.WriteFile(file, []byte(content), 0o600), os.Chmod(file, 0o777)); err != nil {
			t.Fatal(err)
		}
	}
	for want, load := range map[int]func(string) (*Config, error){3: Load, 0: LoadWithoutSecrets} {
		c, err := load("c")
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Warnings) != want {
			t.Errorf("got the warnings %v, want %d", c.Warnings, want)
		}
	}
}
