package settings

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

const wildcardKeys = `keys:
  - {name: all., algorithm: hmac-sha256, secret: c2VjcmV0IHNlY3JldCBzZWNyZXQ=}
  - {name: shop., algorithm: hmac-sha256, secret: c2VjcmV0IHNlY3JldCBzZWNyZXQ=}
`

func TestWildcardSettings(t *testing.T) {
	cfg, err := config.Parse("geodns.yaml", []byte(wildcardKeys+`
catalog: {produce: catalog.test}
secondary: [{zone: copy.test, primaries: ["127.0.0.1:53"]}, {zone: copy.shop.test, primaries: ["127.0.0.1:53"]}]
zone:
  own.shop.test: {serial: auto}
  closed.test: {updates: []}
  revoked.test:
    updates:
    # - {key: shop.}
  "*.shop.test": {updates: [{key: shop.}], shared: true}
  "*": {updates: [{key: all., names: [www]}], serial: strict}
`))
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	r, sees := c.Zones(), c.keyVisibility(cfg, "all.")
	for name, want := range map[string]string{ // keys, strict, shared
		".":               "[all.] true false",
		"shop.test":       "[all.] true false",
		"a.myshop.test":   "[all.] true false",
		"a.shop.test":     "[shop.] true true",
		"a.own.shop.test": "[shop.] true true",
		"own.shop.test":   "[shop.] false true",
		"closed.test":     "[] true false",
		"revoked.test":    "[] true false",
		"catalog.test":    "[] false false",
		"copy.test":       "[] false false",
		"copy.shop.test":  "[] false true",
	} {
		apex := zonefile.Apex(name)
		z := r.Zone(apex)
		if got := fmt.Sprint(slices.Collect(maps.Keys(z.Updates)), z.Strict, z.Shared); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
		if stored, steering := sees([]byte(apex)); steering || stored != strings.Contains(want, "all.") {
			t.Errorf("%s: the key sees stored records: %t, steering: %t", name, stored, steering)
		}
	}
	former := zonefile.Apex("shop.test")
	c.SetUnwanted(map[wire.Domain]bool{former: true})
	if stored, _ := sees([]byte(former)); stored {
		t.Error("an update key may read a former secondary zone")
	}
	if name := r.All.Updates["all."][0].Names[0].Name; string(name) != "\x03www" {
		t.Errorf("the granted name is %q, want it relative to any zone", name)
	}
	if list := cfg.UnservedZones(func(func(wire.Domain) bool) {}); len(list) != 3 {
		t.Errorf("reported as not served: %v", list)
	}
}

func TestWildcardErrors(t *testing.T) {
	for entry, want := range map[string]string{
		`"shop*.test": {}`:     "not a valid wildcard",
		`"*.*.test": {}`:       "not a valid wildcard",
		`"*.test": {file: db}`: "not allowed in a wildcard entry",
		`"*": {updates: [{key: all., names: [a.test.]}]}`: "use a relative name",
	} {
		if _, err := config.Parse("geodns.yaml", []byte(wildcardKeys+"zone: {"+entry+"}")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entry, err, want)
		}
	}
}

// Regression: a key that was authorised only on a secondary could switch a failover on the primary.
func TestGrantCoversPrimaryZonesOnly(t *testing.T) {
	cfg := &config.Config{Transfer: config.Transfer{Decisions: []string{"a."}}}
	r, err := NewZones(cfg, []config.Secondary{{Zone: "copy.", Primaries: []config.Primary{{}}}})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]int{"copy.": 0, "own.": 1} {
		if got := r.Zone(zonefile.Apex(name)).Deciders; len(got) != want {
			t.Errorf("%s takes decisions from %v, want %d keys", name, got, want)
		}
	}
}

// Regression: if 127.0.0.1 was the first listen address, it was used as the source address even for
// remote servers.
func TestSourceFor(t *testing.T) {
	for _, tt := range []struct {
		listen   []string
		to, want string
	}{
		{[]string{"127.0.0.1:53", "198.51.100.53:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"127.0.0.1:53", "198.51.100.53:53"}, "127.0.0.2", "127.0.0.1"},
		{[]string{"127.0.0.1:53", "[::1]:53"}, "192.0.2.53", "invalid IP"},
		{[]string{"198.51.100.53:53", "198.51.100.54:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"10.0.0.1:53", "198.51.100.53:53"}, "192.0.2.53", "198.51.100.53"},
		{[]string{"10.0.0.1:53", "198.51.100.53:53"}, "10.9.9.9", "10.0.0.1"},
		{[]string{"198.51.100.53:53", "10.0.0.1:53"}, "10.9.9.9", "198.51.100.53"},
		{[]string{"10.0.0.1:53"}, "192.0.2.53", "10.0.0.1"},
		{[]string{"0.0.0.0:53", "[::]:53"}, "192.0.2.53", "invalid IP"},
		{[]string{"127.0.0.1:53", "[::1]:53", "[2001:db8::53]:53"}, "2001:db8:1::1", "2001:db8::53"},
	} {
		c := &Current{Start: &config.Config{}}
		c.Set(c.Start, nil)
		for _, at := range tt.listen {
			c.Start.Listen = append(c.Start.Listen, netip.MustParseAddrPort(at))
		}
		if got := c.SourceFor(netip.MustParseAddr(tt.to)).String(); got != tt.want {
			t.Errorf("%s, listening on %s, is contacted from %s, want %s", tt.to, tt.listen, got, tt.want)
		}
	}
}
