package probing

import (
	"net"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const steeredZone = `$ORIGIN example.
$TTL 60
@ SOA ns1 hostmaster 1 2 3 4 60
@ NS ns1
@ NS NS2
@ NS ns.elsewhere.
ns1 A 192.0.2.53
ns2 A 198.51.100.53
ns2 AAAA 2001:db8::53
mail A 192.0.2.25
mail._steer TXT "v=steer2; check=smtp"
`

func serveSteeredZone(t *testing.T) *snapshot.Served {
	b := zone.NewBuilder()
	add := func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}
	if _, err := zonefile.Parse(strings.NewReader(steeredZone), zonefile.Options{File: "zone"}, add, func(zonefile.Finding) {}); err != nil {
		t.Fatal(err)
	}
	z, _ := b.Finish()
	p, problems := steer.Compile(z, steer.Options{Rankings: steer.NewRankings(func() *place.Table { return nil })})
	if p == nil {
		t.Fatalf("compiling the steering: %v", problems)
	}
	return snapshot.Steered(p)
}

func TestServerName(t *testing.T) {
	for _, tt := range []struct {
		address, config string
		private         bool
		want            string
	}{
		{address: "192.0.2.53", want: "ns1.example"},
		{address: "2001:db8::53", want: "ns2.example"},
		{address: "192.0.2.25"},
		{address: "192.0.2.53", private: true},
		{address: "192.0.2.53", config: "secondary: [{zone: example, primaries: [192.0.2.9]}]"},
	} {
		cfg, err := config.Parse("geodns.yaml", []byte(tt.config))
		if err != nil {
			t.Fatal(err)
		}
		current, err := settings.New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		s := serveSteeredZone(t)
		s.Access = &snapshot.Access{Private: tt.private}
		p := &Probes{uses: Uses{Settings: current, Snapshot: snapshot.NewCurrent()}}
		p.uses.Snapshot.Store(&snapshot.Snapshot{Zones: snapshot.NewTable().With(snapshot.Change{Put: []*snapshot.Served{s}})})
		p.interfaces = func() ([]net.Addr, error) {
			return []net.Addr{&net.IPNet{IP: net.ParseIP(tt.address), Mask: net.CIDRMask(128, 128)}}, nil
		}
		if got := p.serverName(); got != tt.want {
			t.Errorf("%+v: got the name %q", tt, got)
		}
	}
}
