package settings

import (
	"net/netip"
	"testing"

	"geodns/internal/config"
	"geodns/internal/dns/zonefile"
	"geodns/internal/transfer/notify"
)

func TestConcerns(t *testing.T) {
	member := notify.Peer{Addr: netip.MustParseAddrPort("192.0.2.2:53"), Key: "members."}
	outsider := notify.Peer{Addr: netip.MustParseAddrPort("192.0.2.9:53")}
	for _, tt := range []struct {
		leads bool
		zone  string
		to    notify.Peer
		want  bool
	}{
		{true, "own.test", member, true},
		{true, "own.test", outsider, true},
		{true, "copy.test", member, false},
		{true, "copy.test", outsider, true},
		{true, config.MembersCatalog, member, true},
		{true, config.MembersCatalog, outsider, false},
		{false, "own.test", notify.Peer{Addr: member.Addr}, false}, // from the NS records
		{false, "own.test", outsider, true},
	} {
		cfg, err := config.Parse("geodns.yaml", []byte(`secondary: [{zone: copy.test, primaries: ["192.0.2.8:53"]}]`))
		if err != nil {
			t.Fatal(err)
		}
		cfg.Fleet.Servers = []config.Member{{Name: "ns1"}, {Name: "ns2", Address: member.Addr}}
		cfg.Fleet.Membership = config.Membership{Self: "ns1", Leads: tt.leads, MemberKeys: []string{member.Key}}
		c, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Concerns(zonefile.Apex(tt.zone), tt.to); got != tt.want {
			t.Errorf("%+v: got %t", tt, got)
		}
	}
}
