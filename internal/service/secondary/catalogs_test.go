package secondary

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/base/limit"
	"geodns/internal/base/problem"
	"geodns/internal/change/publish"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

// Regression: a restart or upgrade forgot geodns reload --force if the catalog had not been
// transferred yet.
func TestForcedCatalogSurvivesRestart(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		restart := func() {
			f.stop()
			f.start(f.Settings.Start)
		}
		served := func(name string) bool { return f.Publisher.Serving(zonefile.Apex(name)) != nil }
		relist("x", "b.")
		f.suppliers[0].dead = true
		if len(f.Force()) != 1 {
			f.t.Fatal("the catalog was not held back")
		}
		restart()
		f.suppliers[0].dead = false
		if f.pass(3 * time.Hour); served("a.") || !served("b.") {
			f.t.Fatalf("the forced catalog was not applied: %q", f.refusedCatalogs())
		}
		restart()
		if relist("x", "c."); !served("b.") {
			f.t.Error("the command also applied to a later version")
		}
	})
}

// Regression: if no new version followed geodns reload --force, the stored command disabled the
// limits for a version that came months later.
func TestStoredForceExpires(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		relist("x", "b.")
		f.suppliers[0].dead = true
		if len(f.Force()) != 1 {
			f.t.Fatal("the catalog was not held back")
		}
		f.stop()
		f.pass(25 * time.Hour)
		f.start(f.Settings.Start)
		f.suppliers[0].dead = false
		if relist("x", "c."); len(f.refusedCatalogs()) != 1 {
			f.t.Error("the old command applied to a later version")
		}
	})
}

// The consumer holds serial 100 of a member, which its suppliers then rebuild with serial 10. Only
// a reset or a handover may replace the copy (RFC 9432 4.4.1, 5.4).
func TestMemberLabels(t *testing.T) {
	suite.Slow(t)
	apex := zonefile.Apex("a.")
	relist := func(p *supplier, t *testing.T, id, coo string) {
		m := catalog.Member{Name: apex, ID: id}
		if coo != "" {
			m.Coo = zonefile.Apex(coo)
		}
		p.members[apex] = m
		p.list(t)
	}
	// killed leaves the store as a process does that dies just after it has stored a catalog.
	killed := func(f *follower, p *supplier) {
		f.stop()
		store, err := zonestore.Open(f.Settings.Start.Store, f.Log)
		if err != nil {
			f.t.Fatal(err)
		}
		v := zonestore.Version{Serial: p.catalog.Serial(), At: time.Now(), Origin: zonestore.FromTransfer}
		if err := errors.Join(store.PutContent(p.catalog.Domain(), zonestore.Current, v, zonestore.Hash{}, zonestore.RecordsOf(p.catalog)), store.Close()); err != nil {
			f.t.Fatal(err)
		}
	}
	for _, c := range []struct {
		name string
		// act stops the consumer. first is the serial right after the restart, or 0 for SERVFAIL.
		act         func(f *follower, one, two *supplier)
		first, last uint32
	}{
		{"unchanged", func(f *follower, _, _ *supplier) { f.stop() }, 100, 100},
		{"new label while stopped", func(f *follower, one, _ *supplier) { f.stop(); relist(one, f.t, "y", "") }, 100, 10},
		{"new label and killed", func(f *follower, one, _ *supplier) { relist(one, f.t, "y", ""); killed(f, one) }, 0, 10},
		{"handed over and killed", func(f *follower, one, _ *supplier) { relist(one, f.t, "x", "two."); killed(f, one) }, 100, 10},
		{"unlisted and killed", func(f *follower, one, _ *supplier) { clear(one.members); one.list(f.t); killed(f, one) }, 0, 10},
		{"no label stored", func(f *follower, _, _ *supplier) { unlabel(f, apex); f.stop() }, 100, 100},
		{"label stored by the next start", func(f *follower, one, _ *supplier) {
			unlabel(f, apex)
			f.stop()
			f.start(f.Settings.Start)
			synctest.Wait()
			relist(one, f.t, "y", "")
			killed(f, one)
		}, 0, 10},
		{"configured zones ignore labels", func(f *follower, one, _ *supplier) {
			f.stop()
			f.Settings.Start.Secondary = []config.Secondary{{Zone: "a.", Primaries: one.from()}}
			f.start(f.Settings.Start)
			synctest.Wait()
			relist(one, f.t, "y", "")
			f.pass(3 * time.Hour)
			f.stop()
		}, 100, 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			cfg := config.Default()
			cfg.Store, cfg.ShrinkLimit = filepath.Join(t.TempDir(), "geodns.db"), 0
			synctest.Test(t, func(t *testing.T) {
				f := &follower{t: t}
				for i, name := range []string{"one", "two"} {
					p := &supplier{name: name, at: netip.AddrPortFrom(netip.AddrFrom4([4]byte{192, 0, 2, byte(i)}), 53), serial: 100, members: map[wire.Domain]catalog.Member{}}
					p.list(t)
					f.suppliers = append(f.suppliers, p)
					cfg.Catalog.Consume = append(cfg.Catalog.Consume, config.Secondary{Zone: name + ".", Primaries: p.from()})
				}
				expect := func(when string, want uint32) {
					var got uint32
					if z := f.Publisher.Serving(apex); z != nil {
						got = z.Serial()
					}
					if got != want {
						t.Errorf("%s: serial %d is served, want %d", when, got, want)
					}
				}
				f.start(cfg)
				for _, p := range f.suppliers {
					synctest.Wait()
					relist(p, t, "x", "")
					f.pass(3 * time.Hour)
				}
				expect("before", 100)
				f.suppliers[0].serial, f.suppliers[1].serial = 10, 10
				c.act(f, f.suppliers[0], f.suppliers[1])
				f.start(cfg)
				expect("after the restart", c.first)
				f.pass(3 * time.Hour)
				expect("in the end", c.last)
				f.stop()
			})
		})
	}
}

