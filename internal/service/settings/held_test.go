package settings

import (
	"net/netip"
	"os"
	"path/filepath"
	"testing"

	"geodns/internal/base/riskychange"
	"geodns/internal/config"
)

// One commit removes a secondary entry and adds the zone's file, which the server has not read yet.
func TestMoveToFileIsNoRemoval(t *testing.T) {
	for file, detect := range map[string]bool{"example.zone": false, "db.main": true} {
		dir, was := t.TempDir(), config.Default()
		was.RiskyChanges, was.DetectZones = riskychange.Strict, detect
		next := *was
		was.Secondary = []config.Secondary{{Zone: "example.", Primaries: []config.Primary{{Addr: netip.MustParseAddrPort("127.0.0.1:1")}}}}
		if held := FindHeldRemovals(was, &next, dir); len(held) != 1 {
			t.Errorf("removing the entry without %s holds %v, want the zone", file, held)
		}
		if err := os.WriteFile(filepath.Join(dir, file), []byte("example. 60 SOA ns h 2 3600 600 604800 60\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		if held := FindHeldRemovals(was, &next, dir); len(held) != 0 {
			t.Errorf("replacing the entry with %s holds %v, want nothing", file, held)
		}
	}
}
