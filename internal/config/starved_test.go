package config

import (
	"strings"
	"testing"

	"geodns/internal/base/lists"
)

func TestStarvedPeers(t *testing.T) {
	const (
		byAddress = "{allow: [192.0.2.9], notify: [192.0.2.9]}"
		byKey     = `{allow: ["key:xfer."], notify: [{to: 192.0.2.9, key: xfer.}]}`
		private   = `"*": {query-allow: [10.0.0.0/8]}`
		admits    = `"*": {query-allow: [10.0.0.0/8, 192.0.2.0/24]}`
	)
	for name, c := range map[string]struct{ transfer, entries, want string }{
		"an address":                {byAddress, private, "192.0.2.9"},
		"a key":                     {byKey, private, "key:xfer."},
		"a wider network":           {"{allow: [192.0.0.0/16]}", admits, "192.0.0.0/16"},
		"one of two":                {"{allow: [10.0.0.2, 192.0.2.9]}", private, "192.0.2.9"},
		"a key at unknown places":   {`{allow: ["key:xfer."], notify: [ns, 192.0.2.9]}`, admits, "key:xfer."},
		"a key that is not the one": {`{allow: ["key:xfer.", 192.0.2.9], notify: [192.0.2.9]}`, admits, "key:xfer."},
		"a public catalog":          {byKey, private + `, catalog.test: {query-allow: [0.0.0.0/0, "::/0"]}`, "key:xfer."},
		"no peers":                  {"{}", private, ""},
		"public zones":              {byKey, "corp.example: {query-allow: [10.0.0.0/8]}", ""},
		"a hidden primary":          {byKey, `"*": {query-allow: [], transfer: ` + byKey + "}", ""},
		"nothing on purpose":        {byKey, `"*": {query-allow: [], transfer: {}}`, ""},
		"an exception":              {byKey, private + `, shop.example: {query-allow: [0.0.0.0/0, "::/0"]}`, ""},
		"an exception for IPv4":     {byKey, private + ", shop.example: {query-allow: [0.0.0.0/0]}", ""},
		"listed for one zone":       {byKey, private + ", shop.example: {query-allow: [], transfer: " + byKey + "}", ""},
		"repeated for one zone":     {byKey, private + ", shop.example: {transfer: " + byKey + "}", "key:xfer."},
		"an address that may query": {byAddress, admits, ""},
		"a key that may query":      {byKey, admits, ""},
		"an unsigned NOTIFY":        {`{allow: ["key:xfer."], notify: [192.0.2.9]}`, admits, ""},
	} {
		text := "catalog: {produce: catalog.test}\nkeys: [{name: xfer., algorithm: hmac-sha256, secret: " + strings.Repeat("A", 43) + "=}]\n" +
			"transfer: " + c.transfer + "\nzone: {" + c.entries + "}\n"
		cfg, err := Parse("geodns.yaml", []byte(text))
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got := strings.Join(lists.Map(cfg.StarvedPeers(), Peer.Name), " "); got != c.want {
			t.Errorf("%s: the starved peers are %q, want %q", name, got, c.want)
		}
		hasError := len(cfg.Warnings) > 0 && cfg.Warnings[0].Unusable && cfg.Warnings[0].Line == 3
		if hasError != (c.want != "") {
			t.Errorf("%s: the warnings are %v, want an error in line 3: %t", name, cfg.Warnings, c.want != "")
		}
	}
}
