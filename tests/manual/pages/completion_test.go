package pages

import (
	"strings"
	"testing"

	"geodns/tests/harness/terminal"
)

// TestCompletionOffersNames sends the requests of the shells' scripts. The last line of a reply is :4 if the
// shell must not offer files, :0 if it should, and :16 for directories.
func TestCompletionOffersNames(t *testing.T) {
	term, ports := terminal.WithBinary(t, target)(), terminal.FreePorts(t)
	term.Expect(ports.Replace("bin/geodns init --dir a --listen 127.0.0.1:5301"), "...")
	term.Expect(`cat >> a/zones/example.org.zone <<'END'
lon._site TXT "v=site1; net=127.0.1.0/24"
nyc._site TXT "v=site1; net=127.0.2.0/24"
lon1._node TXT "v=node2; addr=127.0.1.1"
db A 127.0.1.1
db A 127.0.2.1
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=none"
* A 127.0.1.1
*._steer TXT "v=steer2; check=none"
END`, "")
	expectOffers := func(command, typed, want string) {
		t.Helper()
		term.Expect("bin/geodns __complete "+command+" "+typed+" 2> /dev/null", strings.ReplaceAll(want, " ", "\n"))
	}
	const socket = " --socket a/control.sock"
	expectOffers("drain"+socket, "''", ":4") // no server runs yet
	term.Expect("bin/geodns serve --config a/geodns.yaml 2> a/log &", "")
	term.Expect(ports.Replace("dig @127.0.0.1 -p 5301 +short db.example.org"), "127.0.1.1")
	term.Expect("bin/geodns drain nyc"+socket, "...")
	expectOffers("drain --config a/geodns.yaml", "n", "nyc :4")
	for _, tt := range []struct{ command, typed, want string }{
		{"drain", "l", "lon lon1 :4"},
		{"drain", "lon ''", ":4"},
		{"drain", "lon --zone ''", "example.org :4"},
		{"undrain", "''", "nyc :4"},
		{"failback", "''", "db.example.org :4"},
		{"explain", "''", "db.example.org www.example.org :4"}, // the shell would expand the wildcard
		{"drill run", "--lose ''", "lon nyc :4"},
		{"drill plan", "--lose lon db.example.org w", "www.example.org :4"},
		{"zone history", "''", "example.org :4"},
		{"dnssec ds", "e", "example.org :4"},
		{"dnssec export", "example.org ''", ":16"},
		{"dnssec import", "''", ":0"},
	} {
		expectOffers(tt.command+socket, tt.typed, tt.want)
	}
}
