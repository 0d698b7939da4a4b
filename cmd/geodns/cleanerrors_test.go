package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/clitest"
)

// Errors and warnings quote paths, which may come from somebody else's commit.
func TestErrorsAreCleaned(t *testing.T) {
	t.Parallel()
	broken, sound := filepath.Join(t.TempDir(), "a\x1b[2Jb"), filepath.Dir(clitest.ConfigFor(t, clitest.ThreeSites))
	if err := os.Mkdir(broken, 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"f.example.zone": clitest.ThreeSites + "x A broken\n",
		"bad.yaml":       "control: c.sock\nunknown: 1\n",
	} {
		if err := os.WriteFile(filepath.Join(broken, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"diff", broken, sound}, {"diff", sound, broken}, {"status", "--config", filepath.Join(broken, "bad.yaml")}} {
		var stdout, stderr bytes.Buffer
		run(args, &stdout, &stderr)
		if text := stderr.String(); strings.Contains(text, "\x1b") || !strings.Contains(text, "a?[2Jb") {
			t.Errorf("%q printed %q", args, text)
		}
	}
}
