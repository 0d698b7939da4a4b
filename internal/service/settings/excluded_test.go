package settings

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/transfer"
)

func TestListExcluded(t *testing.T) {
	const (
		byAddress = "{allow: [192.0.2.9], notify: [192.0.2.9]}"
		byKey     = `{allow: ["key:xfer."], notify: [{to: 192.0.2.9, key: xfer.}]}`
		byNS      = `{allow: ["key:xfer."], notify: [ns]}`
		private   = "corp.example: {query-allow: [10.0.0.0/8]}"
		listed    = "corp.example: {query-allow: [10.0.0.0/8, 192.0.2.9]}"
	)
	for _, c := range []struct{ transfer, entries, want string }{
		{byAddress, private, "192.0.2.9"},
		{byKey, private, "192.0.2.9"},
		{byNS, private, "key:xfer."},
		{"{allow: [192.0.2.9, 198.51.100.0/28]}", private, "192.0.2.9 198.51.100.0/28"},
		{byKey, `"*": {query-allow: [10.0.0.0/8]}, shop.example: {query-allow: [0.0.0.0/0, "::/0"]}`, "192.0.2.9"},
		{byAddress, listed, ""},
		{byKey, listed, ""},
		{byKey, "corp.example: {query-allow: [10.0.0.0/8], transfer: " + byKey + "}", ""},
		{byNS, "corp.example: {query-allow: [10.0.0.0/8], transfer: " + byNS + "}", ""},
		{byKey, `"*": {query-allow: [10.0.0.0/8]}`, ""},
		{byKey, "other.example: {query-allow: [10.0.0.0/8]}", ""},
	} {
		dir := t.TempDir()
		text := "zones: .\nkeys: [{name: xfer., algorithm: hmac-sha256, secret: " + strings.Repeat("A", 43) + "=}]\n" +
			"transfer: " + c.transfer + "\nzone: {" + c.entries + "}\n"
		for name, content := range map[string]string{"geodns.yaml": text, "corp.example.zone": "@ 60 SOA ns h 2 3600 600 604800 60\n"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		cfg, err := config.Load(filepath.Join(dir, "geodns.yaml"))
		if err != nil {
			t.Fatal(err)
		}
		current, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		_, peers := current.FindExcluded()
		if got := strings.Join(lists.Map(peers, transfer.Peer.Describe), " "); got != c.want {
			t.Errorf("FindExcluded() with %s and %s = %q, want %q", c.transfer, c.entries, got, c.want)
		}
	}
}
