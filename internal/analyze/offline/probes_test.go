package offline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
)

// Nothing is probed here: check only reads the addresses.
func TestCheckReportsWhatIsNotProbed(t *testing.T) {
	const (
		top    = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\n"
		policy = "www._steer TXT \"v=steer2; check=web\"\n"
		plain  = "web._check TXT \"v=check2; type=http; fall=3\"\n"
		vip    = "www A 45.10.1.10\nvip._node TXT \"v=node2; addr=45.10.1.10; probe=45.10.1.11; probe-addr=yes\"\n"
		key    = "keys: [{name: a., algorithm: hmac-sha256, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}]\n"
	)
	grant := func(rest string) string { return key + "zone: {example: {updates: [{key: a." + rest + "}]}}\n" }
	for _, tt := range []struct{ name, config, zone, want string }{
		{"a public node", "", plain + "www A 45.10.1.10\n", ""},
		{"a real server", "", plain + vip, "set probe-allow: [45.10.1.11]"},
		{"a real server with a record", "", plain + vip + "real A 45.10.1.11\n", "set probe-allow: [45.10.1.11]"},
		{"a real server and a private node", "", plain + vip + "www A 10.0.0.1\n", "set probe-allow: [10.0.0.1, 45.10.1.11]"},
		{"a listed real server", "probe-allow: [45.10.1.0/24]\n", plain + vip, ""},
		{"a special-purpose address", "", plain + "www A 198.18.0.1\n", "count as live: 198.18.0.1; correct"},
		{"an example", "", plain + "www A 192.0.2.1\n", "count as live: 192.0.2.1; to probe them, add them to probe-allow"},
		{
			"a line that may not be sent", "probe-allow: [10.0.0.1]\n",
			"www A 10.0.0.1\nweb._check TXT \"v=check2; type=tcp; port=6379; send=PING; expect=+PONG; fall=3\"\n", `add "PING" to probe-send`,
		},
		{"machines that register", grant(", names: [www]"), plain + "www A 45.10.1.10\n", "any server passes its checks"},
		{"a key for another name", grant(", names: [api]"), plain + "www A 45.10.1.10\n", ""},
		{"a key for another type", grant(", names: [www], types: [TXT]"), plain + "www A 45.10.1.10\n", ""},
		{"a key for the whole zone", grant(""), plain + "www A 45.10.1.10\n", ""},
	} {
		dir := t.TempDir()
		for file, text := range map[string]string{"geodns.yaml": "zones: .\n" + tt.config, "example.zone": top + policy + tt.zone} {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		report, err := Check(filepath.Join(dir, "geodns.yaml"), nil, check.Options{})
		if err != nil {
			t.Fatalf("%s: Check fails: %v", tt.name, err)
		}
		got := report.Notes
		for _, f := range report.Findings {
			got = append(got, f.Message)
		}
		if tt.want == "" && got == nil {
			continue
		}
		if len(got) != 1 || tt.want == "" || !strings.Contains(got[0], tt.want) {
			t.Errorf("%s: check reports %q, want only %q", tt.name, got, tt.want)
		}
	}
}