// unlabel leaves a zone as layout 1.3 stored it.
func unlabel(f *follower, apex wire.Domain) {
	if err := f.store.DB.SetMembers(map[wire.Domain]zonestore.Member{apex: {}}); err != nil {
		f.t.Fatal(err)
	}
}

// withCatalog runs a test on a consumer of a catalog that lists the zone "a". relist changes the
// catalog's zones or labels and waits for the consumer to catch up.
func withCatalog(t *testing.T, test func(f *follower, relist func(label string, names ...string))) {
	cfg := config.Default()
	cfg.Store = filepath.Join(t.TempDir(), "geodns.db")
	synctest.Test(t, func(t *testing.T) {
		p := &supplier{name: "one", at: netip.MustParseAddrPort("192.0.2.1:53"), serial: 1}
		cfg.Catalog.Consume = []config.Secondary{{Zone: "one.", Primaries: p.from()}}
		f := &follower{t: t, suppliers: []*supplier{p}}
		f.start(cfg)
		defer func() { f.stop() }() // the test may restart f
		relist := func(label string, names ...string) {
			synctest.Wait()
			p.members = map[wire.Domain]catalog.Member{}
			for _, name := range names {
				p.members[zonefile.Apex(name)] = catalog.Member{Name: zonefile.Apex(name), ID: label + name[:1]}
			}
			p.list(t)
			f.pass(3 * time.Hour)
		}
		relist("x", "a.")
		test(f, relist)
	})
}

// A refused catalog explains only why the zones that it no longer lists are not refreshed.
func TestRefusedCatalogHidesOnlyDroppedZones(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		relist("x", "a.", "b.", "c.", "d.")
		relist("x", "a.")
		f.suppliers[0].dead = true
		f.pass(3 * time.Hour)
		_, warnings := problem.Lines(problem.Arrange(f.Problems(time.Now())))
		// The two zones are "a" and the catalog.
		if got := strings.Join(warnings, "\n"); !strings.Contains(got, "2 zones not refreshed") {
			f.t.Errorf("the warnings are:\n%s\nwant 2 zones not refreshed", got)
		}
	})
}

// Regression: the status did not name the zones, and also advised a transfer that would be refused again.
func TestRefusedCatalogIsOneProblem(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		relist("x", "a.", "b.", "c.")
		f.Settings.Config().Fleet.Servers = []config.Member{{Name: "ns1"}}
		relist("x", "b.")
		got := f.Problems(time.Now())
		if want := "geodns reload --force --local"; !strings.Contains(fmt.Sprint(got), want) {
			f.t.Errorf("the problems are %v, want the remedy %q", got, want)
		}
		if want := "still served here: a., c."; len(got) != 1 || !strings.Contains(got[0].Text, want) {
			f.t.Errorf("the problems are %v, want one that says %q", got, want)
		}
	})
}

