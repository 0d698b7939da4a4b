package secondary

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"geodns/internal/base/limit"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service"
	"geodns/internal/service/persist"
	"geodns/internal/service/settings"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer/fetch"
	"geodns/internal/transfer/refresh"
	"geodns/tests/harness/suite"
)

// supplier is a fake primary with a catalog. It needs no lock, because no requests arrive while the
// test clock is stopped.
type supplier struct {
	name    string
	at      netip.AddrPort
	dead    bool
	vacant  bool   // member zones return SERVFAIL
	serial  uint32 // shared by all its zones
	catalog *zone.Zone
	members map[wire.Domain]catalog.Member
	extra   []wire.RR // added to member zones
}

func (p *supplier) from() []config.Primary { return []config.Primary{{Addr: p.at}} }

func (p *supplier) list(t *testing.T) {
	t.Helper()
	var members []catalog.Member
	for _, m := range p.members {
		members = append(members, m)
	}
	var err error
	if p.catalog, _, err = catalog.Make(p.catalog, zonefile.Apex(p.name+"."), 0, members); err != nil {
		t.Fatal(err)
	}
}

// zone returns the supplier's version of a zone, or nil if it has none.
func (p *supplier) zone(t *testing.T, apex wire.Domain) *zone.Zone {
	if apex == zonefile.Apex(p.name+".") {
		return p.catalog
	}
	if _, ok := p.members[apex]; !ok {
		return nil
	}
	b := zone.NewBuilder()
	soa := []byte{0, 0, 0, 0, byte(p.serial >> 8), byte(p.serial), 0, 0, 14, 16, 0, 0, 2, 88, 0, 9, 58, 128, 0, 0, 0, 60}
	for _, rr := range []wire.RR{{Type: wire.TypeSOA, Data: soa}, {Type: wire.TypeNS, Data: []byte{0}}, {Type: wire.TypeTXT, Data: wire.AppendText(nil, p.name)}} {
		rr.Owner, rr.TTL = []byte(apex), 60
		if p := b.Add(&rr); p != nil {
			t.Errorf("cannot add a record at the apex: %v", p)
		}
	}
	for _, rr := range p.extra {
		if p := b.Add(&rr); p != nil {
			t.Errorf("cannot add an extra record: %v", p)
		}
	}
	z, _ := b.Finish()
	return z
}

// follower is a secondary that has a store but no sockets.
type follower struct {
	*Secondary
	t         *testing.T
	suppliers []*supplier
	stop      func()
	log       bytes.Buffer // has the warnings and errors
	turns     atomic.Int64 // shows the race detector that the test and the requests take turns
}

// pass lets time pass, in which the suppliers are asked.
func (f *follower) pass(d time.Duration) {
	f.turns.Add(1)
	synctest.Sleep(d)
}

// supplied replaces the network by a follower's suppliers.
type supplied struct {
	copies
	f *follower
}

func (s supplied) Serial(_ context.Context, p fetch.Primary, apex wire.Domain) (fetch.SOAResult, error) {
	z, err := s.f.ask(p, apex)
	if err != nil {
		return fetch.SOAResult{}, err
	}
	return fetch.SOAResult{Serial: z.Serial()}, nil
}

func (s supplied) Fetch(_ context.Context, p fetch.Primary, apex wire.Domain, _ *zone.Zone, _ func()) (*fetch.Result, error) {
	z, err := s.f.ask(p, apex)
	if err != nil {
		return nil, s.excuse(apex, err)
	}
	return &fetch.Result{Serial: z.Serial(), Zone: z, Kind: fetch.KindAXFR}, nil
}

