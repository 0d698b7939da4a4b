package offline

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"weak"

	"geodns/internal/config"
	"geodns/internal/geo"
)

// A pull surveys two commits, and a city database must not stay in memory from the first.
func TestSurveyReleasesGeolocationData(t *testing.T) {
	cfg := config.Default()
	cfg.Zones = t.TempDir()
	for name, text := range map[string]string{
		"example.zone": "$TTL 30\n@ SOA ns h 1 3600 600 604800 30\n@ NS ns.example.net.\nwww A 192.0.2.1\n" +
			"a._site TXT \"v=site1; net=192.0.2.0/24; at=51,0\"\nwww._steer TXT \"v=steer2; policy=nearest; check=http\"\n",
		"example.expect": "world www A gets a\n",
	} {
		if err := os.WriteFile(filepath.Join(cfg.Zones, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	table, _ := geo.Load(geo.Options{})
	kept := weak.Make(table)
	if flaws, err := failuresOf(cfg, table); flaws != nil || err != nil {
		t.Fatalf("got the flaws %v and the error %v, want none", flaws, err)
	}
	runtime.GC()
	if kept.Value() != nil {
		t.Error("the table is still in memory, want it collected")
	}
}
