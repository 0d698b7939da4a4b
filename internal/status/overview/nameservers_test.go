package overview

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

func TestNameServerIsMonitoredPerZone(t *testing.T) {
	const address = "10.0.2.53:53"
	for _, tt := range []struct {
		watched []netip.AddrPort
		want    string
	}{{nil, "ns2.example"}, {[]netip.AddrPort{netip.MustParseAddrPort(address)}, ""}} {
		synctest.Test(t, func(t *testing.T) {
			in := scene{records: "@ NS ns2\nns2 A 10.0.2.53\n"}.input(t)
			in.Peers.Peers = []control.Peer{{Address: address, Zones: 1, InSync: 1}}
			in.Secondaries = func(wire.Domain) []netip.AddrPort { return tt.watched }
			got := newSurvey(in).poll.unmonitored(in.Snapshot.Zones.Get([]byte("\x07example\x00")))
			if strings.Join(got, " ") != tt.want {
				t.Errorf("with the zone's secondaries %v, unmonitored() = %q, want %q", tt.watched, got, tt.want)
			}
		})
	}
}

func TestNameServerMayNotBeASecondary(t *testing.T) {
	for _, want := range []bool{false, true} {
		o := scene{edit: func(in *Input) {
			in.Peers.Peers = []control.Peer{{Address: "10.0.2.53:53", Zones: 1, Behind: 1, LagSeconds: 900}}
			in.OnlyFromNS = func(string) bool { return want }
		}}.overview(t)
		if got := strings.Contains(fmt.Sprint(o.Incidents), `replace "ns"`); got != want {
			t.Errorf(`the advice to replace "ns" is given: %t, want %t, in %v`, got, want, o.Incidents)
		}
	}
}
