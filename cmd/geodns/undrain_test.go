package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

const undrainZone = `$TTL 60
@ SOA ns1.example.net. hostmaster 1 3600 600 604800 60
@ NS ns1.example.net.
lon._site TXT "v=site1; name=London; net=192.0.2.0/24; net=2001:db8:1::/48"
nyc._site TXT "v=site1; net=198.51.100.0/24"
fra._site TXT "v=site1; net=203.0.113.0/24; drain=yes"
web1._node TXT "v=node2; addr=192.0.2.1; addr=2001:db8:1::1"
web2._node TXT "v=node2; addr=192.0.2.2"
web3._node TXT "v=node2; addr=203.0.113.1"
www A 192.0.2.1
    A 192.0.2.2
    A 198.51.100.1
    A 203.0.113.1
    AAAA 2001:db8:1::1
www._steer TXT "v=steer2; check=none"
api A 192.0.2.1
    A 198.51.100.1
api._steer TXT "v=steer2; check=none"
@ MX 10 mx1
@ MX 10 mx2
_steer TXT "v=steer2; type=MX; check=none"
mx1 A 192.0.2.25
mx1 AAAA 2001:db8:1::25
mx2 A 198.51.100.25
`

// startWithZones serves undrainZone as LABEL.example for each label.
func startWithZones(t *testing.T, labels ...string) *site {
	t.Helper()
	var files [][2]string
	for _, label := range labels {
		files = append(files, [2]string{"zones/" + label + ".example.zone", undrainZone})
	}
	return startSiteWith(t, "control: run/control.sock\nhttp: \"\"\nstore: geodns.db\n"+unwatched, files...)
}

func TestUndrainNamesRemainingDrains(t *testing.T) {
	s := startWithZones(t, "d", "e")
	printedCommand := regexp.MustCompile(`(?m)run: \S+ (undrain (.*) --config \S+)$`)
	for _, c := range []struct {
		drains, undrain string
		code            int
		want            string // the arguments of the printed commands
		unrelated       int    // the number of drains that must outlast those commands
	}{
		{"192.0.2.1", "web1", cli.ExitFailure, "192.0.2.1", 0},
		{"web1", "192.0.2.1", cli.ExitFailure, "web1", 0},
		{"lon", "web1", cli.ExitFailure, "lon", 0},
		{"web1", "London", cli.ExitFailure, "web1", 0},
		{"2001:db8:1::1", "192.0.2.1", cli.ExitFailure, "2001:db8:1::1", 0},
		{"2001:db8:1::25", "192.0.2.25", cli.ExitFailure, "2001:db8:1::25", 0},
		{"web1,192.0.2.1,lon", "web1", cli.ExitOK, "192.0.2.1,lon", 0},
		{"web1,lon", "lon", cli.ExitOK, "web1", 0},
		{"web1,lon", "web1 --dry-run", cli.ExitOK, "lon", 1},
		{"web1", "web1 --zone d.example", cli.ExitFailure, "web1", 0},
		{"lon --zone d.example,lon --zone e.example", "web1", cli.ExitFailure, "lon", 0},
		{"lon --zone d.example,lon --zone e.example", "web1 --zone d.example", cli.ExitFailure, "lon --zone d.example.", 1},
		{"web1,web1 --name api.d.example", "web1", cli.ExitOK, "web1 --name api.d.example.", 0},
		{"lon,lon --name api.d.example", "web1", cli.ExitFailure, "lon,lon --name api.d.example.", 0},
		{"lon --name api.d.example", "web2", cli.ExitFailure, "", 1},
		{"lon --name api.d.example", "web1 --name www.d.example", cli.ExitFailure, "", 1},
		{"web1,web2,nyc,192.0.2.25", "web1", cli.ExitOK, "", 3},
		{"web1,198.51.100.25", "192.0.2.25", cli.ExitFailure, "", 2},
		{"web1,lon --at 2099-01-01T00:00:00Z", "web1", cli.ExitOK, "", 1},
	} {
		for drain := range strings.SplitSeq(c.drains, ",") {
			geodns.Expect(t, "drain --force --config "+s.config+" "+drain, cli.ExitOK)
		}
		code, out, errs := s.geodns(strings.Fields("undrain " + c.undrain)...)
		out += errs
		var got []string
		for _, match := range printedCommand.FindAllStringSubmatch(out, -1) {
			geodns.Expect(t, match[1], cli.ExitOK)
			got = append(got, match[2])
		}
		slices.Sort(got)
		denies := strings.Contains(out, "is not drained") || strings.Contains(out, "no longer drained")
		if code != c.code || strings.Join(got, ",") != c.want || denies != (c.want == "") {
			t.Errorf("after drains of %s, undrain %s exits with %d and prints\n%swant %d and commands for %q", c.drains, c.undrain, code, out, c.code, c.want)
		}
		left := s.status().Nodes.Drains
		if len(left) != c.unrelated {
			t.Errorf("after drains of %s, undrain %s and its commands leave %d drains, want %d", c.drains, c.undrain, len(left), c.unrelated)
		}
		for _, d := range left {
			s.geodns("undrain", d.Name)
		}
	}
	geodns.Expect(t, "undrain web3 --config "+s.config, cli.ExitFailure, `fra of d.example. has drain=yes`)
}
