package offline

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/analyze/check"
	"geodns/internal/base/lists"
)

// Nothing is probed here: check only reads the addresses.
func TestCheckReportsWhatIsNotProbed(t *testing.T) {
	const (
		top    = "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 604800 60\n@ NS ns1\n@ NS ns2\nns1 A 192.0.2.53\nns2 A 198.51.100.53\n"
		policy = "www._steer TXT \"v=steer2; check=web\"\n"
		plain  = "web._check TXT \"v=check2; type=http; fall=3\"\n"
		vip    = "www A 45.10.1.10\nvip._node TXT \"v=node2; addr=45.10.1.10; probe=45.10.1.11; probe-addr=yes\"\n"
		ping   = "www A 10.0.0.1\nweb._check TXT \"v=check2; type=tcp; port=6379; send=PING; expect=+PONG; fall=3\"\n"
		mail   = "@ MX 10 mx\n@ MX 10 mx.test.\nmx A 10.0.0.25\n_steer TXT \"v=steer2; type=MX; check=smtp\"\n"
		key    = "keys: [{name: a., algorithm: hmac-sha256, secret: MDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDE=}]\n"
	)
	grant := func(rest string) string { return key + "zone: {example: {updates: [{key: a." + rest + "}]}}\n" }
	for _, tt := range []struct{ name, config, zone, want string }{
		{"a public node", "", plain + "www A 45.10.1.10\n", ""},
		{"a real server and a private node", "", plain + vip + "www A 10.0.0.1\nwww A 127.0.0.1\nwww AAAA fd00::1\n", ""},
		{"a list of other addresses", "probe-allow: [10.9.0.0/16]\n", plain + "www A 10.0.0.1\n", ""},
		{"a key for challenges", grant(", acme: true"), plain + "www A 10.0.0.1\n", ""},
		{"a key for other machines", grant(`, names: ["*.dhcp"]`), plain + "www A 10.0.0.1\n", ""},
		{"a key that can add the node", grant(""), plain + vip + "www A 10.0.0.1\n", "set probe-allow: [10.0.0.1]"},
		{"a declared node", grant(""), plain + "www A 10.0.0.1\na._node TXT \"v=node2; addr=10.0.0.1\"\n", ""},
		{"a key for steering", grant(", steering: true"), plain + vip + "www A 10.0.0.1\n", "set probe-allow: [10.0.0.1, 45.10.1.11]"},
		{"an ALIAS", grant(", names: [api]"), plain + "www ALIAS pool\npool A 10.0.0.1\n", ""},
		{"a key for the target of an ALIAS", grant(", names: [pool]"), plain + "www ALIAS pool\npool A 10.0.0.1\n", "set probe-allow: [10.0.0.1]"},
		{"a mail host", grant(", names: [api]"), plain + "www A 45.10.1.10\n" + mail, ""},
		{"a key for a mail host", grant(", names: [mx]"), plain + "www A 45.10.1.10\n" + mail, "set probe-allow: [10.0.0.25]"},
		{"a metadata service", "", plain + "www AAAA fd00:ec2::254\n", "count as live: fd00:ec2::254; correct"},
		{"a link-local address", "", plain + "www A 169.254.1.1\n", "count as live: 169.254.1.1; correct"},
		{"a line for an unlisted node", "", ping, "set probe-allow: [10.0.0.1]"},
		{"a listed line for an unlisted node", "probe-send: [PING]\n", ping, ""},
		{"a listed real server", "probe-allow: [45.10.1.0/24]\n", plain + vip, ""},
		{"a special-purpose address", "", plain + "www A 198.18.0.1\n", "count as live: 198.18.0.1; correct"},
		{"an example", "", plain + "www A 192.0.2.1\n", "count as live: 192.0.2.1; to probe them, add them to probe-allow"},
		{"a line that may not be sent", "probe-allow: [10.0.0.1]\n", ping, `add "PING" to probe-send`},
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
		got := lists.Strings(report.Notes)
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
