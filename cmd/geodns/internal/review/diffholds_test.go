package review

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/clitest"
)

const holdTop = "$TTL 60\n@ SOA ns.example.net. h 1 3600 600 604800 60\n@ NS ns.example.net.\n"

// diffAfter returns the command that compares three zones before and after a change. An empty text deletes its file.
func diffAfter(t *testing.T, level string, change map[string]string) string {
	var networks string
	for i := range 12 {
		networks += fmt.Sprintf("5.%d.0.0/16,DE,,,\n", 2*i)
	}
	files := map[string]string{
		"geodns.yaml":            "secondary: [{zone: copy.example, primaries: [192.0.2.1]}]\n",
		"feed.csv":               networks,
		"zones/a.example.zone":   holdTop + "$GENERATE 1-20 h$ A 192.0.2.$\n$INCLUDE office.inc\n",
		"zones/office.inc":       "$GENERATE 1-12 pc$ A 192.0.2.$\n",
		"zones/b.example.zone":   holdTop + "$GENERATE 1-20 h$ A 192.0.2.$\n",
		"zones/c.example.zone":   holdTop + "www A 192.0.2.1\n",
		"zones/c.example.expect": "world www A never NXDOMAIN\n",
	}
	write := func() string {
		var pairs []string
		for name, text := range files {
			if name == "geodns.yaml" {
				text += "risky-changes: " + level + "\ngeo: {feeds: [{file: feed.csv}]}\n"
			}
			if text != "" {
				pairs = append(pairs, name, text)
			}
		}
		return clitest.ReviewDir(t, pairs...)
	}
	before := write()
	maps.Copy(files, change)
	return "diff " + before + " " + write()
}

func TestDiffForetellsHolds(t *testing.T) {
	type files = map[string]string
	const copied = "secondary: [{zone: copy.example, primaries: [192.0.2.1]}]\n"
	const closed = copied + "zone: {b.example: {query-allow: [10.0.0.0/8]}}\n"
	const hosts = holdTop + "$GENERATE 1-20 h$ A 192.0.2.$\n"
	const none, eachServer = `^No differences.\n$|(move|users)\.\n$`, `each server.*\n +geodns reload --force\n`
	for _, c := range []struct {
		name, level string
		change      files
		exit        int
		want        string
	}{
		{
			"removal", "strict",
			files{"zones/b.example.zone": ""},
			cli.ExitFailure,
			`held: b.example.\n.* removed.*\n.*\n +geodns zone reload b.example. --force\n`,
		},
		{"permitted removal", "warn", files{"zones/b.example.zone": ""}, cli.ExitFailure, none},
		{"most zones", "warn", files{"zones/c.example.zone": "", "zones/b.example.zone": ""}, cli.ExitFailure, "will hold 2 changes"},
		{"clean-up", "warn", files{"zones/b.example.zone": holdTop}, cli.ExitFailure, `20 of 22 records .*, at h1.b.example.`},
		{"emptied include", "strict", files{"zones/office.inc": "\n"}, cli.ExitFailure, "12 of 12 records of the included file"},
		{"permitted include", "warn", files{"zones/office.inc": "\n"}, cli.ExitFailure, none},
		{"move", "strict", files{
			"zones/office.inc": "\n", "zones/a.example.zone": hosts + "$GENERATE 1-12 pc$ A 192.0.2.$\n$INCLUDE office.inc\n",
		}, cli.ExitOK, none},
		{"closing", "warn", files{"geodns.yaml": closed}, cli.ExitFailure, `refuses the zone's clients(?s:.*) geodns zone reload b.example. --force\n`},
		{"closed copy", "warn", files{"geodns.yaml": strings.Replace(closed, "b.example", "copy.example", 1)}, cli.ExitOK, eachServer},
		{"secondary zone", "strict", files{"geodns.yaml": "\n"}, cli.ExitOK, eachServer},
		{"expectation", "strict", files{"zones/c.example.zone": holdTop}, cli.ExitFailure, `fails geodns test.*\n.*geodns pull will fail`},
		{"geolocation", "strict", files{"feed.csv": "5.0.0.0/16,DE,,,\n"}, cli.ExitOK, "feed.csv loses 11 of 12 networks"},
	} {
		t.Run(c.name, func(t *testing.T) { geodns.Expect(t, diffAfter(t, c.level, c.change), c.exit, c.want) })
	}
}

func TestHoldsInOtherFormats(t *testing.T) {
	command := diffAfter(t, "strict", map[string]string{"zones/b.example.zone": holdTop})
	geodns.Expect(t, command+" -o json --max-move 100%", cli.ExitOK,
		`"command": "geodns zone reload b.example. --force",\s+"each-server": false`)
	geodns.Expect(t, command+" -o markdown", cli.ExitFailure, `^\*\*.*will hold 1 change`,
		"\n```sh\ngeodns zone reload b.example. --force\n```\n")
}
