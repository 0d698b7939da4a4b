package admin

import (
	"os"
	"slices"
	"time"

	"geodns/internal/analyze/drill"
	"geodns/internal/cluster/fleet"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/service/files"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/settings"
	"geodns/internal/service/versions"
	"geodns/internal/status/overview"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// versionsShown limits the versions per zone in the status page's list of recent changes.
const versionsShown = 3

// Surveyor gathers the input of package overview, and keeps what it has found about unchanged zones.
type Surveyor struct {
	Settings   *settings.Current
	Snapshot   *snapshot.Current
	Conditions *conditions.SnapshotKeeper
	Monitor    *monitor.Monitor
	Fleet      *fleet.Fleet // nil without a fleet
	Store      *persist.Store
	Primary    *primary.Primary
	Secondary  *secondary.Secondary
	Files      *files.Loader
	Recent     *overview.RecentZones
	Drills     *drill.Runner

	meter *overview.Meter
	zones *ZoneReader
	peers *peerReader

	alarms overview.Alarms
	edits  versions.EditFinder
}

func (sv *Surveyor) overviewInput(s *control.Status) *overview.Input {
	in := &overview.Input{
		Server: sv.Settings.Start.ServerName(), CLI: control.CLI{Program: os.Args[0]},
		Snapshot: sv.Snapshot.Load(), Status: s, Peers: sv.peers.neededSecondaries(), Now: time.Now(),
		Target: func(slot uint32) control.Target { return TargetOf(new(sv.Monitor.Target(slot))) },
		Zones:  sv.zones.zonesIn, Versions: sv.newestVersions, Recent: sv.Recent, Meter: sv.meter, Reports: drainReports(sv.Fleet),
		Own: sv.Settings.OwnAddresses(), Secondaries: sv.peers.secondariesOf, Ask: sv.peers.askSecondary, LookedUp: sv.Primary.LookedUp,
		PrimaryOf: sv.Settings.PrimaryOf, Catalog: sv.Settings.Config().Fleet.Catalog, OnlyFromNS: sv.Primary.OnlyFromNS,
		Unneeded:            sv.Primary.Watcher().ListUnneeded(),
		HasOutsideSecondary: sv.Settings.HasOutsideSecondary,
		WasRetired:          sv.Files.WasRetired,
		NonCritical:         func(zone string) bool { return sv.Settings.Config().SettingsOf(zone).NonCritical },
		Copies: func() (list []*control.TransferStatus) {
			for _, z := range sv.Secondary.Zones(func(wire.Domain) bool { return true }) {
				list = append(list, z.Copy)
			}
			return list
		},
	}
	in.Empty = sv.EmptyNames(in.Snapshot)
	if sv.Settings.Start.Control != config.Default().Control {
		in.CLI.Socket = sv.Settings.Start.Control
	}
	return in
}

// newestVersions returns a zone's newest stored edits. Unlike History, it doesn't wait for writes.
func (sv *Surveyor) newestVersions(name string) []control.Version {
	if !sv.Store.Durable() || name == "" {
		return nil
	}
	served := sv.Snapshot.Load().Zones.Named(zonefile.Apex(name))
	if served == nil || served.Zone == nil {
		return nil
	}
	return sv.edits.FindNewest(sv.Store.DB, served.Zone, sv.Settings.Start.Zones, versionsShown)
}

// briefInput is like overviewInput, with a status that has only the drill and the drains.
func (sv *Surveyor) briefInput() *overview.Input {
	own, foreign := sv.Conditions.Drains()
	return sv.overviewInput(&control.Status{Drill: drillState(sv.Drills), Nodes: control.Nodes{Drains: drainsOf(own, foreign, time.Now())}})
}

// Unsteered lists the served zones whose steering does not work as written.
func (sv *Surveyor) Unsteered() []control.Unsteered {
	snap, transferred := sv.Snapshot.Load(), sv.Settings.Zones().Secondary
	return sv.alarms.Unsteered(snap, slices.DeleteFunc(sv.Files.Ineffective(), func(u control.Unsteered) bool {
		apex := zonefile.Apex(u.Zone)
		return snap.Zones.Named(apex) == nil || transferred(apex)
	}), transferred)
}

// EmptyNames lists the steered names and aliases of w that have lost their last address.
func (sv *Surveyor) EmptyNames(snap *snapshot.Snapshot) []overview.EmptyName {
	return sv.alarms.EmptyNames(snap, sv.meter.CacheTracker)
}
