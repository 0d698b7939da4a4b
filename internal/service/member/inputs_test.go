package member

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/cluster/role"
	"geodns/internal/config"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/keymgr"
	"geodns/internal/service/settings"
	"geodns/internal/steer/snapshot"
	"geodns/internal/transfer/failoverreport"
)

func served(name, text string) *snapshot.Served {
	return snapshot.Serve(failoverreport.Zone([]byte(zonefile.Apex(name)), 1, failoverreport.TextRecords([]byte(zonefile.Apex(name)), []byte(text))))
}

func tableOf(zones ...*snapshot.Served) *snapshot.Table {
	return snapshot.NewTable().With(snapshot.Change{Put: zones})
}

func newSettings(t *testing.T) *settings.Current {
	s, err := settings.New(config.Default())
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestInputs(t *testing.T) {
	zs := &zoneSet{Settings: newSettings(t), Snapshot: snapshot.NewCurrent()}
	for _, c := range []struct {
		change string
		do     func()
		want   bool
	}{
		{"nothing", func() {}, false},
		{"a new Snapshot with the same zones", func() { zs.Snapshot.Store(new(*zs.Snapshot.Load())) }, false},
		{"a new zone", func() { zs.Snapshot.Store(&snapshot.Snapshot{Zones: tableOf(served("a.", "x"))}) }, true},
		{"a reload", func() { zs.Settings.Set(config.Default(), zs.Settings.Zones()) }, true},
		{"a new catalog", func() { zs.Settings.Set(zs.Settings.Config(), zs.Settings.Zones().With(nil)) }, true},
		{"a promotion", func() { zs.Settings.SetRole(role.State{Phase: role.Writing}) }, true},
	} {
		before := zs.inputs()
		c.do()
		if got := zs.inputs() != before; got != c.want {
			t.Errorf("after %s, the inputs differ: %t, want %t", c.change, got, c.want)
		}
	}
}

func TestDigestOf(t *testing.T) {
	var cache snapshot.Summaries[uint64]
	a, b := served("a.", "x"), served("b.", "y")
	own := digestOf(tableOf(a, b), &cache)
	for _, c := range []struct {
		name  string
		zones *snapshot.Table
		want  bool
	}{
		{"the same zones", tableOf(served("b.", "y"), served("a.", "x")), true},
		{"a missing zone", tableOf(a), false},
		{"an expired zone", tableOf(a, snapshot.Unavailable(b.Domain())), false},
		{"other records under the same serial", tableOf(a, served("b.", "z")), false},
		{"swapped records", tableOf(served("a.", "y"), served("b.", "x")), false},
	} {
		if got := digestOf(c.zones, &cache) == own; got != c.want {
			t.Errorf("with %s, the digests agree: %t, want %t", c.name, got, c.want)
		}
	}
}

func TestKeysAreSentAgainAfterAChange(t *testing.T) {
	holding := func(tags string, e keymgr.Edition) *holdings {
		return &holdings{byZone: func() map[wire.Domain]keymgr.Holding {
			return map[wire.Domain]keymgr.Holding{zonefile.Apex("a."): {Tags: tags, Edition: e}}
		}}
	}
	first := keymgr.Edition{Step: 1}
	have := holding("13+1", first)
	for _, c := range []struct {
		change string
		report keyReport
		have   *holdings
		want   []wire.Domain
	}{
		{"nothing", keyReport{Boot: 1}, have, nil},
		{"a change that needs no key", keyReport{Boot: 1}, holding("13+1", first), nil},
		{"a step", keyReport{Boot: 1}, holding("13+1", keymgr.Edition{Step: 2}), []wire.Domain{zonefile.Apex("a.")}},
		{"progress", keyReport{Boot: 1}, holding("13+1", keymgr.Edition{Step: 1, Progress: 1}), []wire.Domain{zonefile.Apex("a.")}},
		{"a new key", keyReport{Boot: 1}, holding("13+1 13+2", first), []wire.Domain{zonefile.Apex("a.")}},
		{"a restart of the signer", keyReport{Boot: 2}, have, []wire.Domain{zonefile.Apex("a.")}},
		{"the loss of its keys", keyReport{Boot: 1, Lacks: true}, have, []wire.Domain{zonefile.Apex("a.")}},
	} {
		sg := &signers{Settings: newSettings(t), Keys: new(keymgr.KeyKeeper)}
		sg.peers = map[string]*signer{"ns2": {boot: 1, stored: have.byZone()}}
		sg.nextParcel("ns2", keyReport{Boot: 1}, have)
		if _, got := sg.nextParcel("ns2", c.report, c.have); !slices.Equal(got, c.want) {
			t.Errorf("after %s, the keys of %q are sent, want %q", c.change, got, c.want)
		}
		if got, want := sg.peers["ns2"].behind, c.want != nil && c.change != "progress"; got != want {
			t.Errorf("after %s, --wait-safe waits: %t, want %t", c.change, got, want)
		}
	}
}

func TestMirrors(t *testing.T) {
	ns2, ns3, a := netip.MustParseAddrPort("192.0.2.2:53"), netip.MustParseAddrPort("192.0.2.3:53"), served("a.", "x")
	for _, c := range []struct {
		name    string
		member  netip.AddrPort
		version *snapshot.Served
		age     time.Duration
		want    bool
	}{
		{"the compared version", ns2, a, 0, true},
		{"another member", ns3, a, 0, false},
		{"a later version", ns2, served("a.", "y"), 0, false},
		{"a new zone", ns2, served("b.", "x"), 0, false},
		{"an old comparison", ns2, a, time.Minute, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			var dg digests
			dg.agreed.Store(&agreement{tableOf(a), []netip.AddrPort{ns2}, time.Now().Add(-c.age)})
			if got := dg.isMirror(c.member, c.version.Zone); got != c.want {
				t.Errorf("isMirror() for %s = %t, want %t", c.name, got, c.want)
			}
		})
	}
}
