package admin

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"geodns/internal/base/humanize"
	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/settings"
	"geodns/internal/status/overview"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
	"geodns/tests/harness"
)

// Collecting many names uses bounded memory and keeps the ones that sort first.
func TestNames(t *testing.T) {
	n := names{limit: 10}
	for i := range 1000 {
		n.add(control.Name{Zone: "z.", Name: fmt.Sprintf("n%03d.", (i*617)%1000)})
		if len(n.list) > 20 {
			t.Fatalf("the list keeps %d names, want at most 20", len(n.list))
		}
	}
	for i, x := range n.first() {
		if x.Name != fmt.Sprintf("n%03d.", i) {
			t.Errorf("name %d is %s, want the names in order", i, x.Name)
		}
	}
	if len(n.list) != 10 {
		t.Errorf("%d are kept, want 10", len(n.list))
	}
}

// A truncated list of names must be the start of the full one, in whatever order they are visited.
func TestTruncatedNames(t *testing.T) {
	k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
	serveText(t, publish.New(k, publish.Options{}), "a.example.", "$GENERATE 1-9 n$ A 192.0.2.1\n$GENERATE 1-9 n$._steer TXT "+`"\"v=steer2; check=none\""`)
	z := k.Snapshot().Zones.Named(zonefile.Apex("a.example."))
	listed := func(limit int) (n control.Nodes) {
		list := newNameList(limit)
		for _, r := range slices.Backward(z.Steering.Rules()) {
			list.visit("a.example.", z, r, &report.CensusOf(z.Steering, r, nil, steer.NewChooser())[0], control.NameWhole, nil)
		}
		list.addTo(&n)
		return n
	}
	if got, all := listed(2), listed(100); got.NamesAll != 9 || !reflect.DeepEqual(got.Names, all.Names[:2]) {
		t.Errorf("got %v of %d, want the first two of %v", got.Names, got.NamesAll, all.Names)
	}
}

// The status lists the most urgent failovers, and allocates little for the other zones.
func TestStatusOfManyZones(t *testing.T) {
	const zones, budget = 1000, 22
	k := conditions.New(snapshot.NewCurrent(), conditions.Options{})
	p := publish.New(k, publish.Options{})
	for i := range zones {
		serveText(t, p, fmt.Sprintf("z%d.example.", i), `db A 192.0.2.1
db A 192.0.2.2
lon._site TXT "v=site1; net=192.0.2.1/32`+map[int]string{499: "; drain=yes"}[i]+`"
nyc._site TXT "v=site1; net=192.0.2.2/32"
db._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=none"`)
	}
	full, _ := k.UrgentSteps(zones)
	if got, all := k.UrgentSteps(3); all != zones || got[0].Zone != "z499.example." || !slices.Equal(got, full[:3]) {
		t.Errorf("UrgentSteps(3) = %v of %d, want the first 3 of %d, beginning with z499.example.", got, all, zones)
	}
	in := overview.Input{Snapshot: k.Snapshot(), Status: &control.Status{}, Meter: &overview.Meter{}}
	if n := testing.AllocsPerRun(5, func() { k.UrgentSteps(3); overview.Incidents(&in) }) / zones; n > budget {
		t.Errorf("%v allocations per zone, want at most %d", n, budget)
	}
}

func serveText(t *testing.T, p *publish.Publisher, name, text string) {
	b := zone.NewBuilder()
	text = "$ORIGIN " + name + "\n$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns\n" + text + "\n"
	_, _ = zonefile.Parse(strings.NewReader(text), zonefile.Options{}, func(rr *wire.RR, _ zonefile.Pos) error {
		b.Add(rr)
		return nil
	}, func(f zonefile.Finding) {})
	z, problems := b.Finish()
	if z == nil {
		t.Fatalf("cannot build the zone: %v", problems)
	}
	p.Restore(z, nil)
}

// Regression: a panic while preparing the page's graphs stopped the name server.
func TestSamplerSurvivesPanic(t *testing.T) {
	var log harness.Output
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	(&trafficSampler{Log: slog.New(slog.NewTextHandler(&log, nil))}).measureTraffic(ctx) // it has no server
	if !strings.Contains(log.String(), "sampler-panicked") {
		t.Errorf("the log is %q, want sampler-panicked", &log)
	}
}

// Lists of zones are truncated unless all is set.
func TestPeersAreTruncated(t *testing.T) {
	cfg := &config.Config{Transfer: config.Transfer{Notify: []config.Target{{Addr: netip.MustParseAddrPort("[2001:db8::1]:53")}}}}
	current, err := settings.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	parts := &service.Parts{Settings: current, Snapshot: snapshot.NewCurrent()}
	store := &persist.Store{Parts: parts}
	if err := store.Open(); err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	pr := &peerReader{Settings: current, Primary: primary.New(parts, store, nil)}
	parts.Publisher = publish.New(conditions.New(parts.Snapshot, conditions.Options{}), publish.Options{Served: pr.Primary.Served})
	for i := range 30 {
		serveText(t, parts.Publisher, fmt.Sprintf("z%d.", i), "")
	}
	for all, want := range map[bool]int{false: humanize.MaxListed, true: 30} {
		p := pr.Peers(all)
		if one := p.Peers[0]; one.Address != "[2001:db8::1]:53" || one.Unknown != 30 || len(one.List) != want || one.ListAll != 30 || one.List[0].Serial != nil {
			t.Errorf("peers with all=%v: %+v, want %d of 30 unknown zones listed", all, p, want)
		}
	}
}
