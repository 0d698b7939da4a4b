package daemon

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"geodns/internal/config"
)

const wildcardKeys = `keys:
  - {name: all., algorithm: hmac-sha256, secret: ` + actsSecret + `}
  - {name: shop., algorithm: hmac-sha256, secret: ` + actsSecret + `}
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
	r, err := rulesOf(cfg, cfg.Secondary)
	if err != nil {
		t.Fatal(err)
	}
	d := &instance{}
	d.sync.rules.Store(r)
	sees := d.keyVisibility(cfg, "all.")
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
		apex := []byte(apexOf(name))
		z := r.zone(apex)
		if got := fmt.Sprint(slices.Collect(maps.Keys(z.Updates)), z.strict, z.Shared); got != want {
			t.Errorf("%s: %s, want %s", name, got, want)
		}
		if stored, steering := sees(apex); steering || stored != strings.Contains(want, "all.") {
			t.Errorf("%s: the key sees stored records: %t, steering: %t", name, stored, steering)
		}
	}
	if name := r.all.Updates["all."][0].Names[0].Name; string(name) != "\x03www" {
		t.Errorf("the granted name is %q, want it relative to any zone", name)
	}
	if list := unservedZones(cfg, func(func([]byte) bool) {}); len(list) != 3 {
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
