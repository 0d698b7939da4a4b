package builtin

import (
	"net/netip"
	"testing"

	"geodns/internal/geo"
	"geodns/internal/geo/anycast"
)

// The built-in data must be regenerated when the list of public resolvers changes.
func TestPublicResolversHaveNoCountry(t *testing.T) {
	table, err := geo.Load(geo.Options{BuiltIn: World})
	if err != nil {
		t.Fatal(err)
	}
	addrs := []string{"74.80.88.1", "66.96.112.1", "63.246.36.1", "66.102.33.1", "2404:6800:4003::1", "2a00:1450:4001::1", "2800:3f0:4003::1", "208.69.34.1"}
	for n := range anycast.All() {
		addrs = append(addrs, n.Prefix.Addr().String())
	}
	for _, a := range addrs {
		if n, _ := table.Find(netip.MustParseAddr(a)); n != 0 {
			t.Errorf("the anycast address %s is located in %s, want no location", a, table.Place(n).Country)
		}
	}
}
