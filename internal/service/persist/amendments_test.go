package persist

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/steertxt"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health/probe"
	"geodns/internal/service"
	"geodns/internal/service/settings"
	"geodns/internal/steer"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/monitor/monitortest"
	"geodns/internal/steer/snapshot"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

// restored lists everything that a restart would read from the store.
func restored(t *testing.T, d *stateStore) (lines []string) {
	add := func(values ...any) {
		text, _ := json.Marshal(values)
		lines = append(lines, string(text))
	}
	all, err := (&stateStore{Store: d.Store}).Load()
	verdicts, _ := d.DB.Verdicts()
	commands, _ := d.DB.Entries()
	if err != nil || d.Errors() > 0 {
		t.Fatal("the store failed: ", err)
	}
	add(commands)
	for _, v := range verdicts {
		add(v)
	}
	for name, pasts := range all.Recall() {
		one := steer.Remember(map[string][]*steer.RuleState{name: pasts})
		add(one.Zones)
		for _, rr := range slices.Concat(one.Lent...) {
			add(name, rr)
		}
	}
	slices.Sort(lines)
	return lines
}

// changeState changes or removes one of several zones, the zone that they refer to, or a drain.
func changeState(t *testing.T, d *stateStore, r *rand.Rand, act int) {
	name := fmt.Sprintf("z%d.", r.IntN(8))
	switch apex := zonefile.Apex(name); act {
	case 0:
		serveText(t, d.Publisher, "sites.", fmt.Sprintf(`c%d._check TXT "v=check2; type=tcp; port=%d; fall=1; rise=1"`, r.IntN(3)/2, 80+r.IntN(3)))
	case 1:
		d.Publisher.Publish([]publish.Change{{Apex: apex, Vacant: r.IntN(2) == 0}})
	case 2:
		d.Conditions.ForgetSteps(apex)
	case 3:
		serveText(t, d.Publisher, name, "")
	case 4:
		_, _ = d.Conditions.Drain(conditions.DrainOrder{Name: fmt.Sprint("10.0.0.", r.IntN(16)), For: 20 * time.Second})
	default:
		serveText(t, d.Publisher, name, fmt.Sprintf("db A 10.0.0.%d\ndb A 10.0.0.%d\n"+
			`db._steer TXT "v=steer2; policy=failover; order=10.0.0.%[1]d,10.0.0.%[2]d; failback=manual; with=sites.; check=c0"`, r.IntN(8), 8+r.IntN(8)))
	}
}

// A snapshot and its amendments must restore the same state as a new snapshot.
func TestAmendmentsMatchSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d *stateStore
		log := slog.New(slog.DiscardHandler)
		var up atomic.Uint32
		m := monitor.New(monitor.Options{
			Log: log, MaxInFlight: 64, Changed: func() { d.Conditions.ApplyVerdicts() },
			Prober: monitortest.Prober(func(_ context.Context, k monitor.Key, _ *steertxt.Check) probe.Result {
				return probe.Result{OK: up.Load()>>k.Addr.As4()[3]&1 == 1}
			}),
		})
		d = testState(t, log, m)
		d.Conditions = conditions.New(snapshot.NewCurrent(), conditions.Options{Health: probed{m}, Store: d})
		d.Publisher = publish.New(d.Conditions, publish.Options{Health: d.monitor})
		go d.monitor.Run(t.Context())
		d.Conditions.EndStartup()
		go d.Conditions.Run(t.Context())
		r, amendments := suite.Rand(t, 1), 0
		for round := range 60 {
			for range 3 {
				if changeState(t, d, r, r.IntN(9)); r.IntN(5) == 0 {
					up.Store(r.Uint32() | r.Uint32())
					time.Sleep(8 * time.Second)
				}
				synctest.Wait()
				d.Conditions.Save()
			}
			parts, _ := d.DB.Memory()
			amendments += len(parts) - 1
			got := restored(t, d)
			d.Conditions.SaveAll()
			if diff := cmp.Diff(restored(t, d), got); diff != "" {
				t.Fatalf("round %d (-snapshot +amended):\n%s", round, diff)
			}
		}
		if amendments < 40 {
			t.Errorf("only %d writes were amendments", amendments)
		}
	})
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
	p.Install(z, nil, zonestore.FromTransfer, "", nil)
}

func testState(t *testing.T, log *slog.Logger, m *monitor.Monitor) *stateStore {
	cfg := &config.Config{Store: filepath.Join(t.TempDir(), "geodns.db")}
	db, err := zonestore.Open(cfg.Store, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return &stateStore{Store: &Store{Parts: &service.Parts{Log: log, Settings: &settings.Current{Start: cfg}}, DB: db}, monitor: m}
}

// probed implements conditions.Health.
type probed struct{ *monitor.Monitor }

func (probed) Isolated() bool { return false }
