package overview

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/cacheexpiry"
)

// reporting is like member, for servers that are all in the NS records. Those that are heard report what this one does.
func reporting(self, servers string) func(*Input) {
	return func(in *Input) {
		member(self, servers)(in)
		in.Peers.Peers, in.Reports = nil, map[string]map[string]DrainReport{}
		var secondaries []netip.AddrPort
		reports := map[string]DrainReport{}
		for i, x := range in.Status.Role.Servers {
			at := netip.MustParseAddrPort(fmt.Sprintf("10.0.%d.53:53", i+1))
			in.Status.Role.Servers[i].Address = at.String()
			if x.Name == self {
				in.Own = func(a netip.Addr) bool { return a == at.Addr() }
				continue
			}
			peer := control.Peer{Name: x.Name, Address: at.String(), Silent: onset()}
			if x.Heard {
				peer.Silent = time.Time{}
				reports[x.Name] = DrainReport{At: in.Now, CachedMillis: -3_600_000, Serves: []netip.Addr{at.Addr()}}
			}
			if self == in.Status.Role.Primary {
				in.Peers.Peers, secondaries = append(in.Peers.Peers, peer), append(secondaries, at)
			}
		}
		in.Snapshot.Zones.Get([]byte("\x07example\x00")).Steering.Copy = secondaries == nil
		in.Secondaries = func(wire.Domain) []netip.AddrPort { return secondaries }
		in.Ask = func(_ context.Context, to netip.AddrPort, _ netip.Addr, _ string, _ wire.Type) (cacheexpiry.Reply, error) {
			if _, heard := reports[in.Status.Role.NameAt(to.String())]; !heard {
				return cacheexpiry.Reply{}, os.ErrDeadlineExceeded
			}
			return cacheexpiry.Reply{}, nil
		}
		for key := range OutageReports(in) {
			in.Reports[key] = reports
		}
	}
}

const threeNameServers = "@ NS ns2\n@ NS ns3\nns2 A 10.0.2.53\nns3 A 10.0.3.53\n"

// Regression: the effect of a lost site was unknown, only because a name server was lost with it.
func TestSiteLostWithItsNameServer(t *testing.T) {
	const lon, nyc = "10.0.1.", "10.0.2."
	answersDNS := func(in *Input) {
		reporting("ns1", "KkK")(in)
		in.Peers.Peers[0] = control.Peer{Name: "ns2", Address: "10.0.2.53:53", Behind: 1, LagSeconds: 900, ListAll: 1}
	}
	unreadable := func(in *Input) {
		reporting("ns3", "KkK")(in)
		in.Status.Fleet.Servers[1].Problems = []control.FleetProblem{control.FleetUnreadable}
	}
	const over = "Not any more. The last old answers expired at 02:19 UTC. Some programs keep an address longer. This assumes that "
	for _, c := range []struct {
		scene
		want string
	}{
		{scene{name: "on the primary", down: nyc, edit: reporting("ns1", "KkK")}, over + "ns2 is down with its site."},
		{scene{name: "on a secondary", down: nyc, edit: reporting("ns3", "KkK")}, over + "ns2 is down with its site."},
		{scene{name: "with the primary", down: lon, edit: reporting("ns3", "kKK")}, over + "ns1 is down with its site."},
		{scene{name: "and then drained", down: nyc, drained: "nyc", edit: reporting("ns1", "KkK")}, "No."},
		{scene{name: "a server elsewhere is silent", down: nyc, edit: reporting("ns1", "KKk")}, "Unknown. The secondary ns3"},
		{scene{name: "likewise, on a secondary", down: lon, edit: reporting("ns2", "KKk")}, "Unknown. The name server ns3 is silent"},
		{scene{name: "one node still runs", down: "10.0.2.1", edit: reporting("ns1", "KkK")}, "Unknown."},
		{scene{name: "this server may be cut off", down: nyc, edit: reporting("ns1", "Kkk")}, "Unknown."},
		{scene{name: "its server still answers queries", down: nyc, edit: answersDNS}, "Unknown."},
		{scene{name: "its server runs another release", down: nyc, edit: unreadable}, "Unknown."},
	} {
		c.records, c.after = threeNameServers, time.Hour
		list := c.overview(t).Incidents
		i := slices.IndexFunc(list, func(x control.Incident) bool {
			return x.Kind == kindSiteDown || x.Kind == kindNodesDown || x.Kind == kindDrain
		})
		if a := list[i].Answer(control.UsersQuestion); !strings.HasPrefix(a.Short+" "+a.Long, c.want) {
			t.Errorf("%s: the users' answer is %q, want it to begin with %q", c.name, a.Short+" "+a.Long, c.want)
		}
	}
}

// The lost secondary never confirms the primary's version, which must not keep the old answers from expiring.
func TestAnswersOfALostSecondaryExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: threeNameServers, down: "10.0.2.", edit: func(in *Input) {
			reporting("ns1", "KkK")(in)
			in.Meter.CacheTracker = cacheexpiry.New(nil, func(string, time.Time) (time.Time, netip.AddrPort) {
				return onset(), netip.MustParseAddrPort("10.0.2.53:53")
			})
		}}.input(t)
		for _, want := range []string{"Some, until 02:20:00 UTC.", "Not any more."} {
			time.Sleep(time.Minute)
			in.Now = time.Now()
			if got := Incidents(in)[0].Answer(control.UsersQuestion); got.Short != want {
				t.Errorf("at %v, the users' answer is %+v, want %q", in.Now, got, want)
			}
			time.Sleep(time.Hour)
		}
	})
}

// Regression: for three seconds after each change, the lost secondary counted as one that responds but is late.
func TestLostSecondaryIsNeverLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		in := scene{records: threeNameServers, down: "10.0.2.", after: time.Second, edit: func(in *Input) {
			reporting("ns1", "KkK")(in)
			in.Meter.CacheTracker = cacheexpiry.New(nil, func(string, time.Time) (time.Time, netip.AddrPort) {
				return onset(), netip.MustParseAddrPort("10.0.2.53:53")
			})
		}}.input(t)
		if got := Incidents(in)[0].Answer(control.UsersQuestion); strings.Contains(got.Long, "latest changes") {
			t.Errorf("the users' answer is %+v, want no doubt about the lost secondary", got)
		}
		for _, r := range OutageReports(in) {
			if r.Lagging {
				t.Errorf("the report is %+v, want it without Lagging", r)
			}
		}
	})
}
