package member

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/service"
	"geodns/internal/service/files"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness"
)

func TestCheckoutNoticesChanges(t *testing.T) {
	const text = "$TTL 60\n@ SOA ns hostmaster 1 3600 600 604800 60\n@ NS ns.example.\n$INCLUDE parts/hosts\n"
	dir := t.TempDir()
	zs := &zoneSet{Settings: newSettings(t), Snapshot: snapshot.NewCurrent()}
	zs.Settings.Start.Fleet.Self, zs.Settings.Start.Watch = "ns2", "off"
	zs.Publisher = publish.New(conditions.New(zs.Snapshot, conditions.Options{Log: slog.New(slog.DiscardHandler)}), publish.Options{})
	local := &checkout{
		Settings: zs.Settings, Publisher: zs.Publisher, zones: zs, baselines: &baselines{Settings: zs.Settings}, dir: zonedir.New(dir),
	}
	local.Files = files.New(&service.Parts{Dir: zonedir.New(t.TempDir())}, files.Configuration{}, nil, newStore(t), nil, nil)
	write := func(name, text string) {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	transfer := func() {
		zs.Snapshot.Store(&snapshot.Snapshot{Zones: tableOf(snapshot.Serve(zonedir.ReadFile(filepath.Join(dir, "a.test.zone")).Zone))})
	}
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	write("parts/hosts", "www A 192.0.2.1\n")
	watching.Go(func() { local.watchFiles(t.Context()) })
	for _, c := range []struct {
		change           string
		do               func()
		differ, fileless int
	}{
		{"the start", func() {}, 0, 0},
		{"a new file", func() { write("a.test.zone", text) }, 1, 0},
		{"the first transfer", transfer, 0, 0},
		{"an edit of an included file", func() { write("parts/hosts", "www A 192.0.2.2\n") }, 1, 0},
		{"the next transfer", transfer, 0, 0},
		{"the removal of the file", func() { _ = os.Remove(filepath.Join(dir, "a.test.zone")) }, 0, 1},
	} {
		c.do()
		harness.Await(t, fmt.Sprintf("%d files differ and %d are missing after %s", c.differ, c.fileless, c.change), func() bool {
			d := local.result.Load()
			return d != nil && len(d.files) == c.differ && len(d.fileless) == c.fileless
		})
	}
}