func TestRefusedCatalogHidesNoLaterError(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		relist("x")
		f.suppliers[0].dead = true
		f.pass(3 * time.Hour)
		_, warnings := problem.Lines(problem.Arrange(f.Problems(time.Now())))
		if got := strings.Join(warnings, "\n"); !strings.Contains(got, "1 zone not refreshed") {
			f.t.Errorf("the warnings are:\n%s\nwant 1 zone not refreshed", got)
		}
	})
}

// Regression: changing the member labels reset all zones in a catalog, bypassing shrink-limit.
func TestCatalogResetsAll(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		if relist("y", "a."); len(f.refusedCatalogs()) != 1 || f.Reached[limit.ZonesLost].Load() == 0 {
			f.t.Error("the catalog was accepted, or the limit was not counted")
		}
	})
}

// Regression: a catalog could erase a removed local zone's updates by listing its name.
func TestCatalogListsRemovedZone(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		f.removeUpdated("v.", 7)
		f.dropSecondaries([]config.Secondary{{Zone: "v."}}, nil, func(wire.Domain) bool { return false })
		f.wantStored("dropped before any transfer", "v.", 7)
		relist("x", "a.", "v.", "w.")
		f.wantStored("listed", "v.", 7)
		if f.Publisher.Serving(zonefile.Apex("w.")) == nil {
			f.t.Error("w. is not served, want that the conflict about v. holds back no other zone")
		}
		if got := f.catalogProblems(); len(got) != 1 || got[0].Code != problem.CatalogMembersRefused {
			f.t.Errorf("the problems are %v, want one that refuses v.", got)
		}
		f.Force()
		f.pass(time.Hour)
		f.wantStored("forced", "v.", 1)
	})
}

// removeUpdated leaves a removed local zone with updates in the store.
func (f *follower) removeUpdated(name string, serial uint32) {
	apex := zonefile.Apex(name)
	local := &supplier{name: "local", serial: serial, members: map[wire.Domain]catalog.Member{apex: {}}}
	f.Publisher.Install(local.zone(f.t, apex), nil, zonestore.FromUpdate, "key", nil)
	f.Publisher.Publish([]publish.Change{{Apex: apex}})
	f.store.NoteRemoved(time.Now(), apex)
}

func (f *follower) wantStored(when, name string, serial uint32) {
	f.t.Helper()
	if z, err := f.store.DB.Zone(zonefile.Apex(name)); err != nil || z.Newest.Serial != serial {
		f.t.Errorf("%s: serial %d of %s is stored, want %d: %v", when, z.Newest.Serial, name, serial, err)
	}
}

// Regression: one geodns reload --force also let the catalog erase the updates of a later local zone.
func TestForcedReplacementAppliesOnce(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		f.removeUpdated("v.", 7)
		relist("x", "a.", "v.")
		f.Force()
		f.pass(time.Hour)
		f.wantStored("forced", "v.", 1)
		relist("x", "a.")
		f.removeUpdated("v.", 7)
		relist("x", "a.", "v.")
		f.wantStored("listed again", "v.", 7)
	})
}

// A permission that no transfer has used ends with a new local version, and with a restart. The status then asks again.
func TestUnusedReplacementEnds(t *testing.T) {
	for name, end := range map[string]func(*follower){
		"a new local version": func(f *follower) { f.removeUpdated("v.", 7); f.Refresh() },
		"a restart":           func(f *follower) { f.stop(); f.start(f.Settings.Start) },
	} {
		withCatalog(t, func(f *follower, relist func(string, ...string)) {
			f.removeUpdated("v.", 7)
			relist("x", "a.", "v.")
			f.suppliers[0].dead = true
			f.Force()
			f.pass(time.Minute)
			end(f)
			f.pass(time.Minute)
			f.suppliers[0].dead = false
			f.pass(3 * time.Hour)
			f.wantStored("after "+name, "v.", 7)
			if got := f.catalogProblems(); len(got) != 1 || got[0].Code != problem.CatalogMembersRefused {
				f.t.Errorf("after %s, the problems are %v, want one that refuses v.", name, got)
			}
			f.Force()
			f.pass(time.Hour)
			f.wantStored("forced again after "+name, "v.", 1)
		})
	}
}

