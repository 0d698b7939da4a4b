package nodes

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// While the primary is cut off, its operator drains the other site to keep the remaining clients
// local. When the network returns, the secondary must ignore that drain, which would take the
// healthy site out everywhere.
func TestDrainWhileCutOff(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	r := newRegion(t)
	lon, nyc := r.lon, r.nyc
	for _, last := range []int{10, 11} {
		r.web(lon.at(last), lon)
		r.web(nyc.at(last), nyc)
	}
	r.one.configure(r, fmt.Sprintf(`transfer: {allow: ["key:xfer."], notify: [{to: "%s", key: xfer.}]}
site: lon
anchors: ["tcp://%s:%d", "tcp://%s:%d"]
`, r.two.addr, nyc.at(10), r.port, nyc.at(11), r.port))
	r.two.configure(r, fmt.Sprintf("secondary: [{zone: cluster.example, primaries: [%q], key: xfer.}]\n", r.one.addr.String()))
	r.cluster.dir = r.one.Dir
	zone := strings.NewReplacer("LON", lon.prefix, "NYC", nyc.prefix).Replace(`
www 30 A LON.10
www 30 A NYC.10
lon._site  TXT "v=site1; net=LON.0/24"
nyc._site  TXT "v=site1; net=NYC.0/24"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
www._steer TXT "v=steer2; check=web"
`)
	r.zone(zone)
	r.one.Start()
	r.two.Start()
	begin := time.Now()
	here, there := r.one.watch("www."+origin, dns.TypeA, 14), r.two.watch("www."+origin, dns.TypeA, 14)
	both, london := only(lon.at(10), nyc.at(10)), only(lon.at(10))
	here.until("names both sites", begin, both)
	there.until("names both sites", begin, both)

	r.cut()
	isolated := func(want string) {
		t.Helper()
		shown := func() bool {
			out, _ := r.one.try("status", "-o", "json")
			return strings.Contains(string(out), want)
		}
		if !harness.Within(patience, 20*time.Millisecond, shown) {
			t.Fatalf("the status never has %s", want)
		}
	}
	isolated(`"isolated": true`)
	drained := time.Now()
	r.one.MustRun("drain", "nyc", "--for", "2h")
	here.until("names London alone", drained, london)

	// The next version of the zone includes all of the primary's commands.
	back := r.mend()
	r.zone(zone + "after 30 A 192.0.2.1\n")
	r.two.watch("after."+origin, dns.TypeA, 14).until("has the new version", back, func(s *sighting) bool { return len(s.addrs) == 1 })
	if drains := r.two.drains(); len(drains) > 0 {
		t.Errorf("the cut-off secondary has the drains %v, want none", drains)
	}
	there.until("names both sites", back, both)
	here.until("names both sites again", back, both)
	r.one.Stop()
	r.two.Stop()
}
