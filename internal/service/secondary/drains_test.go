package secondary

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"sync"
	"testing"

	"geodns/internal/change/publish"
	"geodns/internal/config"
	"geodns/internal/dns/catalog"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zone"
	"geodns/internal/dns/zonefile"
	"geodns/internal/zonestore"
	"geodns/tests/harness/suite"
)

// Regression: a server that stepped back applied the drains of its own version after those of a
// transfer, and went on answering with a drained node.
func TestOlderDrainsNeverReplaceNewer(t *testing.T) {
	suite.Slow(t)
	apex := zonefile.Apex("a.")
	p := &supplier{name: "one", at: netip.MustParseAddrPort("192.0.2.1:53"), members: map[wire.Domain]catalog.Member{apex: {}}}
	withDrains := func(n int) *zone.Zone {
		p.serial, p.extra = p.serial+1, drainRecords(n)
		return p.zone(t, apex)
	}
	cfg := config.Default()
	cfg.Store, cfg.Secondary = filepath.Join(t.TempDir(), "geodns.db"), []config.Secondary{{Zone: "a.", Primaries: p.from()}}
	f := &follower{t: t}
	f.start(cfg)
	defer f.stop()

	for _, c := range []struct {
		name   string
		change func()
		want   int
	}{
		{"a transfer", func() { f.Publisher.Install(withDrains(1), nil, zonestore.FromTransfer, "", nil) }, 1},
		{"the zone's removal", func() { f.Publisher.Publish([]publish.Change{{Apex: apex}}); f.endDrains("a.") }, 0},
	} {
		for range 10 {
			f.Publisher.Install(withDrains(500), nil, zonestore.FromTransfer, "", nil) // slow to apply
			whileRepeating(func() { f.ApplyDrains(apex) }, c.change)
			if _, foreign := f.Conditions.Drains(); len(foreign) != c.want {
				t.Errorf("%d drains after %s, want %d", len(foreign), c.name, c.want)
				break
			}
		}
	}
}

// whileRepeating runs once while several goroutines repeat another function.
func whileRepeating(repeated, once func()) {
	var started, running sync.WaitGroup
	done := make(chan struct{})
	for range 4 {
		started.Add(1)
		running.Go(func() {
			for started.Done(); ; repeated() {
				select {
				case <-done:
					return
				default:
				}
			}
		})
	}
	started.Wait()
	once()
	close(done)
	running.Wait()
}

func drainRecords(n int) (list []wire.RR) {
	text := wire.AppendText(nil, "v=state1; drain; from=2026-01-01T00:00:00Z")
	for i := range n {
		list = append(list, wire.RR{Owner: []byte(zonefile.Apex(fmt.Sprintf("d%d._state.a.", i))), Type: wire.TypeTXT, Data: text})
	}
	return list
}
