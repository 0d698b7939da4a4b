// Package admin owns what the operator of a running server sees and does: the status, readiness and
// the commands of the control socket. It keeps no state of zones or nodes, and asks the services for it on
// demand.
package admin

import (
	"context"
	"sync"

	"geodns/internal/analyze/drill"
	"geodns/internal/base/problem"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/server"
	"geodns/internal/server/certs"
	"geodns/internal/service"
	"geodns/internal/service/changeguard"
	"geodns/internal/service/delegation"
	"geodns/internal/service/files"
	"geodns/internal/service/geography"
	"geodns/internal/service/keymgr"
	"geodns/internal/service/member"
	"geodns/internal/service/persist"
	"geodns/internal/service/primary"
	"geodns/internal/service/secondary"
	"geodns/internal/service/versions"
	"geodns/internal/service/waiting"
	"geodns/internal/status/api"
	"geodns/internal/status/notification"
	"geodns/internal/status/overview"
	"geodns/internal/status/record"
	"geodns/internal/steer/monitor"
	"geodns/internal/transfer"
)

// Process is the running server, as daemon sees it.
type Process interface {
	// Reload and Upgrade are those of control.Commands.
	Reload(control.ReloadRequest) control.Reload
	Upgrade(o control.UpgradeRequest, reply func(control.UpgradeResult, error))
	// HTTPAddr returns the address of the HTTP server, or "".
	HTTPAddr() string
	// UpgradeFailure returns a warning if the last upgrade failed. stuck is true if the server could
	// not resume.
	UpgradeFailure() (warning string, stuck bool)
	// LostLogLines returns the number of lines that the log did not accept.
	LostLogLines() uint64
}

// Services lists the services whose state is reported.
type Services struct {
	*service.Parts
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
	Judge        *changeguard.Judge
	Delegations  *delegation.Watcher
	Keys         *keymgr.KeyKeeper
	Member       *member.Member // nil without fleet.servers
	Waiting      *waiting.Queue // nil without fleet.servers
	Exchanger    *transfer.Exchanger
	News         *News
}

// News holds what the status must hear of from the start of the process on, before Start.
type News struct {
	Listener record.Listener
	Zones    overview.RecentZones
}

// Admin holds the parts of this package, and only wires them. Each part names the services and the other parts that it
// uses, and has its own state.
type Admin struct {
	Services

	Readiness   *Readiness
	Routing     *Routing
	Answers     *AnswerRecorder
	Zones       *ZoneReader
	FleetReader *FleetReader
	Surveyor    *Surveyor
	Explainer   *Explainer
	Problems    *ProblemCollector
	Incidents   *IncidentFinder
	Historian   *Historian
	Drills      *drill.Runner

	// Commands is what the control socket and the API call. Local is only for the control socket.
	Commands api.Backend
	Local    control.LocalCommands
	// Notifications is run by daemon, once the server answers.
	Notifications *notification.Sender
	// Relay is set and run by daemon. It is nil without fleet.servers.
	Relay control.Relay

	versions *versions.Commands
	meter    overview.Meter
	traffic  *trafficSampler
	nodes    *nodeReader
	peers    *peerReader
}

// Start begins to sample the traffic and to record what is answered, until ctx is done.
func Start(ctx context.Context, work *sync.WaitGroup, o Services) *Admin {
	ad := &Admin{Services: o}
	ad.versions = &versions.Commands{
		Settings: o.Settings, Dir: o.Dir, Snapshot: o.Snapshot, Publisher: o.Publisher, Store: o.Store, Files: o.Files, Judge: o.Judge,
	}
	ad.Drills = drill.Local(o.Loss, o.Snapshot, o.Settings.Guard, o.Publisher.Programs.Rankings(), o.Log, func() float64 {
		perSecond, _ := ad.meter.Rate()
		return perSecond
	})
	ad.Drills.Unlisted = o.Monitor.JudgedUnlisted
	ad.Drills.Deployment = func() *drill.Deployment { return describeDeployment(&o) }
	ad.Drills.ResumeProbes = o.Monitor.ProbeDrilled
	ad.connectReaders(&o)
	ad.connectStatus(&o)
	ad.connectCommands(&o)

	ad.Routing.stillEmpty() // zones that were loaded at startup count, even if they are gone by the first request
	ad.Answers.startCacheTracker(ctx, work)
	ad.meter.CacheTracker = ad.Answers.cacheTracker
	work.Go(func() { ad.traffic.measureTraffic(ctx) })
	if o.Fleet != nil {
		reporter := &fleetReporter{
			Settings: o.Settings, Snapshot: o.Snapshot, Conditions: o.Conditions, Geography: o.Geography, Monitor: o.Monitor,
			Fleet: o.Fleet,
			meter: &ad.meter, routing: ad.Routing, peers: ad.peers, surveyor: ad.Surveyor,
		}
		o.Fleet.Summarize(reporter)
		work.Go(func() { reporter.reportToFleet(ctx) })
	}
	return ad
}