func (f *follower) start(cfg *config.Config) {
	current, err := settings.New(cfg)
	if err != nil {
		f.t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(&f.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	parts := &service.Parts{Log: log, Settings: current, Reached: new(limit.Counts), Snapshot: snapshot.NewCurrent(), Dir: zonedir.New(f.t.TempDir())}
	store := &persist.Store{Parts: parts}
	if err := store.Open(); err != nil || store.Writable() != nil {
		f.t.Fatal("cannot open the store:", err, store.Err)
	}
	sec := New(parts, store)
	sec.refresher = refresh.New(sec.refreshOptions(supplied{copies{sec}, f}))
	f.Secondary = sec
	sec.Conditions = conditions.New(sec.Snapshot, conditions.Options{})
	sec.Publisher = publish.New(sec.Conditions, publish.Options{Store: store.DB, Rules: current, Served: func(z *zone.Zone) {
		if store.Served(z.Domain()); current.Secondary(z.Domain()) {
			sec.Served(z)
		}
	}})
	sec.Restore()
	store.PreviousZones()
	if err := sec.Follow(cfg); err != nil {
		f.t.Fatal(err)
	}
	sec.DropLeaving(false)
	ctx, cancel := context.WithCancel(f.t.Context())
	var work sync.WaitGroup
	sec.Start(ctx, &work, new(sync.Mutex))
	f.stop = func() {
		f.turns.Add(1)
		cancel()
		work.Wait()
		store.Close()
	}
}

// load publishes the changed zone files, as package files does.
func (f *follower) load() error {
	results, err := f.Dir.Scan(zonedir.ScanOptions{})
	if err = cmp.Or(err, f.TakeOver(results)); err == nil && len(results) > 0 {
		f.Publisher.Publish([]publish.Change{results[0].Change()})
	}
	return err
}

func (f *follower) ask(p fetch.Primary, apex wire.Domain) (*zone.Zone, error) {
	time.Sleep(time.Millisecond)
	f.turns.Add(1)
	for _, s := range f.suppliers {
		if s.at != p.Addr {
			continue
		}
		if _, listed := s.members[apex]; listed && s.vacant {
			return nil, &fetch.Error{Cause: fetch.Denied, Rcode: wire.RcodeServFail, From: p.Addr, Apex: apex, Problem: "the primary answers SERVFAIL"}
		}
		if z := s.zone(f.t, apex); z != nil && !s.dead {
			return z, nil
		}
	}
	return nil, &fetch.Error{Cause: fetch.Denied, From: p.Addr, Apex: apex, Problem: "the primary answers REFUSED"}
}

// TestFollowingInAnyOrder applies random events to a server that consumes two catalogs. It must end
// up like a freshly started server, serving exactly the listed zones, each with its supplier's
// data.
func TestFollowingInAnyOrder(t *testing.T) {
	suite.Slow(t)
	const runs = 12 // kept low because each run writes a store to disk
	type act struct {
		what  string
		which int
	}
	all := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) act {
		return act{rapid.SampledFrom([]string{
			"list", "list", "unlist", "another label", "hand over", "change", "rebuild", "die", "return",
			"follow one", "follow both", "by hand", "a second", "an hour", "ten days", "restart",
		}).Draw(t, "what"), rapid.IntRange(0, 3).Draw(t, "which")}
	}), 5, 25)
	r := suite.Rand(t, 0)
	for range runs {
		list := all.Example(r.Int())
		var acts []string
		var which []int
		for _, a := range list {
			acts, which = append(acts, a.what), append(which, a.which)
		}
		if wrong := followInOrder(t, acts, which); wrong != "" {
			t.Fatalf("%s after the acts %v", wrong, list)
		}
	}
}

func followInOrder(t *testing.T, acts []string, which []int) (wrong string) {
	store := filepath.Join(t.TempDir(), "geodns.db")
	synctest.Test(t, func(t *testing.T) {
		f := &follower{t: t}
		for i, name := range []string{"one", "two"} {
			f.suppliers = append(f.suppliers, &supplier{name: name, at: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53), serial: 10, members: map[wire.Domain]catalog.Member{}})
			f.suppliers[i].list(t)
		}
		configured := func(direct *supplier, consume ...*supplier) *config.Config {
			cfg := config.Default()
			cfg.Store, cfg.ShrinkLimit = store, 0
			for _, p := range consume {
				cfg.Catalog.Consume = append(cfg.Catalog.Consume, config.Secondary{Zone: p.name + ".", Primaries: p.from()})
			}
			if direct != nil {
				cfg.Secondary = []config.Secondary{{Zone: "a.", Primaries: direct.from()}}
			}
			return cfg
		}
		cfg := configured(nil, f.suppliers...)
		f.start(cfg)
		for i, act := range acts {
			p, other := f.suppliers[which[i]%2], f.suppliers[1-which[i]%2]
			apex := zonefile.Apex([]string{"a.", "b."}[which[i]/2])
			m, listed := p.members[apex]
			switch act {
			case "list":
				p.members[apex] = catalog.Member{Name: apex, ID: "x" + string(apex)[1:2]}
			case "unlist":
				delete(p.members, apex)
			case "another label":
				if m.ID += "y"; listed {
					p.members[apex] = m
				}
			case "hand over":
				if m.Coo = zonefile.Apex(other.name + "."); listed {
					p.members[apex] = m
				}
			case "change":
				p.serial++
			case "rebuild":
				p.serial = 1 + p.serial/2
			case "die", "return":
				p.dead = act == "die"
			case "follow one":
				cfg = configured(nil, p)
			case "follow both":
				cfg = configured(nil, f.suppliers...)
			case "by hand":
				cfg = configured(p, f.suppliers...)
			case "a second":
				f.pass(time.Second)
			case "an hour":
				f.pass(time.Hour)
			case "ten days":
				f.pass(10 * 24 * time.Hour)
			case "restart":
				f.stop()
				f.start(cfg)
			}
			p.list(t)
			if err := f.Reconfigure(cfg); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		f.pass(time.Second) // a transfer in flight must not get the final serial from its old supplier
		for _, p := range f.suppliers {
			p.dead, p.serial = false, 1000
		}
		f.pass(3 * time.Hour) // long enough to refresh the catalogs and then all zones
		for _, name := range []string{"a.", "b."} {
			if text := f.judge(cfg, name); text != "" {
				wrong = name + " " + text
			}
		}
		f.stop()
	})
	return wrong
}

