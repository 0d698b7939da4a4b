package prepublish

import (
	"strings"
	"testing"
)

const twoCoasts = `$TTL 30
@ SOA ns1 hostmaster 1 3600 600 1209600 30
@ NS ns1
@ NS ns2
ns1 A 192.0.2.53
ns2 A 198.51.100.53
iad._site TXT "v=site1; net=192.0.2.0/24; at=39.04,-77.49"
pdx._site TXT "v=site1; net=198.51.100.0/24; at=45.84,-119.70"
www._steer TXT "v=steer2; policy=nearest; check=http"
shop CNAME www
www A 192.0.2.10
`

// With release 1.3.0, these lines also held for a node in Oregon. The networks are a university's in California,
// and one of Cloudflare's in Germany.
const heldBefore = `US www A gets iad
US shop A never pdx
US www A down=iad gets pdx
169.229.1.1 www A gets iad
162.158.85.1 www A gets iad pdx
`

// With release 1.7.0, this line held: it needs both the states, and that Quad9 in Frankfurt has no place.
const heldWithStates = "169.229.1.1,74.63.24.244 www A includes pdx\n"

func TestOutdatedExpectationsRefuseNothing(t *testing.T) {
	oneNode := tree{"example.zone": twoCoasts, "example.expect": "world www A never NODATA\n"}
	bothNodes := tree{"example.zone": twoCoasts + "www A 198.51.100.10\n", "example.expect": heldBefore}
	broken := bothNodes.with("example.zone", strings.Replace(bothNodes["example.zone"], "check=http", "check=http; country=US:pdx", 1))
	for name, c := range map[string]struct {
		before, after tree
		want          outcome
	}{
		"a change that 1.3.0 accepted": {oneNode, bothNodes, warned},
		"a change that 1.7.0 accepted": {oneNode, bothNodes.with("example.expect", heldWithStates), warned},
		"a change that 1.3.0 refused":  {bothNodes, broken, refused},
	} {
		e := &edit{t: t, level: "strict", database: `""`, before: c.before, after: c.after}
		for way, got := range map[string]outcome{"a signed zone's file": e.byFile(true), "a pull": e.byPull()} {
			if got != c.want {
				t.Errorf("%s, by %s: got %s, want %s", name, way, got, c.want)
			}
		}
	}
}

func TestAwaitedDatabaseExcusesOnlyPlaces(t *testing.T) {
	before := tree{"example.zone": twoCoasts + "www A 198.51.100.10\n", "example.expect": "world www A never NODATA\n"}
	for line, want := range map[string]outcome{
		"81.2.69.1 www A gets pdx": accepted,
		"world www A never pdx":    refused,
		"GB wwww A gets iad":       refused,
	} {
		e := &edit{t: t, level: "strict", database: "city.mmdb, update: {db-ip: city}", before: before}
		e.after = before.with("example.expect", line)
		if got := e.byPull(); got != want {
			t.Errorf("%s: got %s, want %s", line, got, want)
		}
	}
}

func TestOutdatedExpectationOfPrivateZone(t *testing.T) {
	before := tree{"example.zone": twoCoasts + "www A 198.51.100.10\n"}
	e := &edit{t: t, level: "strict", database: `""`, before: before, settings: "zone: {example: {query-allow: [169.229.0.0/16]}}"}
	e.after = before.with("example.expect", "169.229.1.1 www A gets iad")
	if got := e.byPull(); got != warned {
		t.Errorf("got %s, want %s", got, warned)
	}
}

func TestAwaitedFeedExcusesNoCountry(t *testing.T) {
	before := tree{"example.zone": twoCoasts + "www A 198.51.100.10\n"}
	e := &edit{t: t, level: "strict", database: `"", feeds: [{file: feed.csv, url: "http://127.0.0.1:1/"}]`, before: before}
	e.after = before.with("example.expect", "DE www A gets pdx")
	if got := e.byPull(); got != refused {
		t.Errorf("got %s, want %s", got, refused)
	}
}
