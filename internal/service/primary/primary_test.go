package primary

import (
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer"
	"geodns/internal/transfer/notify"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

// Regression: a third party could receive a request signed with an authorised key and replay it to
// read the failover decisions.
func TestThirdPartiesGetNoSignedRequest(t *testing.T) {
	z := &transfer.Zone{
		Deciders: []string{"a.", "b."},
		Allow:    []transfer.Peer{{Prefix: netip.MustParsePrefix("192.0.2.9/32"), Strip: true}},
	}
	for _, tt := range []struct{ addr, key, want string }{
		{"192.0.2.1:53", "b.", "b."},
		{"192.0.2.1:53", "", "a. b."},
		{"192.0.2.1:53", "other.", ""},
		{"192.0.2.9:53", "", ""},
	} {
		p := notify.Peer{Addr: netip.MustParseAddrPort(tt.addr), Key: tt.key}
		if got := strings.Join(gatherKeys(z, p), " "); got != tt.want {
			t.Errorf("%v: keys %q, want %q", p, got, tt.want)
		}
	}
}

// Regression: adding or removing any peer created new versions of all steered zones.
func TestStripsOf(t *testing.T) {
	strip := transfer.Peer{Prefix: netip.MustParsePrefix("192.0.2.0/24"), Strip: true}
	within := transfer.Peer{Prefix: netip.MustParsePrefix("192.0.2.1/32")}
	other := transfer.Peer{Prefix: netip.MustParsePrefix("198.51.100.0/24")}
	key := transfer.Peer{Key: "a."}
	for _, tt := range []struct {
		a, b []transfer.Peer
		same bool
	}{
		{nil, []transfer.Peer{other, key}, true},
		{nil, []transfer.Peer{strip}, false},
		{[]transfer.Peer{key}, []transfer.Peer{{Key: "a.", Unasked: true}}, false},
		{[]transfer.Peer{strip}, []transfer.Peer{other, strip}, true},
		{[]transfer.Peer{strip}, []transfer.Peer{strip, within}, false},
		{[]transfer.Peer{strip}, []transfer.Peer{strip, key}, false},
		{[]transfer.Peer{{Key: "b.", Strip: true}}, []transfer.Peer{{Key: "b.", Strip: true}, key}, true},
	} {
		if same := stripFingerprint(tt.a) == stripFingerprint(tt.b); same != tt.same {
			t.Errorf("%v and %v have the same fingerprint: %v, want %v", tt.a, tt.b, same, tt.same)
		}
	}
}

func newPrimary(t *testing.T, cfg *config.Config, dir string) *Primary {
	current, err := settings.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	parts := &service.Parts{Log: slog.New(slog.DiscardHandler), Settings: current, Dir: zonedir.New(dir), Snapshot: snapshot.NewCurrent()}
	parts.Publisher = publish.New(conditions.New(parts.Snapshot, conditions.Options{}), publish.Options{Rules: current})
	db, err := zonestore.OpenTemporary(parts.Log)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return New(parts, &persist.Store{Parts: parts, DB: db}, nil)
}

// A catalog that was extended must list the same zones as one made from all files.
func TestProducedCatalogFollowsFiles(t *testing.T) {
	cfg, dir, r := config.Default(), t.TempDir(), suite.Rand(t, 1)
	cfg.ShrinkLimit, cfg.Catalog.Produce = 0, "cat."
	pr := newPrimary(t, cfg, dir)
	f, current := pr.Catalog, pr.Settings
	f.Dir.Quiet, f.Dir.ShrinkLimit = 0, 0
	for i := range 60 {
		name := fmt.Sprintf("z%d.", r.IntN(12))
		path := filepath.Join(dir, name+"zone")
		switch n := min(i, r.IntN(6)); n {
		case 4:
			_ = os.Remove(path)
		case 5:
			next := *cfg
			next.Secondary = []config.Secondary{{Zone: name}}
			rules, _ := settings.NewZones(&next, nil)
			current.Set(cfg, rules)
		default:
			_ = os.WriteFile(path, []byte([]string{"@ 60 SOA a b 1 1 1 1 1\n@ 60 NS a\n", "broken\n"}[n/3]), 0o644)
		}
		if _, err := f.Dir.Scan(zonedir.ScanOptions{Force: true}); err != nil {
			t.Fatal(err)
		}
		f.Produce(false)
		var names []string
		for _, s := range f.Dir.States() {
			names = append(names, s.Zone)
		}
		z := f.Publisher.Serving(zonefile.Apex("cat."))
		if _, changes, err := catalog.Make(z, z.Domain(), 0, f.members(current.Zones(), names)); err != nil || !changes.Empty() {
			t.Fatalf("act %d: the catalog needs %v (%v)", i, changes, err)
		}
	}
}
