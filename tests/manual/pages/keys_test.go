package pages

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/terminal"
)

// TestKeyRotationOverTLS follows two recipes of docs/replication.md: a secondary trusts a private
// CA, and the key is replaced while the zone keeps changing.
func TestKeyRotationOverTLS(t *testing.T) {
	term, ports := terminal.WithBinary(t, target)(), terminal.FreePorts(t)
	do := func(command, want string) { t.Helper(); term.Expect(ports.Replace(command), want) }
	recipe := markdown.Below(t, markdown.Read(t, "docs/replication.md", ports), "A private CA")
	do("umask 077; mkdir zones empty\n"+markdown.Blocks(recipe, "sh"), "...")
	do(`printf '@ 60 SOA ns1 hostmaster 1 3600 600 604800 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n' > zones/example.org.zone`, "")

	configure := func(name, keys, key string) {
		var list, allowed []string
		for k := range strings.FieldsSeq(keys) {
			list = append(list, fmt.Sprintf("{name: %s., algorithm: hmac-sha256, secret-file: %[1]s.secret}", k))
			allowed = append(allowed, `"key:`+k+`."`)
		}
		role := `listen: ["127.0.0.1:5301"]
tls: {listen: ["127.0.0.1:8001"], certificate: cert.pem, key: key.pem}
transfer: {allow: [` + strings.Join(allowed, ", ") + `], notify: [{to: "127.0.0.2:5301", key: ` + key + `.}]}`
		if name == "ns2" {
			role = `listen: ["127.0.0.2:5301"]
zones: empty
secondary: [{zone: example.org, primaries: [{at: "127.0.0.1:8001", tls: verify, tls-name: ns1.example.org}], key: ` + key + `.}]`
		}
		do(fmt.Sprintf("cat > %s.yaml <<'END'\n%s\nkeys: [%s]\nhttp: ''\nstore: %[1]s.db\ncontrol: %[1]s.sock\nEND", name, role, strings.Join(list, ", ")), "")
	}
	do("for k in old new; do openssl rand -base64 32 > $k.secret; done", "")
	configure("ns1", "old", "old")
	configure("ns2", "old", "old")
	do("bin/geodns serve --config ns1.yaml 2> ns1.log &", "")
	do("dig @127.0.0.1 -p 5301 +short ns1.example.org", "192.0.2.53")
	do("SSL_CERT_FILE=ca.pem bin/geodns serve --config ns2.yaml 2> ns2.log &", "")
	do("dig @127.0.0.2 -p 5301 +short ns1.example.org", "192.0.2.53")

	for i, step := range [][3]string{
		{"ns1", "old new", "old"},
		{"ns2", "old new", "old"},
		{"ns2", "old new", "new"},
		{"ns1", "old new", "new"},
		{"ns1", "new", "new"},
		{"ns2", "new", "new"},
	} {
		configure(step[0], step[1], step[2])
		do("bin/geodns reload --config "+step[0]+".yaml", "...")
		do(fmt.Sprintf("echo 'host%d 60 A 192.0.2.1' >> zones/example.org.zone", i), "")
		do(fmt.Sprintf("dig @127.0.0.2 -p 5301 +short host%d.example.org", i), "192.0.2.1")
	}
	do("! grep -E 'BADKEY|BADSIG|NOTAUTH|REFUSED|unknown key' ns1.log ns2.log", "")
}
