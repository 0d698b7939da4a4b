package main

import (
	"strings"
	"testing"

	"geodns/tests/harness"
)

// Regression: a catalog could hijack www.own.example from the local zone own.example. A catalog may
// still add parent zones and zones delegated to this server.
func TestCatalogTakesNoNames(t *testing.T) {
	primary, secondary := catalogued(t)
	await(t, "all members are copied", func() bool { return secondary.copied() == "a b c cat" })
	for _, name := range []string{"www.own", "sub.own", "other.own", "x.up"} {
		primary.write("zones/"+name+".example.zone", plainText(name))
	}
	secondary.write("zones/own.example.zone", plainText("own")+"www A 192.0.2.1\nsub NS NS1.example.net.\nother NS ns.other\nns.other A 192.0.2.2\n")
	secondary.write("zones/low.x.up.example.zone", plainText("low"))
	secondary.must("reload")
	primary.must("reload")
	await(t, "the others are copied", func() bool { return secondary.copied() == "low.x.up own a b c cat sub.own x.up" })
	warned := func() bool {
		return strings.Contains(secondary.log.String(), "www.own.example. in own.example., other.own.example. in own.example.")
	}
	await(t, "the log says what is not", warned)
	// A file added while the server was down reclaims its names.
	if err := secondary.end(); err != nil {
		t.Fatal(err)
	}
	secondary.write("zones/up.example.zone", plainText("up"))
	secondary.log = &harness.Output{}
	secondary.begin()
	if got := secondary.copied(); got != "low.x.up own up a b c cat sub.own" {
		t.Errorf("after a restart, the secondary serves %q; want low.x.up own up a b c cat sub.own", got)
	}
}
