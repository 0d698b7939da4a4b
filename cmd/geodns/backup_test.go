package main

import (
	"archive/tar"
	"bytes"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

// Regression: "backup -" wrote a file named "-".
func TestBackupToStandardOutput(t *testing.T) {
	s := startSite(t, "store: geodns.db\n")
	code, out, errs := s.geodns("backup", "-")
	var names []string
	archive := tar.NewReader(strings.NewReader(out))
	h, err := archive.Next()
	for ; err == nil; h, err = archive.Next() {
		names = append(names, filepath.Base(h.Name))
	}
	if code != cli.ExitOK || err != io.EOF || !slices.Contains(names, "geodns.db") || !slices.Contains(names, "a.example.zone") {
		t.Errorf("backup - exited with %d (%s), and wrote %q (%v); want an archive with the store and the zone", code, errs, names, err)
	}

	s.write("other.yaml", "store: other.db\n")
	var stdout, stderr bytes.Buffer
	socket := filepath.Join(s.dir, "run/control.sock")
	code = run([]string{"backup", "-", "--socket", socket, "--config", filepath.Join(s.dir, "other.yaml")}, &stdout, &stderr)
	if code != cli.ExitFailure || stdout.Len() > 0 {
		t.Errorf("a backup that fails exited with %d and wrote %d bytes, want 1 and nothing", code, stdout.Len())
	}

	redirected, err := os.Create(filepath.Join(t.TempDir(), "backup.tar"))
	if err != nil {
		t.Fatal(err)
	}
	defer redirected.Close()
	code = run([]string{"backup", "-", "--config", s.config}, redirected, &stderr)
	if info, err := redirected.Stat(); code != cli.ExitOK || err != nil || info.Mode() != 0o600 {
		t.Errorf("redirected to a file, backup exited with %d and left %+v (%v), want mode 600", code, info, err)
	}
}
