// Package admin owns what the operator of a running server sees and does: the status, readiness and
// the commands of the control socket. It keeps no state of zones or nodes, and reads their owners on
// demand.
package admin

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"geodns/internal/base/due"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/operate/api"
	"geodns/internal/operate/drill"
	"geodns/internal/operate/forecast"
	"geodns/internal/operate/notification"
	"geodns/internal/operate/overview"
	"geodns/internal/owners"
	"geodns/internal/owners/files"
	"geodns/internal/owners/geography"
	"geodns/internal/owners/keys"
	"geodns/internal/owners/member"
	"geodns/internal/owners/persist"
	"geodns/internal/owners/primary"
	"geodns/internal/owners/risk"
	"geodns/internal/owners/secondary"
	"geodns/internal/owners/versions"
	"geodns/internal/server"
	"geodns/internal/server/certs"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/world"
	"geodns/internal/transfer"
)

// Process is the running server, as daemon sees it.
type Process interface {
	// Reload and Upgrade are those of control.Commands.
	Reload(force bool) control.Reload
	Upgrade(o control.UpgradeRequest, reply func(control.UpgradeResult, error))
	// HTTPAddr returns the address of the HTTP server, or "".
	HTTPAddr() string
	// UpgradeFailure returns a warning if the last upgrade failed. stuck is true if the server could
	// not resume.
	UpgradeFailure() (warning string, stuck bool)
}

// Owners lists the owners whose state is reported.
type Owners struct {
	*owners.Parts
	Process
	Version, ConfigFile string

	Server       *server.Server
	Certificates *certs.Current
	API          *api.Server
	Geography    *geography.Data
	Monitor      *monitor.Monitor
	Fleet        *fleet.Fleet // nil without a fleet
	StatusFiles  interface{ Problems() []problem.Problem }
	Loss         *drill.Loss
	Store        *persist.Store
	Primary      *primary.Primary
	Secondary    *secondary.Secondary
	Files        *files.Loader
	Judge        *risk.Judge
	Keys         *keys.KeyKeeper
	Member       *member.Member // nil without fleet.servers
	Exchanger    *transfer.Exchanger
	Journal      *overview.Journal
}

// Admin implements control.Commands, except for those in Versions.
type Admin struct {
	Owners
	Versions *versions.Commands
	Drills   *drill.Runner
	// Notifications is run by daemon, once the server answers.
	Notifications *notification.Sender
	// Relay is set and run by daemon. It is nil without fleet.servers.
	Relay control.Relay

	meter    overview.Meter
	clients  clientTally
	critical criticalExchange
	alarms   overview.Alarms
	routine  overview.Routine
	cells    forecast.CellCache
	// geography identifies the geolocation data to the fleet.
	geography atomic.Pointer[string]

	filled       atomic.Bool // see stillEmpty
	sharingRoute sync.Mutex  // keeps an older state from being shared last

	mu      sync.Mutex
	records world.Summaries[int]
	serials world.Summaries[serials]
}

// Start begins to sample the traffic and to record what is answered, until ctx is done.
func Start(ctx context.Context, work *sync.WaitGroup, o Owners) *Admin {
	ad := &Admin{Owners: o}
	ad.critical = criticalExchange{fleet: o.Fleet, release: o.Version, found: due.NewSignal()}
	ad.Notifications = ad.newSender()
	ad.Versions = &versions.Commands{
		Settings: o.Settings, Dir: o.Dir, World: o.World, Publisher: o.Publisher, Store: o.Store, Files: o.Files, Judge: o.Judge,
	}
	ad.Drills = drill.Local(o.Loss, o.World, o.Settings.Guard, o.Publisher.Programs.Rankings(), o.Log, func() float64 {
		perSecond, _ := ad.meter.Rate()
		return perSecond
	})
	ad.stillEmpty() // zones that were loaded at startup count, even if they are gone by the first request
	ad.startLedger(ctx, work)
	work.Go(func() { ad.measureTraffic(ctx) })
	if o.Fleet != nil {
		o.Fleet.Summarize(ad)
		work.Go(func() { ad.reportToFleet(ctx) })
	}
	return ad
}

// Health returns an error if the liveness check should fail.
func (ad *Admin) Health() error {
	if ad.Stopping.Load() {
		return errors.New("shutting down")
	}
	if running, started := ad.Server.Loops(); running < started && !ad.Paused.Load() {
		return fmt.Errorf("%d of %d socket read loops have stopped", started-running, started)
	}
	return ad.Server.ReadErr()
}
