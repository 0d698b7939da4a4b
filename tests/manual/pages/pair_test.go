package pages

import (
	"strings"
	"testing"

	"geodns/tests/harness/markdown"
	"geodns/tests/harness/terminal"
)

// TestTransfersWithoutFleet follows "Two servers" of docs/replication.md with geodns on both sides, and no fleet.
func TestTransfersWithoutFleet(t *testing.T) {
	term, ports := terminal.WithBinary(t, target)(), terminal.FreePorts(t)
	do := func(command, want string) { t.Helper(); term.Expect(ports.Replace(command), want) }
	recipe := markdown.Below(t, markdown.Read(t, "docs/replication.md", strings.NewReplacer("example.net", "example.org")), "Two servers")
	examples := markdown.Blocks(recipe, "yaml")
	second := strings.LastIndex(examples, "keys:")
	configure := func(name, own, other, example string) {
		do("mkdir "+name+"; cp -p xfer.key "+name+"; cat > "+name+"/geodns.yaml <<'END'\n"+
			strings.ReplaceAll(example, "203.0.113.80", other)+
			"\nlisten: ['"+own+"']\nhttp: ''\nstore: geodns.db\ncontrol: control.sock\nEND", "")
	}
	do("PATH=$PWD/bin:$PATH\n"+markdown.Blocks(recipe, "sh"), "...")
	do("bin/geodns seal xfer.key 2>&1 | grep -o 'Without a fleet'", "Without a fleet")
	configure("ns1", "127.0.0.1:5301", "127.0.0.2:5301", examples[:second])
	configure("ns2", "127.0.0.2:5301", "127.0.0.1:5301", examples[second:])
	do("bin/geodns check --config ns2/geodns.yaml 2>&1 | grep -o 'leave it empty'", "leave it empty")
	do("mkdir ns1/zones ns2/zones", "")
	do("bin/geodns check --config ns2/geodns.yaml 2> notes", "ok; there are no zone files to check")
	do("grep -o probe-allow notes", "probe-allow")

	do(`printf '@ 60 SOA ns1 hostmaster 1 3600 600 604800 60\n@ 60 NS ns1\nns1 60 A 192.0.2.53\n' > ns1/zones/example.org.zone`, "")
	do("bin/geodns serve --config ns1/geodns.yaml 2> ns1.log &", "")
	do("dig @127.0.0.1 -p 5301 +short ns1.example.org", "192.0.2.53")
	do("bin/geodns serve --config ns2/geodns.yaml 2> ns2.log &", "")
	do("dig @127.0.0.2 -p 5301 +short ns1.example.org", "192.0.2.53")
	do("echo 'notified 60 A 192.0.2.1' >> ns1/zones/example.org.zone", "")
	do("dig @127.0.0.2 -p 5301 +short notified.example.org", "192.0.2.1")
	do("bin/geodns explain ns1.example.org --config ns1/geodns.yaml 2>&1 | grep -o 'use --socket.*'", "use --socket ns1/control.sock instead")
}
