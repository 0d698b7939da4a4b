package config

import (
	"fmt"
	"strings"
	"testing"
)

const twoKeys = `keys:
  - {name: acme., algorithm: hmac-sha256, secret: "MDAwMDAwMDAwMDAwMDAwMDAwMDA="}
  - {name: k., algorithm: hmac-sha256, secret: "MDAwMDAwMDAwMDAwMDAwMDAwMDA="}
`

// Regression: a grant for another program ended the renewal of a zone's certificates.
func TestOwnGrantsKeepCertificates(t *testing.T) {
	const (
		star = `"*": {updates: [{key: acme., acme: true}]}, `
		own  = `a.shop.example: {updates: [{key: k., names: [www]}]}`
	)
	for entries, want := range map[string]string{
		star + own: "k.[www] acme.[]",
		star + `"*.example": {updates: [{key: k.}]}, ` + own:                             "k.[www] acme.[]",
		star + `"*.shop.example": {updates: [{key: k.}]}`:                                "k.[] acme.[]",
		star + `a.shop.example: {updates: [{key: acme., names: [www]}]}`:                 "acme.[www] acme.[]",
		star + `a.shop.example: {updates: [{key: k., names: []}]}`:                       "acme.[]",
		`"*.example": {updates: [{key: acme., acme: true, names: ["*.web"]}]}, ` + own:   "k.[www] acme.[*.web]",
		`"*": {updates: [{key: acme., names: [_acme-challenge], types: [TXT]}]}, ` + own: "k.[www] acme.[_acme-challenge]",

		`"*": {updates: [{key: acme.}, {key: acme., names: [home, _acme-challenge]}]}, ` + own: "k.[www]",
		star + `a.shop.example: {updates: []}`:                                                 "",
		star + `a.shop.example: {updates: null}`:                                               "",
		star + `"*.example": {updates: []}, ` + own:                                            "k.[www]",
		star + `a.shop.example: {updates: [{key: acme., acme: true, names: ["*.web"]}]}`:       "acme.[*.web]",
		star + `a.shop.example: {updates: [{key: acme., acme: false}]}`:                        "",
	} {
		c, err := Parse("/geodns.yaml", []byte(twoKeys+"zone: {"+entries+"}"))
		if err != nil {
			t.Fatalf("%s: %v", entries, err)
		}
		var grants []string
		for _, u := range c.SettingsOf("a.shop.example.").Updates {
			grants = append(grants, fmt.Sprintf("%s%v", u.Key, u.Names))
		}
		if got := strings.Join(grants, " "); got != want {
			t.Errorf("with %s, the zone has the grants %q, want %q", entries, got, want)
		}
	}
}

// Release 2.0.0 hashes only the grants that an entry lists.
func TestKeptGrantsLeaveTheFingerprint(t *testing.T) {
	text := strings.Replace(fingerprinted, "zone: {", `zone: {"*": {updates: [{key: k., acme: true}]}, b.example: {serial: strict}, `, 1)
	const released = 3389710843
	if got := fingerprintOf(t, "ns1", text, "key").Sections["zone#2"]; got != released {
		t.Errorf("the zones have the hash %d, want %d, or members with another release would seem to differ", got, released)
	}
}
