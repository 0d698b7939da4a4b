package publish

import (
	"fmt"
	"net/netip"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
)

// The zones from one primary share a budget. Small zones and other primaries are not affected.
func TestPrimaryBudget(t *testing.T) {
	s := newServer(t)
	s.o.Rules = rules(func(apex []byte) ZoneSettings { // the zone's first letter selects its primary
		return ZoneSettings{Copy: true, Primary: netip.AddrPortFrom(netip.IPv6Loopback(), uint16(apex[1]))}
	})
	install := func(origin string, addresses, wantRules int) {
		t.Helper()
		text := "c._check TXT \"v=check2;type=tcp;port=1\"\nw._steer TXT \"v=steer2;check=c\"\n"
		for i := range addresses {
			text += fmt.Sprintf("w A 192.0.2.%d\n", i)
		}
		s.Install(zoneOf(t, origin, text), nil, zonestore.FromTransfer, "AXFR", nil)
		if got := len(s.served(origin).Steering.Rules()); got != wantRules {
			t.Errorf("%s has %d rules, want %d", origin, got, wantRules)
		}
	}
	first := wire.Domain("\x02a1\x00")
	s.Programs.charged[s.o.Rules.ZoneSettings(first).Primary] = steer.SharedBudget - 200<<10
	install("a1.", 100, 1)
	install("a2.", 100, 0)
	install("a1.", 100, 1)
	install("a3.", 10, 1)
	install("b1.", 100, 1)
	s.Publish([]Change{{Apex: first}})
	install("a2.", 100, 1)
}
