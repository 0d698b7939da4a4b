package explain

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/base/paged"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/geo"
	"geodns/internal/health"
	"geodns/internal/steer"
	"geodns/internal/steer/snapshot"
)

var update = flag.Bool("update", false, "write the golden files anew")

// networks returns the geolocation data for the tests.
func networks(t *testing.T) *geo.Table {
	t.Helper()
	data, err := os.ReadFile("testdata/networks.csv")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "networks.csv")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	// The modification time appears in the output.
	if err := os.Chtimes(file, time.Time{}, time.Date(2026, 11, 20, 0, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	table, err := geo.Load(geo.Options{Networks: file})
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// cluster serves testdata/cluster.example.zone in situation s. Probed addresses are up unless s
// lists them as down or has no health data.
func cluster(t *testing.T, table *geo.Table, s situation) *snapshot.Snapshot {
	t.Helper()
	text, err := os.ReadFile("testdata/cluster.example.zone")
	if err != nil {
		t.Fatal(err)
	}
	return serve(t, string(text), table, s)
}

// serve is like cluster, but takes the zone text.
func serve(t *testing.T, text string, table *geo.Table, s situation) *snapshot.Snapshot {
	t.Helper()
	b := zone.NewBuilder()
	_, err := zonefile.Parse(strings.NewReader(text), zonefile.Options{File: "zone"}, func(rr *wire.RR, _ zonefile.Pos) error {
		if p := b.Add(rr); p != nil && !p.Warning {
			return p
		}
		return nil
	}, func(f zonefile.Finding) {
		if f.Severity == zonefile.Error {
			t.Errorf("parsing the zone: %v", f)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	z, _ := b.Finish()
	p, problems := steer.Compile(z, steer.Options{Lenient: s.copy, Rankings: steer.NewRankings(func() *geo.Table { return table })})
	if len(problems) > 0 && p == nil {
		for i := range problems {
			t.Errorf("compiling the steering: %v", &problems[i])
		}
		t.FailNow()
	}
	served := snapshot.Serve(z)
	if p != nil {
		served = snapshot.Steered(p)
	}
	snap := snapshot.New()
	if s.probed {
		s.judge(snap, served.Steering)
	}
	for i, site := range sitesOf(p) {
		if slices.Contains(s.drained, site.Name) {
			if served.Steering.Drained == nil {
				served.Steering.Drained = make([]uint64, 8)
			}
			served.Steering.Drained[p.SiteUnit(i)/64] |= 1 << (p.SiteUnit(i) % 64)
		}
	}
	snap.Zones = snap.Zones.With(snapshot.Change{Put: []*snapshot.Served{served, snapshot.Unavailable("\x06broken\x07example\x00")}})
	return snap
}

func sitesOf(p *steer.Program) []steer.Site {
	if p == nil {
		return nil
	}
	return p.Sites
}

// situation describes node health and drains.
type situation struct {
	copy    bool // the zone was transferred, so it is served despite steering errors
	probed  bool
	down    []string // addresses
	flaky   []string // addresses
	drained []string // sites
	// active is the active step of the zone's first policy, counted from 1. Without it, no step is active.
	active   uint8
	marks    map[string][]health.Mark // by address
	cascades bool                     // the first policy's clients are spread
}

func (s *situation) judge(snap *snapshot.Snapshot, b *steer.LiveProgram) {
	var table health.Table
	b.Slots = make([]uint32, len(b.Targets))
	for i, target := range b.Targets {
		slot := uint32(i)
		b.Slots[i] = slot
		state := health.Up
		if slices.Contains(s.down, target.Name()) {
			state = health.Down
		}
		table.Set(state, false, health.AgentRequest{Slot: slot, Share: health.WholeShare})
		table.SetMark(health.Flaky, slot, slices.Contains(s.flaky, target.Name()))
		for _, mark := range s.marks[target.Name()] {
			table.SetMark(mark, slot, true)
		}
	}
	snap.Verdicts = table.Verdicts()
	if s.active > 0 || s.cascades {
		b.Now = paged.Of([]*steer.QueryState{{Active: s.active, SpreadOver: map[bool]steer.Stage{true: steer.Serving}[s.cascades]}})
	}
}

// ask explains a query given as name, type, client and an optional client subnet.
func ask(t *testing.T, snap *snapshot.Snapshot, table *geo.Table, question string) *Report {
	t.Helper()
	f := append(strings.Fields(question), "", "")
	asked, err := Parse(f[0], f[1], f[2], f[3])
	if err != nil {
		t.Fatal(err)
	}
	r, err := Explain(snap, func() *geo.Table { return table }, &asked, 0x0123456789abcdef)
	if err != nil {
		t.Fatal(err)
	}
	r.Source = "server"
	return r
}

// golden compares got with a golden file.
func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff(string(want), got); d != "" {
		t.Errorf("%s (-want +got):\n%s", path, d)
	}
}

func TestText(t *testing.T) {
	table := networks(t)
	up := situation{probed: true}
	tests := []struct {
		name, question string
		situation      situation
	}{
		{"nearest-floor", "www.cluster.example A 203.0.113.7", situation{probed: true, down: []string{"198.51.100.10"}}},
		{"nearest-subnet", "www.cluster.example A 192.0.2.1 100.64.3.0/24", up},
		{"nearest-wide-subnet", "www.cluster.example A 192.0.2.1 100.0.0.0/8", up},
		{"nearest-other-family", "www.cluster.example A 203.0.113.7", situation{probed: true, down: []string{"2001:db8:2::10"}}},
		{"nearest-below-floors", "www.cluster.example A 203.0.113.7", situation{probed: true, down: []string{"198.51.100.10", "192.0.2.11"}}},
		{"nearest-all-down", "www.cluster.example A 203.0.113.7", situation{probed: true, down: []string{"198.51.100.10", "198.51.100.11", "192.0.2.10", "192.0.2.11"}}},
		{"nearest-drained", "www.cluster.example AAAA 203.0.113.7 2001:db8:100::/48", situation{drained: []string{"nyc"}}},
		{"unknown-place", "www.cluster.example A 192.0.2.1 8.8.8.0/24", up},
		{"default-site", "app.cluster.example A 192.0.2.1", up},
		{"override", "app.cluster.example A 192.0.2.1 100.65.1.0/24", up},
		{"failover", "db.cluster.example A 203.0.113.7", situation{probed: true, down: []string{"192.0.2.20"}}},
		{"failover-drained-all", "db.cluster.example A 203.0.113.7", situation{drained: []string{"lon", "nyc"}}},
		{"weighted", "weighted.cluster.example A 203.0.113.7", up},
		{"sticky", "sticky.cluster.example A 203.0.113.7 203.0.113.0/24", situation{probed: true, down: []string{"192.0.2.11"}}},
		{"sticky-last", "sticky.cluster.example A 203.0.113.7 203.0.113.0/24", situation{probed: true, down: []string{"192.0.2.11", "192.0.2.12"}}},
		{"failover-family", "family.cluster.example AAAA 203.0.113.7 203.0.113.0/24", up},
		{"mail", "cluster.example MX 203.0.113.7 203.0.113.0/24", situation{probed: true, down: []string{"192.0.2.25"}}},
		{"cname", "cdn.cluster.example A 192.0.2.1 203.0.113.0/24", up},
		{"cname-unknown", "cdn.cluster.example CNAME 192.0.2.1 0.0.0.0/0", up},
		{"last-resort", "last.cluster.example A 203.0.113.7 203.0.113.0/24", situation{probed: true, down: []string{"192.0.2.30"}}},
		{"empty-none", "none.cluster.example A 203.0.113.7 203.0.113.0/24", situation{probed: true, down: []string{"192.0.2.31"}}},
		{"hints", "one.cluster.example HTTPS 192.0.2.1 203.0.113.0/24", up},
		{"alias", "alias.cluster.example A 203.0.113.7", up},
		{"alias-alone", "alias.cluster.example A 192.0.2.1 203.0.113.0/24", up},
		{"alias-steered-alias", "chain.cluster.example A 203.0.113.7", up},
		{"alias-steered-alone", "chain.cluster.example A 192.0.2.1 203.0.113.0/24", up},
		{"any", "www.cluster.example ANY 203.0.113.7", up},
		{"plain", "plain.cluster.example TXT 203.0.113.7 203.0.113.0/24", up},
		{"no-data", "plain.cluster.example A 203.0.113.7", up},
		{"ent", "ent.cluster.example A 203.0.113.7", up},
		{"wildcard", "a.b.wild.cluster.example A 203.0.113.7", up},
		{"referral", "a.sub.cluster.example A 203.0.113.7", up},
		{"nxdomain", "no.plain.cluster.example A 203.0.113.7", up},
		{"hidden", "lon._site.cluster.example TXT 203.0.113.7", up},
		{"not-ours", "example.org A 203.0.113.7", up},
		{"not-ready", "www.broken.example A 203.0.113.7", up},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			var out strings.Builder
			if err := ask(t, cluster(t, table, tt.situation), table, tt.question).Text(&out, false); err != nil {
				t.Fatal(err)
			}
			golden(t, tt.name+".txt", out.String())
		})
	}
}

const mapped = `$ORIGIN m.example.
$TTL 60
@   SOA ns1 hostmaster 1 3600 600 604800 60
    NS  ns1
ns1 A   192.0.2.53
www A   10.0.1.1
    A   10.0.2.1
    A   10.0.3.1
db  A   10.0.1.1
    A   10.0.2.1
    A   10.0.3.1
cdn CNAME a.cdn.example.
lon._site  TXT "v=site1; net=10.0.1.0/24; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=10.0.2.0/24; at=40.71,-74.01"
tyo._site  TXT "v=site1; net=10.0.3.0/24; at=35.68,139.69"
a._node    TXT "v=node2; target=a.cdn.example."
b._node    TXT "v=node2; target=b.cdn.example.; weight=3"
c._node    TXT "v=node2; target=c.cdn.example."
us._map    TXT "v=map1; order=lon+nyc; only=yes; country=US"
web._check TXT "v=check2; type=http"
www._steer TXT "v=steer2; policy=nearest; map=us; check=web; empty=none"
db._steer  TXT "v=steer2; policy=failover; order=lon+nyc,tyo; check=web"
cdn._steer TXT "v=steer2; pick=weighted; pool=a,b,c; check=web"
`

func TestMapsAndPools(t *testing.T) {
	table := networks(t)
	for name, tt := range map[string]struct{ owner, down string }{
		"map": {"www", ""}, "map-confined": {"www", "10.0.1.1 10.0.2.1"}, "failover-joint": {"db", ""}, "pool": {"cdn", "c.cdn.example."},
	} {
		var out strings.Builder
		snap := serve(t, mapped, table, situation{probed: true, down: strings.Fields(tt.down)})
		if err := ask(t, snap, table, tt.owner+".m.example A 192.0.2.1 203.0.113.0/24").Text(&out, false); err != nil {
			t.Fatal(err)
		}
		golden(t, name+".txt", out.String())
	}
}

// The example in the manual matches the real output.
func TestManual(t *testing.T) {
	manual, err := os.ReadFile("../../../docs/explain.md")
	if err != nil {
		t.Fatal(err)
	}
	table := networks(t)
	snap := cluster(t, table, situation{probed: true, down: []string{"198.51.100.10"}})
	r := ask(t, snap, table, "www.cluster.example A 203.0.113.7")
	shown := r.Short().Text(false) + "\n" + r.Client.Location()
	if !strings.Contains(string(manual), shown) {
		t.Errorf("docs/explain.md doesn't show this output:\n%s", shown)
	}
}

// The reported ranking is the one actually used, even beyond the precomputed sites.
func TestRankingIsGoneBy(t *testing.T) {
	const sites = 12
	table := networks(t)
	var text strings.Builder
	text.WriteString("$ORIGIN r.example.\n$TTL 60\n@ SOA ns hostmaster 1 1 1 1 1\n@ NS ns\nns A 192.0.2.53\nwww._steer TXT \"v=steer2; policy=nearest; check=none\"\n")
	for i := range sites {
		fmt.Fprintf(&text, "www A 198.18.%d.1\ns%d._site TXT \"v=site1; net=198.18.%d.0/24; at=%d,%d\"\n", i, i, i, 11*i-60, (i*101)%360-180)
	}
	for _, client := range []string{"203.0.113.7", "100.64.3.4", "100.65.0.1", "2001:db8:100::1"} {
		question := "www.r.example A " + client
		order := ask(t, serve(t, text.String(), table, situation{}), table, question).Choices[0].Ranking
		if len(order) != sites {
			t.Fatalf("%s: %d sites are ranked, want %d", client, len(order), sites)
		}
		var drained []string
		for i, k := range order {
			c := &ask(t, serve(t, text.String(), table, situation{drained: drained}), table, question).Choices[0]
			if c.Site != k.Site || len(c.Ranking) != sites || i > 0 && *k.RouteKm < *order[i-1].RouteKm {
				t.Fatalf("%s: with %v drained %s answers, want %s, of %v", client, drained, c.Site, k.Site, c.Ranking)
			}
			drained = append(drained, k.Site)
		}
	}
}

// Scripts parse the JSON output, so keys may only be added.
func TestJSON(t *testing.T) {
	table := networks(t)
	snap := cluster(t, table, situation{probed: true, down: []string{"198.51.100.10", "192.0.2.25"}})
	for name, question := range map[string]string{
		"nearest.json": "www.cluster.example A 203.0.113.7 203.0.113.0/24",
		"mail.json":    "cluster.example MX 203.0.113.7",
		"nothing.json": "example.org A 203.0.113.7",
	} {
		text, err := json.MarshalIndent(ask(t, snap, table, question), "", "  ")
		if err != nil {
			t.Fatal(err)
		}
		golden(t, name, string(text)+"\n")
		var v map[string]any
		if err := json.Unmarshal(text, &v); err != nil {
			t.Fatal(err)
		}
		if at := nullList(v); at != "" {
			t.Errorf("%s: the list %s is null", name, at)
		}
	}
	if nullList(map[string]any{"choices": []any{map[string]any{"steps": nil}}}) != "steps" {
		t.Error("a list that is null is not noticed")
	}
}

// nullList returns the key of a list that is null, or "" if there is none.
func nullList(v any) string {
	switch v := v.(type) {
	case []any:
		for _, x := range v {
			if at := nullList(x); at != "" {
				return at
			}
		}
	case map[string]any:
		for key, x := range v {
			lists := []string{"path", "types", "choices", "ranking", "steps", "in", "out", "answer", "authority", "additional"}
			if x == nil && slices.Contains(lists, key) {
				return key
			}
			if at := nullList(x); at != "" {
				return at
			}
		}
	}
	return ""
}

// A large answer is retried over TCP. A zone without steering needs no geolocation data.
func TestTruncated(t *testing.T) {
	var text strings.Builder
	text.WriteString("$ORIGIN big.example.\n$TTL 60\n@ SOA ns hostmaster 1 1 1 1 1\n@ NS ns\nns A 192.0.2.53\n")
	for i := range 200 {
		fmt.Fprintf(&text, "www A 198.18.0.%d\n", i)
	}
	r := ask(t, serve(t, text.String(), nil, situation{}), nil, "www.big.example A 192.0.2.1")
	if !r.Answer.Truncated || len(r.Answer.Answer) != 200 || r.Answer.Octets < 200*16 || r.Client.Place != nil || r.Zone.Steered {
		t.Errorf("truncated %t, %d records, %d bytes, place %v, zone %v; want all 200 over TCP, without place or steering", r.Answer.Truncated, len(r.Answer.Answer), r.Answer.Octets, r.Client.Place, r.Zone)
	}
	var out strings.Builder
	if err := r.Text(&out, false); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"serial 1, no steering", "over TCP (the UDP response was truncated)", "and 180 more: use -o json for the full list", "the zone, which has no steering"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the text lacks %q:\n%s", want, out.String())
		}
	}
}

