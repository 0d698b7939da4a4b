package backup

import (
	"archive/tar"
	"io"
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/config"
)

// The store may be in the configuration's directory, which is copied whole.
func TestStateOfThisMachineIsOmitted(t *testing.T) {
	dir := resolved(t.TempDir())
	store := filepath.Join(dir, "geodns.db")
	for suffix, want := range map[string]bool{".answers": false, ".name": false, ".notified": false, ".withdrawn": false, ".notes": true} {
		if err := os.WriteFile(store+suffix, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		a := archive{Writer: tar.NewWriter(io.Discard), config: &config.Config{Store: store}, added: map[string]bool{}}
		if err := a.addTree(dir); err != nil || a.added[store+suffix] != want {
			t.Errorf("geodns.db%s is in the backup: %t (%v), want %t", suffix, a.added[store+suffix], err, want)
		}
	}
}
