package admin

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/dnsclient"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/cached"
	"geodns/internal/operate/overview"
	"geodns/internal/owners/versions"
	"geodns/internal/server"
)

// versionsShown limits the versions per zone in the status page's list of recent changes.
const versionsShown = 3

// Overview returns the data for the status page.
func (ad *Admin) Overview() control.Overview {
	reported := ad.critical.fetchReports()
	in := ad.overviewInput(new(ad.status(false)))
	in.Reported = reported
	o := overview.Build(in)
	o.Notes = ad.probeNotes(in.World)
	return o
}

func (ad *Admin) overviewInput(s *control.Status) *overview.Input {
	in := &overview.Input{
		Server: ad.Settings.Start.ServerName(), CLI: control.CLI{Program: os.Args[0]},
		World: ad.World.Load(), Status: s, Peers: ad.secondaries(false), Now: time.Now(),
		Target: func(slot uint32) control.Target { return TargetOf(new(ad.Monitor.Target(slot))) },
		Zones:  ad.zonesIn, Versions: ad.newestVersions, Journal: ad.Journal, Meter: &ad.meter, Reports: ad.drainReports(),
		Own: ad.Settings.OwnAddresses(), Secondaries: ad.secondariesOf, Ask: ad.askSecondary, LookedUp: ad.Primary.LookedUp,
		PrimaryOf: ad.Settings.PrimaryOf, Catalog: ad.Settings.Config().Fleet.Catalog, OnlyFromNS: ad.Primary.OnlyFromNS,
		Copies: func() (list []*control.TransferStatus) {
			for _, z := range ad.Secondary.Zones(func([]byte) bool { return true }) {
				list = append(list, z.Copy)
			}
			return list
		},
	}
	in.Empty = ad.EmptyNames(in.World)
	if ad.Settings.Start.Control != config.Default().Control {
		in.CLI.Socket = ad.Settings.Start.Control
	}
	return in
}

// zonesIn returns the status of the named zones.
func (ad *Admin) zonesIn(names map[string]bool) []control.Zone {
	apexes := map[string]bool{}
	for name := range names {
		apexes[zonefile.Apex(name)] = true
	}
	want := func(apex []byte) bool { return apexes[string(apex)] }
	list := append(ad.Files.ZoneList(func(s *zonedir.State) bool { return names[s.Zone] }), ad.Secondary.Zones(want)...)
	return ad.withNotified(append(list, ad.generatedZones(list, want)...))
}

// newestVersions returns a zone's newest stored versions. Unlike History, it doesn't wait for writes.
func (ad *Admin) newestVersions(name string) (list []control.Version) {
	if ad.Store.DB == nil || name == "" {
		return nil
	}
	stored, _ := ad.Store.DB.History([]byte(zonefile.Apex(name)), versionsShown) // store errors are reported separately
	for i := range stored {
		list = append(list, versions.Describe(&stored[i], false))
	}
	return list
}

// measureTraffic samples the traffic counters every second until ctx is cancelled.
func (ad *Admin) measureTraffic(ctx context.Context) {
	var logged sync.Once
	ad.sampleTraffic(&logged)
	for due.Rest(ctx, time.Second) {
		ad.sampleTraffic(&logged)
	}
}

// sampleTraffic records one reading. A panic only leaves a gap in the graphs.
func (ad *Admin) sampleTraffic(logged *sync.Once) {
	defer func() {
		if cause := recover(); cause != nil {
			logged.Do(func() {
				ad.Log.Error("panic while sampling traffic; the status page may have gaps (logged only once)",
					"event", "sampler-panicked", "cause", cause, "stack", string(debug.Stack()))
			})
		}
	}()
	c := ad.Server.Counters()
	r := overview.Reading{
		At: time.Now(), Rcodes: c.ByRcode(), Bounds: server.DurationBounds(),
		Limited: c[server.RateLimited], Dropped: c[server.ReceiveDropped],
		Queries: c[server.UDP4Queries] + c[server.UDP6Queries] + c[server.TCP4Queries] + c[server.TCP6Queries],
	}
	r.Durations, _ = c.Durations(server.OverUDP)
	tcp, _ := c.Durations(server.OverTCP)
	for i, n := range tcp {
		r.Durations[i] += n // add the TCP counts to the UDP counts
	}
	ad.meter.Record(r, ad.clients.observe(r.At, ad.Server.Samples, ad.isKnownSource))
}

// ledgerFile returns the path of the ledger's file, which is next to the store, or "" without a store.
func (ad *Admin) ledgerFile() string {
	if ad.Store.DB == nil {
		return ""
	}
	return ad.Settings.Start.Store + ".answers"
}

// startLedger records what is answered from now on.
func (ad *Admin) startLedger(ctx context.Context, wg *sync.WaitGroup) {
	path, store := ad.ledgerFile(), ad.Settings.Start.Store
	data, _ := os.ReadFile(path) // the ledger can do without
	ledger := cached.New(data, ad.reachedSecondaries)
	ad.meter.Ledger = ledger
	ad.World.Observe(ledger.Serve)
	wg.Go(func() { ledger.Run(ctx, path, store) })
}

// WatchAnswers keeps the ledger in step with the answers until ctx is done, which may be after that of Start.
func (ad *Admin) WatchAnswers(ctx context.Context) { ad.meter.Ledger.Watch(ctx) }

// LedgerStarted is closed when the ledger has scanned all zones for the first time.
func (ad *Admin) LedgerStarted() <-chan struct{} { return ad.meter.Ledger.Started() }

// FlushLedger records what was answered after the context of Start was done, for the next process.
func (ad *Admin) FlushLedger() { ad.meter.Ledger.Flush(ad.ledgerFile(), ad.Settings.Start.Store) }

// reachedSecondaries is like converge.Watcher.Reached. It includes the zones named in with=, which
// carry the drains.
func (ad *Admin) reachedSecondaries(zone string, t time.Time) (at time.Time, late netip.AddrPort) {
	apexes := [][]byte{[]byte(zonefile.Apex(zone))}
	if z := ad.World.Load().Zones.Get(apexes[0]); z != nil && z.Steering != nil {
		apexes = append(apexes, z.Steering.With()...)
	}
	for _, apex := range apexes {
		one, peer := ad.Primary.Watcher().Reached(apex, t)
		if peer.IsValid() && one.IsZero() {
			return one, peer
		}
		late = cmp.Or(late, peer)
		if one.After(at) {
			at = one
		}
	}
	return at, late
}

func (ad *Admin) secondariesOf(apex []byte) (list []netip.AddrPort) {
	for _, p := range ad.Primary.Watched(apex) {
		list = append(list, p.Addr)
	}
	return list
}

func (ad *Admin) askSecondary(
	ctx context.Context, server netip.AddrPort, client netip.Addr, name string, t wire.Type,
) (cached.Reply, error) {
	via := dnsclient.Client{Source: ad.Settings.SourceFor(server.Addr()), Control: ad.Settings.GuardFor(server).Control}
	return cached.Ask(ctx, via, server, client, name, t)
}
