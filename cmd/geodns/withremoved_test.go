package main

import (
	"strings"
	"testing"
)

// Regression: deleting a with= zone made secondaries lose their drains and, after a restart, their
// steering.
func TestWithZoneDeleted(t *testing.T) {
	const sites = "lon._site TXT \"v=site1; net=192.0.2.0/24\"\nnyc._site TXT \"v=site1; net=198.51.100.0/24\"\n"
	primary, secondary := catalogued(t)
	primary.warnOnly()
	primary.write("zones/b.example.zone", pairText(10, sites))
	primary.edit("www A 198.51.100.1\nwww._steer TXT \"v=steer2; policy=failover; order=lon,nyc; failback=auto; with=b.example; check=none\"\n")
	primary.write("zones/b.example.zone", pairText(10, strings.Replace(sites, "nyc", "bos", 1)))
	primary.geodns("reload")
	primary.says("edits to a.example. are rejected", "status")
	primary.write("zones/b.example.zone", pairText(10, sites))
	primary.geodns("reload")

	primary.remove("zones/b.example.zone")
	primary.says("a.example. still uses the zone", "reload")
	primary.restart()
	primary.must("drain", "lon")
	await(t, "the drain arrives", func() bool { return secondary.address("www.a.example.") == "198.51.100.1" })

	primary.geodns("reload", "--force")
	primary.says("uses the removed zone b.example.", "status")
	await(t, "the zone is removed", func() bool { return len(secondary.status().Removed) == 1 })
	secondary.restart()
	secondary.answers("www", "192.0.2.1")
	secondary.says("uses the removed zone b.example.", "status")
}