// Terminal output differs only in colour.
func TestColour(t *testing.T) {
	table := networks(t)
	r := ask(t, cluster(t, table, situation{}), table, "www.cluster.example A 203.0.113.7")
	r.Answer.Answer[0].Data = "\x1b]0;evil\x07"
	var plain, coloured strings.Builder
	if err := r.Text(&plain, false); err != nil {
		t.Fatal(err)
	}
	if err := r.Text(&coloured, true); err != nil {
		t.Fatal(err)
	}
	if strings.ContainsAny(plain.String(), "\x1b\x07") || !strings.Contains(plain.String(), "?]0;evil?") {
		t.Errorf("control characters come through:\n%q", plain.String())
	}
	if !strings.Contains(coloured.String(), "\x1b[1mwww.cluster.example.") {
		t.Errorf("no colour:\n%q", coloured.String())
	}
	bare := coloured.String()
	for _, style := range []string{bold, dim, red, green, yellow} {
		bare = strings.ReplaceAll(bare, "\x1b["+style+"m", "")
	}
	if d := cmp.Diff(plain.String(), strings.ReplaceAll(bare, "\x1b[0m", "")); d != "" {
		t.Errorf("colour changes the text:\n%s", d)
	}
}

func TestParse(t *testing.T) {
	bad := []struct{ name, typ, client, ecs, want string }{
		{"a..b", "A", "192.0.2.1", "", "not a valid domain name"},
		{"a b", "A", "192.0.2.1", "", "not a valid domain name"},
		{strings.Repeat("a.", 128), "A", "192.0.2.1", "", "not a valid domain name"},
		{"a", "NOTHING", "192.0.2.1", "", "not a record type"},
		{"a", "AXFR", "192.0.2.1", "", "transfer"},
		{"a", "OPT", "192.0.2.1", "", "not a valid query type"},
		{"a", "A", "", "", "--client is missing"},
		{"a", "A", "192.0.2.0/24", "", "not a valid IP address"},
		{"a", "A", "fe80::1%eth0", "", "not a valid IP address"},
		{"a", "A", "192.0.2.1", "192.0.2.0/33", "not a valid prefix"},
		{"a", "A", "192.0.2.1", "here", "not a valid prefix"},
	}
	for _, tt := range bad {
		if _, err := Parse(tt.name, tt.typ, tt.client, tt.ecs); err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%v: error %v, want %s", tt, err, tt.want)
		}
	}
	good := []struct{ client, ecs, wantClient, wantECS string }{
		{"192.0.2.1", "192.0.2.77/24", "192.0.2.1", "192.0.2.0/24"},
		{"::ffff:192.0.2.1", "192.0.2.77", "192.0.2.1", "192.0.2.77/32"},
		{"2001:DB8::1", "2001:db8:1:2:3::/56", "2001:db8::1", "2001:db8:1::/56"},
		{"192.0.2.1", "0.0.0.0/0", "192.0.2.1", "0.0.0.0/0"},
	}
	for _, tt := range good {
		a, err := Parse("A.Example", "a", tt.client, tt.ecs)
		if err != nil || a.Client != netip.MustParseAddr(tt.wantClient) || a.ECS.String() != tt.wantECS || wire.NameString(a.Name) != "A.Example." {
			t.Errorf("Parse(%q, %q) = %+v, %v; want client %s and subnet %s", tt.client, tt.ecs, a, err, tt.wantClient, tt.wantECS)
		}
	}
	for text, want := range map[string]uint64{"0x0123456789abcdef": 0x0123456789abcdef, "7": 7, "0xffffffffffffffff": 1<<64 - 1} {
		if n, err := ParseDraw(text); err != nil || n != want {
			t.Errorf("draw %s: %x, %v", text, n, err)
		}
	}
	if _, err := ParseDraw("1<<64"); err == nil {
		t.Error("ParseDraw accepted 1<<64, want an error")
	}
}
