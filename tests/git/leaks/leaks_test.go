// Package leaks judges from outside that a fleet, with BIND, NSD and Knot as its secondaries, publishes nothing private.
//
// A stranger, who has no key and is in no list, keeps asking every server during a history of commits, pulls, restarts,
// crashes and takeovers. The stranger must read no private record that was not opened on purpose, and no steering
// record. No public zone may close without a confirmation. A server that answers no client would pass that, so whenever
// the fleet has settled, each client must also read all that the last commit allows it.
//
// The act "earlier-stores" starts on the stores of the previous release, or of the binary in GEODNS_TEST_PREVIOUS, such as 1.8.0.
//
// A failure prints its history for GEODNS_TEST_ACTS.
package leaks

import (
	"os"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

func TestRandomHistory(t *testing.T) {
	r := suite.Rand(t, 0)
	f := newFleet(t)
	if history := os.Getenv("GEODNS_TEST_ACTS"); history != "" {
		f.play(history)
		return
	}
	f.play(drawSetUp(r))
	for range suite.Count(t, 1, 3) {
		f.playRound(r)
	}
}

// Each history shows one way to leak, whatever the seed.
func TestKnownLeaks(t *testing.T) {
	for name, history := range map[string]string{
		"top-level-peers":      "peers top; catalog bind; start; add plain; add signed; settle; update plain",
		"star-peers":           "peers star; catalog knot; start; add plain; add inner; settle",
		"pattern-peers":        "peers pattern; catalog bind; by-address; start; add plain; add signed; settle",
		"steering":             "peers top; catalog knot; add-public shop; add-public store; start; drain; edit shop",
		"drain":                "peers top; catalog bind; add-public store; start; drain; add-public shop",
		"child-zone":           "add plain; start; split plain; settle; takeover",
		"mistyped-entry":       "add plain; start; update plain; mistype plain; pull primary; pull second; takeover; pull primary; revert",
		"dropped-entry":        "warn; add signed; start; drop signed; pull-stopped third; pull primary; crash primary; revert",
		"closing-by-start":     "add-public plain; start; close plain; pull-stopped second; pull primary; restart primary; revert",
		"closed-zone":          "peers star; catalog bind; add-public plain; start; close plain; confirm plain; update plain; edit plain",
		"held-by-successor":    "add plain; start; mistype plain; pull primary; pull second; pull third; takeover",
		"hidden-primary":       "shape hidden; peers top; catalog knot; add-public shop; start; add plain; settle; split plain",
		"hidden-dropped-entry": "shape hidden; peers top; catalog bind; add plain; start; drop plain; pull second; pull primary; takeover; revert",
		"hidden-closing":       "shape hidden; peers top; catalog knot; add-public plain; start; close plain; pull second; pull primary; update plain; takeover; revert",
		"hidden-revert":        "shape hidden; peers top; catalog knot; add-public plain; start; close plain; confirm plain; takeover; revert",
		"ipv4-revert":          "shape ipv4-exceptions; peers top; catalog knot; add-public plain; start; close plain; confirm plain; takeover; revert",
		"hidden-closes-again":  "shape hidden; peers top; catalog knot; add plain; start; drop plain; confirm plain; settle; close plain",
		"hidden-reused-name":   "shape hidden; peers top; catalog knot; add plain; start; update plain; remove plain; confirm plain; add-public plain",
		"ipv4-exception":       "shape ipv4-exceptions; peers top; catalog knot; add plain; start",
		"ipv4-removal":         "shape ipv4-exceptions; peers top; catalog knot; add-public plain; start; remove plain; pull primary; pull second; revert",
		"earlier-stores":       "shape exceptions; peers top; catalog bind; earlier-stores; add plain; start; add signed",
		"reused-name":          "add plain; start; update plain; remove plain; confirm plain; takeover; add-public plain",
	} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Only(t) // TestRandomHistory stays
			t.Parallel()
			newFleet(t).play(history + "; settle")
		})
	}
}
