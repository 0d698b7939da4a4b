package settings

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/change/zonedir"
	"geodns/internal/config"
)

func TestMissedZones(t *testing.T) {
	const (
		byAddress = "{allow: [192.0.2.9], notify: [192.0.2.9]}"
		byKey     = `{allow: ["key:xfer."], notify: [{to: 192.0.2.9, key: xfer.}]}`
		byNS      = `{allow: ["key:xfer."], notify: [ns]}`
		private   = "corp.example: {query-allow: [10.0.0.0/8]}"
		listed    = "corp.example: {query-allow: [10.0.0.0/8, 192.0.2.9]}"
		own       = "ns2.shop.example."
		provider  = "ns.provider.example."
	)
	for _, c := range []struct {
		transfer, entries, nameServer string
		isMissed                      bool
	}{
		{byAddress, private, own, true},
		{byKey, private, own, true},
		{byNS, private, own, true},
		{`{allow: ["key:xfer."]}`, private, own, true},
		{"{allow: [192.0.2.0/28]}", private, own, true},
		{byKey, `"*.example": {query-allow: [10.0.0.0/8]}`, provider, true},
		{byKey, private, provider, false},
		{byNS, private, provider, false},
		{"{allow: [198.51.100.9]}", private, own, false},
		{`{allow: ["key:xfer."], notify: [{to: 198.51.100.9, key: xfer.}]}`, private, own, false}, // ns2 is a second address, or behind NAT
		{byAddress, listed, own, false},
		{byKey, listed, own, false},
		{byKey, "corp.example: {query-allow: [10.0.0.0/8], transfer: " + byKey + "}", own, false},
		{byNS, "corp.example: {query-allow: [10.0.0.0/8], transfer: " + byNS + "}", own, false},
		{byKey, `"*": {query-allow: [10.0.0.0/8], transfer: ` + byKey + "}", own, false},
		{byKey, `"*": {query-allow: [10.0.0.0/8], transfer: ` + byKey + "}, " + private, own, true},
		{byAddress, `"*": {query-allow: [], transfer: ` + byAddress + "}, corp.example: {transfer: " + strings.Replace(byKey, "192.0.2.9", "198.51.100.9", 1) + "}", own, true},
		{byKey, `"*": {query-allow: [10.0.0.0/8], transfer: {}}`, provider, false},
		{byKey, "other.example: {query-allow: [10.0.0.0/8]}", own, false},
	} {
		missed := listMissed(t, "transfer: "+c.transfer+"\nzone: {"+c.entries+"}\n", soa+"@ NS "+c.nameServer+"\n", shop)
		if want := map[bool]string{true: "192.0.2.9"}[c.isMissed]; missed != want {
			t.Errorf("with %s, %s and NS %s, clients miss a zone at %q, want %q", c.transfer, c.entries, c.nameServer, missed, want)
		}
	}
}

func TestMissedZonesOfUnusualServers(t *testing.T) {
	const (
		byNS      = "transfer: {allow: [\"key:xfer.\"], notify: [ns]}\n"
		byKey     = "transfer: {allow: [\"key:xfer.\"], notify: [{to: 192.0.2.9, key: xfer.}]}\n"
		private   = "zone: {corp.example: {query-allow: [10.0.0.0/8]}}\n"
		corp      = soa + "@ NS ns2.shop.example.\n"
		dualStack = shop + "ns2 AAAA 2001:db8::9\n"
	)
	for name, c := range map[string]struct{ settings, corp, shop, want string }{
		"a key for backups":          {byKey + `zone: {corp.example: {query-allow: [10.0.0.0/8], transfer: {allow: ["key:other."]}}}`, corp, shop, "192.0.2.9"},
		"the secondary is the MNAME": {byKey + private, strings.ReplaceAll(soa, "ns1", "ns2"), shop, "192.0.2.9"},
		"our second address":         {byNS + private + "listen: [192.0.2.1, 192.0.2.9]", corp, shop, ""},
		"both families lack it":      {byNS + private, corp, dualStack, "192.0.2.9 2001:db8::9"},
		"one family gets it":         {byNS + "zone: {corp.example: {query-allow: [192.0.2.9]}}", corp, dualStack, ""},
		"the public file is broken":  {byKey + private, soa, shop + "www A mistake\n", ""},
	} {
		if missed := listMissed(t, c.settings, c.corp, c.shop); missed != c.want {
			t.Errorf("%s: clients miss a zone at %q, want %q", name, missed, c.want)
		}
	}
}

const (
	soa  = "$TTL 60\n@ SOA ns1.shop.example. h 2 3600 600 604800 60\n@ NS ns1.shop.example.\n"
	shop = soa + "ns1 A 192.0.2.1\nns2 A 192.0.2.9\n"
)

// listMissed returns the secondaries at which clients miss a zone, given the files of corp.example and shop.example.
func listMissed(t *testing.T, settings, corp, shop string) string {
	t.Helper()
	dir := t.TempDir()
	secret := "algorithm: hmac-sha256, secret: " + strings.Repeat("A", 43) + "="
	for name, text := range map[string]string{
		"geodns.yaml":       "zones: .\nkeys: [{name: xfer., " + secret + "}, {name: other., " + secret + "}]\n" + settings,
		"corp.example.zone": corp,
		"shop.example.zone": shop,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cfg, err := config.Load(filepath.Join(dir, "geodns.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	current, err := New(cfg)
	files := zonedir.New(dir)
	if err = cmp.Or(err, files.Preload()); err != nil {
		t.Fatal(err)
	}
	var missed []string
	for _, x := range current.ListExcluded(files.Preloaded()) {
		if x.IsMissed() {
			missed = append(missed, x.Secondary.String())
		}
	}
	return strings.Join(missed, " ")
}