// After each change to a consumed catalog, a pass over all members must find nothing left to do.
func TestJoiningMatchesFollowing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &supplier{name: "one", at: netip.MustParseAddrPort("192.0.2.1:53"), serial: 1, members: map[wire.Domain]catalog.Member{}}
		p.list(t)
		cfg, r := config.Default(), suite.Rand(t, 1)
		cfg.Store, cfg.ShrinkLimit = filepath.Join(t.TempDir(), "geodns.db"), 0
		cfg.Catalog.Consume = []config.Secondary{{Zone: "one.", Primaries: p.from()}}
		f := &follower{t: t, suppliers: []*supplier{p}}
		f.start(cfg)
		defer f.stop()
		settled := func() string {
			f.pass(time.Minute)
			zones := map[string]string{}
			for s := range f.Snapshot.Load().Zones.Each {
				settings := f.Settings.ZoneSettings(s.Domain())
				access := fmt.Sprint(settings.Access)
				settings.Access = nil // its address differs
				zones[wire.NameString(s.Apex())] = fmt.Sprint(s.Zone != nil, settings, access)
			}
			return fmt.Sprint(zones, f.owners, len(f.zones), f.catalogProblems())
		}
		for range 25 {
			apex := zonefile.Apex([]string{"a.", "b.", "c.", "d.a.", "e.one."}[r.IntN(5)])
			if p.members[apex] = (catalog.Member{Name: apex}); r.IntN(3) == 0 {
				delete(p.members, apex)
			}
			p.list(t)
			_ = f.refresher.Retransfer(p.catalog.Domain(), false)
			got := settled()
			f.Refresh()
			if want := settled(); got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
	})
}

// Regression: a zone file that was loaded while the same name joined from a catalog went out of service.
func TestFileLoadedWhileJoining(t *testing.T) {
	p := &supplier{name: "one", at: netip.MustParseAddrPort("192.0.2.1:53"), serial: 1, members: map[wire.Domain]catalog.Member{}}
	apex, dir, cfg := zonefile.Apex("a."), t.TempDir(), config.Default()
	p.members[apex] = catalog.Member{Name: apex}
	p.list(t)
	cfg.Store, cfg.Catalog.Consume = filepath.Join(t.TempDir(), "geodns.db"), []config.Secondary{{Zone: "one.", Primaries: p.from()}}
	f := &follower{t: t}
	f.start(cfg)
	defer f.stop()
	f.following.Lock()
	f.Dir = zonedir.New(dir)
	f.following.Unlock()
	added := f.readCatalog(p.catalog).Added

	f.mu.Lock() // as while another catalog version is compared
	joined := make(chan bool)
	go func() { joined <- f.joinMembers(added) }()
	time.Sleep(100 * time.Millisecond)
	if err := os.WriteFile(filepath.Join(dir, "a.zone"), []byte("@ 60 SOA a b 1 1 1 1 1\n@ 60 NS a\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(300*time.Millisecond, f.mu.Unlock)
	if err := f.load(); err != nil {
		t.Fatal(err)
	}
	<-joined

	// The passes that the load has scheduled, and a reload.
	if err := f.Follow(nil); err != nil {
		t.Fatal(err)
	}
	f.DropLeaving(false)
	if err := f.load(); err != nil || f.Publisher.Serving(apex) == nil {
		t.Errorf("the zone has a valid file, but answers SERVFAIL (%v)", err)
	}
}

func TestCatalogZoneLimit(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		for _, most := range []int{2, 3} {
			cfg := *f.Settings.Config()
			cfg.Limits.CatalogZones = most
			f.Settings.Set(&cfg, f.Settings.Zones())
			relist("x", "a.", "b.", "c.")
			if most == 2 {
				f.Force()
			} else {
				f.refresher.RetryFailed() // as a plain reload does
			}
			f.pass(time.Hour)
			served := func(name string) bool { return f.Publisher.Serving(zonefile.Apex(name)) != nil }
			if reasons := f.refusedCatalogs(); !served("a.") || served("c.") != (most == 3) || len(reasons) != 3-most || f.Reached[limit.CatalogZones].Load() == 0 {
				f.t.Errorf("limit %d: a. served: %v, c. served: %v, reasons: %q", most, served("a."), served("c."), reasons)
			}
		}
	})
}

func TestDrainLimit(t *testing.T) {
	withCatalog(t, func(f *follower, relist func(string, ...string)) {
		synctest.Wait()
		p := f.suppliers[0]
		p.serial, p.extra = p.serial+1, drainRecords(steer.MaxDrains+1)
		if relist("x", "a."); f.Reached[limit.Drains].Load() == 0 {
			f.t.Error("the limit was not counted")
		}
	})
}

func (sec *Secondary) refusedCatalogs() []string {
	reasons, _ := problem.Lines(problem.Arrange(sec.catalogProblems()))
	return reasons
}
