package config

import (
	"net/netip"
	"testing"

	"geodns/internal/dns/alias"
)

func TestAliasMode(t *testing.T) {
	allowed := ZoneTransfer{Allow: []Peer{{Key: "provider."}}}
	notified := ZoneTransfer{Allow: allowed.Allow, Notify: []Target{{Addr: netip.MustParseAddrPort("192.0.2.81:53")}}}
	for _, c := range []struct {
		name string
		zone Zone
		want alias.Mode
	}{
		{"no secondary", Zone{}, alias.KeepAll},
		{"a secondary without NOTIFY", Zone{Transfer: allowed}, alias.KeepAll},
		{"a notified secondary", Zone{Transfer: notified}, alias.NarrowSteered},
		{"NOTIFY to the NS records", Zone{Transfer: ZoneTransfer{Allow: allowed.Allow, NotifyNS: true}}, alias.NarrowSteered},
		{"a strict serial", Zone{Transfer: notified, Serial: SerialStrict}, alias.KeepAll},
		{"inherit", Zone{Transfer: notified, Alias: AliasInherit}, alias.KeepAll},
		{"in-service", Zone{Alias: AliasInService}, alias.NarrowAll},
	} {
		if got := new(Config).AliasMode(c.zone); got != c.want {
			t.Errorf("with %s, the mode is %d, want %d", c.name, got, c.want)
		}
	}
}
