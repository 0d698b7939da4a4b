package admin

import (
	"cmp"
	"net/netip"
	"strings"
	"testing"
	"time"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/ranking"
)

const clientsZone = `$ORIGIN example.
$TTL 60
@ SOA ns hostmaster 1 3600 600 604800 60
@ NS ns
a._site TXT "v=site1; net=192.0.2.0/25; at=51.5,0"
b._site TXT "v=site1; net=192.0.2.128/25; at=40.7,-74"
world._map TXT "v=map1; order=a,b"
office.world._map TXT "v=map1; order=b; net=10.7.0.0/16"
`

// policySample returns a sample of an answer for a name with the given policy. No client has a location.
func policySample(t *testing.T, policy string) steer.Sample {
	t.Helper()
	text := clientsZone + "www A 192.0.2.1\nwww A 192.0.2.129\nwww._steer TXT \"v=steer2; " + policy + "; check=none\"\n"
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) { t.Errorf("the test zone has the finding %v, want none", f) })
	z, _ := b.Finish()
	table := place.NewBlockBuilder()
	table.AddIPv4(0, 0)
	p, problems := steer.Compile(z, steer.Options{Rankings: steer.NewRankings(func() *place.Table { return table.Table() })})
	if err != nil || p == nil || len(p.Rules()) == 0 {
		t.Fatalf("compiling %q gives %v and %v, want a rule", policy, err, problems)
	}
	return steer.Sample{Program: p, Rule: p.Rules()[0]}
}

// flow is traffic from consecutive addresses.
type flow struct {
	first     string
	addresses int
	perMinute int // from each address
	subnet    bool
}

// send passes one minute of the flows through the tally.
func send(tally *clientTally, now time.Time, s steer.Sample, flows []flow) {
	samples := func(yield func(steer.Sample, int) bool) {
		for _, f := range flows {
			a := netip.MustParseAddr(f.first)
			for range f.addresses {
				s.Client = ranking.ClientOf(a)
				s.HasSubnet = f.subnet
				yield(s, f.perMinute)
				a = a.Next()
			}
		}
	}
	for range tally.observe(now, samples, isOwnNetwork) {
	}
}

func isOwnNetwork(a netip.Addr) bool { return netip.MustParsePrefix("10.9.0.0/16").Contains(a) }

func TestHiddenClients(t *testing.T) {
	nat := flow{"10.0.2.100", 1, 400, false}
	const named = "the private address 10.0.2.100,"
	for _, tt := range []struct {
		name, policy string
		minutes      int
		flows        []flow
		want         string // part of the warning, or "" for none
	}{
		{"a published port", "", 1, []flow{nat}, named},
		{"a quiet site", "", 10, []flow{{"10.0.2.100", 1, 30, false}}, named},
		{"sticky answers for an internal resolver", "pick=sticky", 1, []flow{nat}, ""},
		{"a map's default", "policy=nearest; map=world", 1, []flow{nat}, named},
		{"two nodes", "", 1, []flow{{"100.64.0.1", 1, 100, false}, {"fd00::1", 1, 200, false}}, "2 private addresses (fd00::1, 100.64.0.1)"},
		{"a cluster", "", 1, []flow{{"10.0.0.1", 32, 20, false}}, "32 private addresses, such as 10.0.0.1, 10.0.0.2, 10.0.0.3,"},
		{"some resolvers send a subnet", "", 1, []flow{nat, {"198.51.100.0", 1, 300, true}}, named},
		{"a monitor beside the NAT", "", 1, []flow{nat, {"127.0.0.1", 1, 60, false}}, named},
		{"a local proxy", "", 10, []flow{{"127.0.0.1", 1, 100, false}}, "127.0.0.1"},

		{"a local benchmark", "", 9, []flow{{"127.0.0.1", 1, 1e6, false}}, ""},
		{"a local monitor", "", 60, []flow{{"127.0.0.1", 1, 60, false}}, ""},
		{"a remote monitor", "", 60, []flow{{"10.0.0.1", 1, 12, false}}, ""},
		{"public clients too", "", 1, []flow{nat, {"198.51.100.1", 50, 1, false}}, ""},
		{"one public resolver", "", 1, []flow{{"198.51.100.1", 1, 400, false}}, ""},
		{"many internal clients", "", 1, []flow{{"10.0.0.1", 33, 400, false}}, ""},
		{"own networks", "", 1, []flow{{"10.9.0.1", 1, 400, false}}, ""},
		{"a map's net=", "policy=nearest; map=world", 1, []flow{{"10.7.0.1", 1, 400, false}}, ""},
		{"a balancer adds subnets", "", 10, []flow{{"10.0.0.1", 1, 60, false}, {"10.0.0.1", 1, 400, true}}, ""},
		{"no policy needs the client", "answers=1", 1, []flow{nat}, ""},
	} {
		t.Run(tt.name, func(t *testing.T) {
			var tally clientTally
			sample := policySample(t, cmp.Or(tt.policy, "policy=nearest"))
			now := time.Now()
			for range tt.minutes {
				now = now.Add(time.Minute)
				send(&tally, now, sample, tt.flows)
			}
			got := ""
			for _, p := range tally.problems(now, isOwnNetwork) {
				got = p.Text
			}
			if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
				t.Errorf("the warning is %q, want %q", got, tt.want)
			}
		})
	}
}

func TestHiddenClientsEnd(t *testing.T) {
	var tally clientTally
	sample := policySample(t, "policy=nearest")
	now := time.Now()
	send(&tally, now, sample, []flow{{"10.0.2.100", 1, 400, false}})
	if got := tally.problems(now, netip.Addr.IsPrivate); got != nil {
		t.Errorf("once the address has a place, the problems are %v, want none", got)
	}
	if got := tally.problems(now.Add(time.Minute), isOwnNetwork); got != nil {
		t.Errorf("a minute after the last query, the problems are %v, want none", got)
	}
	send(&tally, now, sample, []flow{{"198.51.100.1", 1, 50, false}})
	if got := tally.problems(now, isOwnNetwork); got != nil {
		t.Errorf("once clients are visible, the problems are %v, want none", got)
	}
}
