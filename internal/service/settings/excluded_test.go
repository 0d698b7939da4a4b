package settings

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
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
		soa       = "$TTL 60\n@ SOA ns1.shop.example. h 2 3600 600 604800 60\n@ NS ns1.shop.example.\n"
	)
	for _, c := range []struct {
		transfer, entries, nameServer string
		isMissed                      bool
	}{
		{byAddress, private, own, true},
		{byKey, private, own, true},
		{byNS, private, own, true},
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
		{byKey, `"*": {query-allow: [10.0.0.0/8]}`, own, false},
		{byKey, "other.example: {query-allow: [10.0.0.0/8]}", own, false},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{
			"geodns.yaml": "zones: .\nkeys: [{name: xfer., algorithm: hmac-sha256, secret: " + strings.Repeat("A", 43) + "=}]\n" +
				"transfer: " + c.transfer + "\nzone: {" + c.entries + "}\n",
			"corp.example.zone": soa + "@ NS " + c.nameServer + "\n",
			"shop.example.zone": soa + "ns1 A 192.0.2.1\nns2 A 192.0.2.9\n",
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
		missed := slices.DeleteFunc(current.ListExcluded(files.Preloaded()), func(x *Excluded) bool { return !x.IsMissed() })
		isFound := len(missed) == 1 && missed[0].Secondary.String() == "192.0.2.9" && missed[0].kept[0].String() == "corp.example."
		if (c.isMissed && !isFound) || (!c.isMissed && len(missed) > 0) {
			t.Errorf("with %s, %s and NS %s, clients miss %v; want corp.example at 192.0.2.9: %t", c.transfer, c.entries, c.nameServer, missed, c.isMissed)
		}
	}
}
