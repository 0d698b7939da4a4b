package starter

import (
	"path/filepath"
	"testing"

	"geodns/internal/config"
)

// With zone-files: detect, any export or draft below the zones directory would be published.
func TestInitServesOnlyNamedFiles(t *testing.T) {
	dir := t.TempDir()
	if err := (&Setup{Dir: dir, Zone: "a.example"}).Write(); err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(filepath.Join(dir, "geodns.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	if cfg.DetectZones {
		t.Error("the configuration has zone-files: detect, want the default")
	}
}
