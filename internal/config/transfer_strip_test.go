package config

import (
	"maps"
	"strings"
	"testing"
)

// Release 2.0.0 leaves "strip: false" out of the fingerprint, and its members must not report another configuration.
func TestStripFalseKeepsTheFingerprint(t *testing.T) {
	explicit := strings.Replace(fingerprinted, "[192.0.2.0/24]", "[{peer: 192.0.2.0/24, strip: false}]", 1)
	got, want := fingerprintOf(t, "ns1", explicit, "key"), fingerprintOf(t, "ns1", fingerprinted, "key")
	if !maps.Equal(got.Sections, want.Sections) {
		t.Errorf("the fingerprint is %v, want %v", got.Sections, want.Sections)
	}
}

func TestOnlyStripFalseSendsUnasked(t *testing.T) {
	for entry, want := range map[string]bool{
		"192.0.2.1": false, "{peer: 192.0.2.1}": false, "{peer: 192.0.2.1, strip: true}": false, "{strip: false, peer: 192.0.2.1}": true,
	} {
		c, err := Parse("geodns.yaml", []byte("transfer: {allow: ["+entry+"]}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Transfer.Allow[0].GetsUnasked(); got != want {
			t.Errorf("%s: GetsUnasked() = %t, want %t", entry, got, want)
		}
	}
}
