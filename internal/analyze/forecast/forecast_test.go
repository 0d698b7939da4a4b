package forecast

import (
	"math"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/geo/country"
	"geodns/internal/geo/place"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

const zoneText = `$ORIGIN example.
$TTL 60
@ SOA ns.other. hostmaster 1 3600 600 604800 60
@ NS ns.other.
lon._site TXT "v=site1; net=192.0.2.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=198.51.100.0/24; at=40.71,-74.01"
web._check TXT "v=check2; type=tcp; port=80"
home._map TXT "v=map1; country=GB; order=lon; only=yes"
www._steer TXT "v=steer2; policy=nearest; check=web"
unchecked._steer TXT "v=steer2; policy=nearest; check=none"
confined._steer TXT "v=steer2; policy=nearest; map=home; check=web"
db._steer TXT "v=steer2; policy=failover; order=nyc,lon; check=web; empty=203.0.113.9"
split._steer TXT "v=steer2; pick=weighted; weight=3@192.0.2.1; weight=1@198.51.100.1; answers=1; check=none"
closed._steer TXT "v=steer2; policy=nearest; map=home; check=web; empty=none"
shop CNAME www
outlet CNAME closed
front CNAME closed
front._steer TXT "v=steer2; policy=nearest; cname=lon:closed.example.; cname=nyc:closed.example.; check=none"
cdn CNAME cdn.other.
child NS ns.other.
note TXT "no address"
`

// The USA has four times the addresses of Britain.
const (
	networks = "prefix,country,lat,lon\n81.2.0.0/16,GB,51.5,-0.1\n24.0.0.0/14,US,40.7,-74\n"
	britain  = "81.2.69.0/24"
	usa      = "24.0.0.0/24"
)

// newModel returns a Model of zoneText, in which each steered name has an address at both sites.
func newModel(t *testing.T) *Model {
	t.Helper()
	file := filepath.Join(t.TempDir(), "networks.csv")
	if err := os.WriteFile(file, []byte(networks), 0o600); err != nil {
		t.Fatal(err)
	}
	loaded, err := geo.Load(geo.Options{Networks: file})
	if err != nil {
		t.Fatal(err)
	}
	text, b := zoneText, zone.NewBuilder()
	for _, name := range []string{"www", "unchecked", "confined", "closed", "db", "split"} {
		text += name + " A 192.0.2.1\n A 198.51.100.1\n"
	}
	_, err = zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil {
			return p
		}
		return nil
	}, func(f zonefile.Finding) { t.Errorf("parsing the zone gave %v, want no finding", f) })
	if err != nil {
		t.Fatal(err)
	}
	z, _ := b.Finish()
	table := func() *place.Table { return loaded }
	program, problems := steer.Compile(z, steer.Options{Rankings: steer.NewRankings(table)})
	if program == nil {
		t.Fatalf("compiling the zone failed: %v", &problems[0])
	}
	snap := snapshot.New()
	snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{snapshot.Steered(program)}})
	return New(snap, table)
}

func question(name string) Question {
	return Question{string(zonefile.Apex(name + ".example.")), wire.TypeA}
}

func TestAsk(t *testing.T) {
	m := newModel(t)
	for _, tt := range []struct {
		name, client string
		outage       Outage
		want         string
	}{
		{"www", britain, Outage{}, "lon"},
		{"www", usa, Outage{}, "nyc"},
		{"www", "9.9.9.0/24", Outage{}, "lon, nyc"},
		{"www", britain, Outage{Down: "lon"}, "nyc"},
		{"www", britain, Outage{Down: "192.0.2.1"}, "nyc"},
		{"www", britain, Outage{Site: "lon", Zone: "example."}, "nyc"},
		{"www", britain, Outage{Site: "lon", Zone: "other."}, "lon"},
		{"unchecked", britain, Outage{Down: "lon"}, "lon"},
		{"unchecked", britain, Outage{Drained: "lon"}, "nyc"},
		{"confined", britain, Outage{Down: "lon"}, "lon"},
		{"confined", usa, Outage{Down: "nyc"}, "lon"},
		{"db", britain, Outage{Down: "nyc"}, "lon"},
		{"db", britain, Outage{Down: AllSites}, "203.0.113.9"},
		{"db", britain, Outage{}, "nyc"}, // the outages above have left no trace
		{"split", usa, Outage{}, "lon 75%, nyc 25%"},
		{"shop", britain, Outage{Down: "lon"}, "nyc"},
		{"cdn", britain, Outage{}, "cdn.other."},
		{"child", britain, Outage{}, Referral},
		{"note", britain, Outage{}, NoData},
		{"missing", britain, Outage{}, NXDomain},
	} {
		client := ExactClient(m.Table(), netip.MustParsePrefix(tt.client))
		if got := m.With(tt.outage).Ask(question(tt.name), client).String(); got != tt.want {
			t.Errorf("Ask(%s) from %s during %#v = %s, want %s", tt.name, tt.client, tt.outage, got, tt.want)
		}
	}
}

// SERVFAIL empties the response, so no CNAME leads to the policy that has caused it.
func TestFailureBehindAlias(t *testing.T) {
	m := newModel(t).With(Outage{Down: "lon"})
	clients := []*Client{ExactClient(m.Table(), netip.MustParsePrefix(britain)), ExactClient(m.Table(), netip.MustParsePrefix(usa))}
	for _, name := range []string{"closed", "outlet"} {
		var got []string
		_, answers := m.Answers(NewPopulation(clients, m), question(name))
		for _, a := range answers {
			got = append(got, a.String())
			if !a.Steered {
				t.Errorf("%s: got %s as an unsteered answer, want a steered one", name, a)
			}
		}
		if want := []string{"SERVFAIL", "nyc"}; !slices.Equal(got, want) {
			t.Errorf("%s: Britain and the USA get %q, want %q", name, got, want)
		}
	}
}

// geodns test --server finds the site of a server's CNAME among these members.
func TestFailureBehindSteeredAlias(t *testing.T) {
	m := newModel(t).With(Outage{Down: "lon"})
	a := m.Resolve(question("front"), ExactClient(m.Table(), netip.MustParsePrefix(britain)))
	if !a.Is("SERVFAIL") || len(a.Choice.Members) == 0 {
		t.Fatalf("got %s from %d members, want SERVFAIL from some", a, len(a.Choice.Members))
	}
	for _, member := range a.Choice.Members {
		if got, want := string(member.WireHost()), question("closed").Name; got != want {
			t.Errorf("got the member %s with the host %q, want the alias's own target %q", member.Name(), got, want)
		}
	}
}

func TestShares(t *testing.T) {
	m := newModel(t)
	gb, _ := country.Lookup("GB")
	us, _ := country.Lookup("US")
	for _, tt := range []struct {
		name, down string
		by         Weighting
		lon        float64
	}{
		{"www", "", ByAddresses, 0.2},
		{"www", "", ByUsers, gb.Users / (gb.Users + us.Users)},
		{"www", "nyc", ByUsers, 1},
		{"confined", "lon", ByAddresses, 0.2},
		{"split", "", ByUsers, 0.75},
	} {
		got := m.With(Outage{Down: tt.down}).Shares(question(tt.name), tt.by)
		if !(math.Abs(got["lon"]-tt.lon) < Tiny && math.Abs(got["nyc"]-(1-tt.lon)) < Tiny) {
			t.Errorf("Shares(%s, %s) with %q down = %v, want %g for lon and the rest for nyc", tt.name, tt.by, tt.down, got, tt.lon)
		}
	}
}
