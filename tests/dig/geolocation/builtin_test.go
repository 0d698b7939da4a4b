package geolocation

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"geodns/tests/harness"
)

const (
	frankfurt = "203.0.113.10"
	worldZone = `$TTL 30
@ SOA ns1 hostmaster 1 3600 600 1209600 30
@ NS ns1
ns1 A 192.0.2.53
fra._site TXT "v=site1; net=203.0.113.0/24; at=50.11,8.68"
` + coasts + "\napp A " + frankfurt + "\n"
)

// newLoneServer prepares a server that has the built-in data, and a site in Frankfurt beside those on the coasts.
func newLoneServer(t *testing.T, address string) *harness.Machine {
	m := harness.NewMachine(t, "ns1", target.Binary)
	m.Addr = address
	m.Set(m.LocalSettings()...)
	m.Set("geo:", fmt.Sprintf(`listen: ["%s:53"]`, address), fmt.Sprintf(`http: "%s:8053"`, address))
	m.Write("zones/shop.example.zone", worldZone)
	return m
}

func awaitSites(t *testing.T, m *harness.Machine, sites map[string]string) {
	t.Helper()
	for subnet, want := range sites {
		awaitOutput(t, m, fmt.Sprintf(`echo "<$(dig +short app.shop.example @%s +subnet=%s)>"`, m.Addr, subnet), "<"+want+">")
	}
}

func TestCountriesKeepStatesAndResolvers(t *testing.T) {
	const (
		quad9InFrankfurt    = "74.63.24.0/24"
		cloudflareInToronto = "172.69.130.0/24"
		washington          = "128.95.10.0/24" // another university's network
	)
	m := newLoneServer(t, "127.159.0.1")
	m.Start()
	sites := map[string]string{california: west, washington: west, quad9InFrankfurt: frankfurt, cloudflareInToronto: east}
	awaitSites(t, m, sites)

	t.Log("A database of countries agrees about one network, and moves another.")
	m.Write("countries.csv", "prefix,country\n"+california+",US\n"+washington+",DE\n")
	m.MustShell("geodns geo build --csv countries.csv --out countries.mmdb")
	m.Set("geo: {database: countries.mmdb}")
	m.MustRun("reload")
	sites[washington] = frankfurt
	awaitSites(t, m, sites)
	m.Restart()
	awaitSites(t, m, sites)
}

func TestOldBuiltInDataIsANotice(t *testing.T) {
	if runtime.GOARCH != "amd64" {
		t.Skip("a process's clock can be stepped only on amd64")
	}
	const notice = "the built-in geolocation data dates from"
	m := newLoneServer(t, "127.159.0.2")
	m.Set(fmt.Sprintf(`notifications: {wait: 1s, receivers: [{name: all, command: [/bin/sh, -c, "cat >> %s"]}]}`, m.Path("messages")))
	m.Set("probe-allow: [127.0.0.0/8]")
	m.Start()
	if err := m.SetClock(2 * 365 * 24 * time.Hour); err != nil {
		t.Fatal(err)
	}
	awaitOutput(t, m, "geodns status --config geodns.yaml", notice)
	m.MustShell("geodns status --config geodns.yaml; curl -fsS http://" + m.Addr + ":8053/readyz")

	t.Log("A dead node sends a message. One about the data would have come first.")
	m.Append("zones/shop.example.zone", "dead A "+m.Addr, `dead._steer TXT "v=steer2; policy=all; check=closed"`,
		`closed._check TXT "v=check2; type=tcp; port=9; fall=1"`)
	awaitOutput(t, m, "cat messages", "dead.shop.example")
	if got := m.Read("messages"); strings.Contains(got, "geolocation") {
		t.Errorf("the receiver got:\n%s\nwant nothing about the geolocation data", got)
	}

	t.Log("The remedy ends the notice.")
	m.Write("cities.csv", "prefix,country,city\n"+california+",US,Berkeley\n")
	m.MustShell("geodns geo build --csv cities.csv --out cities.mmdb")
	m.Set("geo: {database: cities.mmdb}")
	m.MustRun("reload")
	awaitOutput(t, m, "geodns status --config geodns.yaml | grep -c '"+notice+"'", "0")
}
