package geolocation

import (
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
)

// offices returns a networks file. Its first network is in California, and all other clients get the east coast.
func offices(count int) string {
	text := "prefix,country,subdivision\n"
	for n := range count {
		text += fmt.Sprintf("10.%d.0.0/16,US,CA\n", n)
	}
	return text
}

func TestHeldFileStaysHeldThroughStart(t *testing.T) {
	m := harness.NewMachine(t, "ns1", target.Binary)
	at := harness.FreePort(t)
	m.Write("geodns.yaml", fmt.Sprintf("listen: [%q]\nhttp: \"\"\nzones: zones\nstore: state/geodns.db\ncontrol: socket\nworkers: 1\n"+
		"risky-changes: warn\ngeo: {networks: offices.csv, database: tiny.mmdb}\n", at))
	m.Write("zones/shop.example.zone", "$TTL 60\n@ SOA ns1 hostmaster 1 3600 600 1209600 60\n@ NS ns1\nns1 A 127.0.0.1\n"+
		strings.Replace(coasts, "check=none", "check=none; default=iad", 1)+"\n")
	harness.WriteTinyDatabase(t, m.Path("tiny.mmdb"))
	const held = "offices.csv: the file has lost 20 of 20 networks, so its previous data stays in use; restore the file, or accept it"
	expect := func(site string, isHeld bool) {
		t.Helper()
		ask := fmt.Sprintf("dig +short app.shop.example @%s -p %d +subnet=10.0.0.0/24", at.Addr(), at.Port())
		var answer, status string
		harness.Await(t, fmt.Sprintf("the office gets %s, and the hold is %t", site, isHeld), func() bool {
			status, _ = m.RunWithConfig("status", "-o", "json")
			answer, _ = m.Shell(ask)
			return strings.TrimSpace(answer) == site && strings.Contains(status, held) == isHeld
		}, func() string { return answer + status })
	}
	m.Write("offices.csv", offices(20))
	m.Start()
	m.Set("risky-changes: strict")
	m.MustShell("geodns reload --config geodns.yaml")

	t.Log("The file is emptied, and the server crashes.")
	m.Write("offices.csv", "")
	awaitOutput(t, m, "geodns status -o json --config geodns.yaml", "previous data stays in use")
	m.Kill()
	m.Start()
	expect(west, true)

	t.Log("Restoring the file ends the hold.")
	m.Write("offices.csv", offices(20))
	expect(west, false)

	t.Log("The file is emptied while the server is stopped.")
	m.Stop()
	m.Write("offices.csv", "")
	m.Start()
	expect(west, true)

	t.Log("A confirmation lasts.")
	m.MustShell("geodns reload --force --config geodns.yaml")
	expect(east, false)
	m.Restart()
	expect(east, false)
}
