package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

const (
	tokenA = `    a: {sha256: "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", drain: [fra], drain-for: 1h}` + "\n"
	tokenB = `    b: {sha256: "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb", status: true}` + "\n"

	fingerprinted = `keys: [{name: k., algorithm: hmac-sha256, secret: "MDAwMDAwMDAwMDAwMDAwMDAwMDA="}]
zone: {a.example: {dnssec: on, updates: [{key: k., names: [www]}]}}
transfer: {allow: [192.0.2.0/24], notify: ["192.0.2.9:53"]}
fleet:
  key-file: fleet.key
  servers: [{name: ns1, address: 192.0.2.1, site: fra, signer: true}, {name: ns2, address: 192.0.2.2, site: dub}]
api:
  listen: ["127.0.0.1:8443"]
  tokens:
` + tokenA + tokenB
)

// fingerprintOf returns the fingerprint of a server whose primary is ns1.
func fingerprintOf(t *testing.T, server, text, fleetKey string) Fingerprint {
	t.Helper()
	c, err := Parse("/"+server+"/geodns.yaml", []byte(text))
	if err != nil {
		t.Fatal(err)
	}
	c.Fleet.Keys = []Secret{newSecret([]byte(fleetKey))}
	if err := c.Join(server); err != nil {
		t.Fatal(err)
	}
	return c.As("ns1", server == "ns1").Fingerprints()[c.Fleet.MemberKeys[0]]
}

func TestFingerprintNamesWhatDiffers(t *testing.T) {
	primary := fingerprintOf(t, "ns1", fingerprinted, "key")
	for _, c := range []struct{ old, edit, want string }{
		{"", "# a comment\nstore: other.db\nlog: {level: debug}\nshrink-limit: 50%\nlimits: {tcp-clients: 9}\n", ""},
		{"8443", "9443", ""},
		{"a.example", "A.example.", ""},
		{tokenA + tokenB, tokenB + tokenA, ""},
		{tokenB, "", "api"},
		{`"aa`, `"ca`, "api"},
		{"1h", "2h", "api"},
		{`"127.0.0.1:8443"`, "", "api"},
		{"MDAw", "MTAw", "keys"},
		{"[www]", "[www, mail]", "zone#2"},
		{"dnssec: on", "dnssec: off", "zone#2"},
		{"/24", "/25", "transfer"},
		{"2.9", "2.8", "transfer"},
		{"site: dub", "site: dub, signer: true", "fleet"},
		{"", "catalog: {produce: c.example}\ndnssec: {resolver: off}\nlimits: {updates-per-second: 9}\n", "catalog dnssec limits"},
		{"", "risky-changes: warn\n", "risky-changes#2"},
		{"", "risky-changes: strict\n", ""},
		{"", "probe-allow: [10.0.0.0/8]\nshrink-limit: 9%\nzone-files: detect\n", "probe-allow shrink-limit zone-files"},
		{"", "secondary: [{zone: b.example, primaries: [\"192.0.2.7:53\"]}]\n", "secondary"},
	} {
		var got []string
		for name, hash := range fingerprintOf(t, "ns2", strings.Replace(fingerprinted, c.old, c.edit, 1), "key").Sections {
			if hash != primary.Sections[name] {
				got = append(got, name)
			}
		}
		if slices.Sort(got); strings.Join(got, " ") != c.want {
			t.Errorf("with %q for %q, %q differ; want %q", c.edit, c.old, got, c.want)
		}
	}
}

func TestFingerprintIsKeyedAndStable(t *testing.T) {
	got, other := fingerprintOf(t, "ns1", fingerprinted, "key"), fingerprintOf(t, "ns1", fingerprinted, "other")
	if got.Sections["keys"] == other.Sections["keys"] || got.Credentials["the key k."] == other.Credentials["the key k."] {
		t.Errorf("two fleet keys give the same hash of a secret: %v and %v", got, other)
	}
	const released = "{map[api:3448332178 catalog:1490393180 dnssec:4287142801 fleet:2178824613 keys:2833484177 limits:2265112723 probe-allow:379506020 risky-changes#2:4288391423 secondary:379506020 shrink-limit:378077412 transfer:2545956054 zone#2:3798151688 zone-files:4287142801] map[the key k.:4010689501 the token a:4144829122 the token b:1051411158]}"
	if fmt.Sprint(got) != released {
		t.Errorf("members with another release would seem to differ; was a field renamed?\ngot  %v\nwant %s", got, released)
	}
}
