package primary

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
)

// Regression: without "ns", drain --wait could not tell that a notified address was the provider's name server.
func TestProvidersNameServersAreLookedUp(t *testing.T) {
	const records = "@ 60 SOA ns1.provider.example. h 1 1 1 1 1\n@ NS ns1.provider.example.\n@ NS ns2.provider.example.\n@ NS own\nown A 192.0.2.53\n"
	for _, tt := range []struct {
		notify []config.Target
		want   []string
	}{
		{nil, nil},
		{[]config.Target{{Addr: memberAddr}}, nil},
		{[]config.Target{{Addr: outsideAddr}}, []string{"ns1.provider.example.", "ns2.provider.example."}},
	} {
		cfg := config.Default()
		cfg.Fleet.Servers = []config.Member{{Name: "ns2", Address: memberAddr}}
		cfg.Transfer.Notify = tt.notify
		pr := newPrimary(t, cfg, t.TempDir())
		file := filepath.Join(t.TempDir(), "a.test.zone")
		if err := os.WriteFile(file, []byte(records), 0o644); err != nil {
			t.Fatal(err)
		}
		z := zonedir.ReadFile(file).Zone
		pr.Publisher.Publish([]publish.Change{{Apex: z.Domain(), Zone: z}})
		got := lists.Map(pr.followedHosts(z.Domain()), func(host string) string { return wire.NameString([]byte(host)) })
		if slices.Sort(got); !slices.Equal(got, tt.want) {
			t.Errorf("with NOTIFY to %v, the hosts %q are looked up, want %q", tt.notify, got, tt.want)
		}
	}
}
