package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestSigningSetting(t *testing.T) {
	c, err := Parse("/etc/geodns/geodns.yaml", []byte(`
catalog: {produce: catalog.example}
secondary: [{zone: copy.example, primaries: ["192.0.2.1:53"]}, {zone: quiet.example, primaries: ["192.0.2.1:53"]}]
zone:
  "*.example": {dnssec: on}
  "*.b.example": {dnssec: false}
  a.example: {serial: strict}
  c.b.example: {dnssec: {algorithm: ed25519}}
  copy.example: {dnssec: true}
  quiet.example:
`))
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]bool{
		"a.example.": true, "x.y.example.": true, "b.example.": true, "x.b.example.": false, "c.b.example.": true,
		"example.": false, "org.": false, ".": false, "catalog.example.": false,
	} {
		if c.Signs(name) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
	if c.SigningOf("c.b.example.").Algorithm != 15 || c.KeyDirectory() != "/var/lib/geodns/keys" {
		t.Errorf("c.b.example. has %+v and keys in %s; want algorithm 15 and /var/lib/geodns/keys", c.SigningOf("c.b.example."), c.KeyDirectory())
	}
	if len(c.Warnings) != 3 || !strings.Contains(c.Warnings[2].Message, "copy.example.dnssec: has no effect on a secondary") {
		t.Errorf("warnings: %v; want three, the last about signing a secondary zone", c.Warnings)
	}
	for text, want := range map[string]string{
		"store: ''\nzone: {a.example: {dnssec: on}}":    "geodns.yaml:2:28: zone.a.example.dnssec: signing requires a store",
		"zone: {a.example: {dnssec: yes}}":              "must be on, off or",
		"zone: {a.example: {dnssec: {algorithm: rsa}}}": "ecdsap256sha256, ed25519",
		"dnssec: {resolver: ns.example}":                "not an IP address",
		"dnssec: on":                                    "must be a mapping",
	} {
		if _, err := Parse("geodns.yaml", []byte(text)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Parse(%q): %v, want an error with %q", text, err, want)
		}
	}
}
