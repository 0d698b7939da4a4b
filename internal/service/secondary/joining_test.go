package secondary

import (
	"net/netip"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
	"geodns/tests/harness"
)

// consumerOfOneZone starts a consumer that has not yet read p's catalog, which lists apex.
func consumerOfOneZone(t *testing.T) (f *follower, p *supplier, apex wire.Domain) {
	apex = zonefile.Apex("a.")
	p = &supplier{
		name: "one", at: netip.MustParseAddrPort("192.0.2.1:53"), serial: 1,
		members: map[wire.Domain]catalog.Member{apex: {Name: apex, ID: "x"}},
	}
	p.list(t)
	cfg := config.Default()
	cfg.Store, cfg.Catalog.Consume = filepath.Join(t.TempDir(), "geodns.db"), []config.Secondary{{Zone: "one.", Primaries: p.from()}}
	f = &follower{t: t}
	f.start(cfg)
	return f, p, apex
}

// Regression: a primary that had lost its disk took a zone from a member while the catalog was adding it. The
// catalog replaced the copy by SERVFAIL, and the primary then removed the zone.
func TestJoiningKeepsTakenCopy(t *testing.T) {
	f, p, apex := consumerOfOneZone(t)
	defer f.stop()
	added := f.readCatalog(p.zone(t, zonefile.Apex("one."))).Added

	joined := make(chan bool)
	f.mu.Lock()
	go func() { joined <- f.joinMembers(added) }()
	harness.Await(t, "the zone was found absent", func() bool { return harness.Blocked("(*Secondary).claimMembers") })
	f.Publisher.Install(p.zone(t, apex), nil, zonestore.FromTransfer, "", nil)
	f.mu.Unlock()
	if !<-joined {
		t.Fatal("the member did not join")
	}
	if f.Publisher.Serving(apex) == nil {
		t.Error("the copy is no longer served")
	}
}

// Regression: a removed zone returned to the catalog. Its stored version replaced a newer copy that a
// promotion took while that version was being read.
func TestRestoringKeepsTakenCopy(t *testing.T) {
	f, p, apex := consumerOfOneZone(t)
	defer f.stop()
	stored := p.zone(t, apex)
	p.serial++
	f.Publisher.Install(p.zone(t, apex), nil, zonestore.FromTransfer, "", nil)
	f.Publisher.Restore(stored, nil)
	if serial := f.Publisher.Serving(apex).Serial(); serial != p.serial {
		t.Errorf("serial %d is served, want %d", serial, p.serial)
	}
}

// Regression: the new primary's catalog arrived in the middle of Follow, and the former primary dropped its zones.
func TestCatalogThatArrivesDuringFollowDropsNoZone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, p, apex := consumerOfOneZone(t)
		defer f.stop()
		f.suppliers = []*supplier{p}
		f.pass(time.Minute)
		cfg := *f.Settings.Config()
		cfg.Fleet.Self = "ns1"
		cfg.Fleet.Catalog = p.name + "."
		cfg.Fleet.MemberKeys = []string{""} // the supplier has no key
		f.Settings.Set(&cfg, f.Settings.Zones())
		var ownersBeforeArrival map[wire.Domain]catalog.Owner
		if got := namesOf(f.wantedSecondaries(&cfg, ownersBeforeArrival)); !got[apex] {
			t.Errorf("the secondary zones are %v, want %s among them", got, apex.String())
		}
	})
}