// judge describes any problem with how a zone is served.
func (f *follower) judge(cfg *config.Config, name string) string {
	apex := zonefile.Apex(name)
	var from []string // suppliers whose data is acceptable
	direct := len(cfg.Secondary) > 0 && cfg.Secondary[0].Zone == name
	for _, p := range f.suppliers {
		_, has := p.members[apex]
		follows := cfg.Consumes(p.name + ".")
		if direct {
			follows = cfg.Secondary[0].Primaries[0].Addr == p.at
		}
		if has && follows {
			from = append(from, p.name)
		}
	}
	s := f.Snapshot.Load().Zones.Named(apex)
	switch {
	case s == nil && len(from) == 0, direct && len(from) == 0:
		return "" // a configured zone missing from its primary keeps its old data or returns SERVFAIL
	case s == nil:
		return "is not served, though it is listed"
	case len(from) == 0:
		return "is served, though nobody lists it"
	case s.Zone == nil:
		return "is SERVFAIL"
	}
	set, _ := s.Zone.ApexNode().Set(wire.TypeTXT)
	if s.Zone.Serial() != 1000 || !strings.Contains(strings.Join(from, " "), string(set.Records[len(set.Records)-3:])) {
		return fmt.Sprintf("is served with serial %d and %q, and should come from %s", s.Zone.Serial(), set.Records, from)
	}
	return ""
}

// Regression: a zone moved to a catalog whose primary was down and had lower serials. If the server
// restarted before that primary responded, it kept the old primary's data.
func TestHandedOverBeforeRestart(t *testing.T) {
	store := filepath.Join(t.TempDir(), "geodns.db")
	synctest.Test(t, func(t *testing.T) {
		f := &follower{t: t}
		cfg, apex := config.Default(), zonefile.Apex("a.")
		cfg.Store = store
		for i, name := range []string{"one", "two"} {
			p := &supplier{name: name, at: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53), members: map[wire.Domain]catalog.Member{}}
			p.list(t)
			f.suppliers = append(f.suppliers, p)
			cfg.Catalog.Consume = append(cfg.Catalog.Consume, config.Secondary{Zone: name + ".", Primaries: p.from()})
		}
		one, two := f.suppliers[0], f.suppliers[1]
		one.serial, two.serial = 100, 10
		serial := func() uint32 {
			if z := f.Publisher.Serving(apex); z != nil {
				return z.Serial()
			}
			return 0
		}
		f.start(cfg)
		for _, p := range f.suppliers {
			p.members[apex] = catalog.Member{Name: apex, ID: "x"}
			p.list(t)
			f.pass(3 * time.Hour)
		}
		if serial() != 100 {
			t.Fatalf("serial %d is served before the handover, want 100", serial())
		}
		one.members[apex] = catalog.Member{Name: apex, ID: "x", Coo: zonefile.Apex("two.")}
		one.list(t)
		two.dead = true
		f.pass(3 * time.Hour)
		f.stop()
		f.start(cfg)
		two.dead = false
		f.pass(3 * time.Hour)
		if serial() != 10 {
			t.Errorf("handed over to a supplier with serial 10, and %d is served", serial())
		}
		f.stop()
	})
}

// Regression: a reload that promoted a secondary raced with a catalog update. The old configuration
// was applied after the new one, so the zone's file was rejected.
func TestOlderConfigurationFollowsNewer(t *testing.T) {
	f := &follower{t: t}
	before, after := config.Default(), config.Default()
	before.Store = filepath.Join(t.TempDir(), "geodns.db")
	before.Secondary = []config.Secondary{{Zone: "a.", Primaries: []config.Primary{{Addr: netip.MustParseAddrPort("192.0.2.1:53")}}}}
	f.start(before)
	f.stop() // the test applies the catalogs itself
	var both sync.WaitGroup
	f.following.Lock()
	for _, cfg := range []*config.Config{after, nil} {
		both.Go(func() {
			if err := f.Follow(cfg); err != nil {
				t.Error(err)
			}
		})
		time.Sleep(10 * time.Millisecond) // makes the calls run in this order
	}
	f.following.Unlock()
	both.Wait()
	if f.Settings.Secondary(zonefile.Apex("a.")) {
		t.Error("the zone is still a secondary zone, as in the older configuration")
	}
}
