package setup

import (
	"path/filepath"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

// Regression: with only --socket, backup advised creating a configuration.
func TestBackupAsksForItsConfiguration(t *testing.T) {
	r := cli.Remote{Config: filepath.Join(t.TempDir(), "geodns.yaml"), Socket: "control.sock"}
	if err := runBackup(NewBackup(), &r, "backup.tar"); err == nil || !strings.Contains(err.Error(), "with --config") {
		t.Errorf("backup without a configuration returned %v, want advice to use --config", err)
	}
}
