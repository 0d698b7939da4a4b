// Package admin owns what the operator of a running server sees and does: the status, readiness and
// the commands of the control socket. It keeps no state of zones or nodes, and reads their owners on
// demand.
package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"geodns/internal/base/plain"
	"geodns/internal/change"
	"geodns/internal/change/files"
	"geodns/internal/change/geography"
	"geodns/internal/change/keys"
	"geodns/internal/change/persist"
	"geodns/internal/change/primary"
	"geodns/internal/change/secondary"
	"geodns/internal/change/transfer"
	"geodns/internal/change/versions"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/operate/drill"
	"geodns/internal/operate/overview"
	"geodns/internal/server"
	"geodns/internal/server/certs"
	"geodns/internal/server/control"
	"geodns/internal/steer/fleet"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/world"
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
	*change.Parts
	Process
	Version, ConfigFile string

	Server       *server.Server
	Certificates *certs.Current
	Geography    *geography.Data
	Monitor      *monitor.Monitor
	Fleet        *fleet.Fleet // nil without a fleet
	Loss         *drill.Loss
	Store        *persist.Store
	Primary      *primary.Primary
	Secondary    *secondary.Secondary
	Files        *files.Loader
	Keys         *keys.Keeper
	Exchanger    *transfer.Exchanger
	Journal      *overview.Journal
}

// Admin implements control.Commands, except for those in Versions.
type Admin struct {
	Owners
	Versions *versions.Commands
	Drills   *drill.Runner

	meter  overview.Meter
	alarms overview.Alarms
	// geography identifies the geolocation data to the fleet.
	geography atomic.Pointer[string]

	mu      sync.Mutex
	records world.Summaries[int]
	serials world.Summaries[serials]
}

// Start begins to sample the traffic and to record what is answered, until ctx is done.
func Start(ctx context.Context, work *sync.WaitGroup, o Owners) *Admin {
	ad := &Admin{Owners: o, Versions: versions.New(o.Parts, o.Store, o.Files)}
	ad.Drills = drill.Local(o.Loss, o.World, o.Settings.Guard, o.Publisher.Rankings(), o.Log, func() float64 {
		perSecond, _ := ad.meter.Rate()
		return perSecond
	})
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
	return nil
}

// Reasons explains why the server is degraded, for readiness and status.
func (ad *Admin) Reasons() []string {
	reasons := []string{}
	if err := ad.Health(); err != nil {
		reasons = append(reasons, err.Error())
	}
	if _, stuck := ad.UpgradeFailure(); stuck {
		reasons = append(reasons, "cannot resume after a failed upgrade; see the log")
	}
	if i := ad.Isolation(); i != nil && i.Isolated {
		reasons = append(reasons, i.Text())
	}
	if err := ad.Files.History.Reloads().Err(); err != nil {
		reasons = append(reasons, "the last reload failed: "+strings.ReplaceAll(err.Error(), "\n", " "))
	}
	if err := ad.Geography.Err(); err != nil {
		reasons = append(reasons, "cannot load the configured geolocation data: "+strings.ReplaceAll(err.Error(), "\n", " "))
	}
	reasons = append(reasons, slices.Concat(ad.Store.Reasons(), ad.Certificates.Reasons(), ad.Secondary.Reasons(), ad.Primary.Reasons(),
		ad.Primary.Catalog.Reasons(), ad.Secondary.CatalogReasons(), ad.withReasons())...)
	broken := ad.Files.Broken()
	for i := range broken {
		if i == plain.MaxListed {
			reasons = append(reasons, fmt.Sprintf("%d more zone files are broken", len(broken)-i))
			break
		}
		z := broken[i]
		if served := ad.Publisher.Serving([]byte(zonefile.Apex(z.Name))); served != nil {
			z.Serial = served.Serial() // the serial can advance even while the file is broken
		}
		reasons = append(reasons, brokenReason(&z))
	}
	return reasons
}

// withReasons lists the zones referenced by with= that are missing or not permitted. Failover names
// that depend on such a zone return SERVFAIL.
func (ad *Admin) withReasons() (reasons []string) {
	missing := map[string]string{} // maps each missing zone to the first zone that needs it
	for s := range ad.World.Load().Zones.Each {
		if s.Steering == nil || s.Steering.Program == nil {
			continue
		}
		for i, apex := range s.Steering.With() {
			if s.Steering.CompiledWith(i) == nil && missing[string(apex)] == "" {
				missing[string(apex)] = wire.NameString(s.Apex())
			}
		}
		if len(missing) >= plain.MaxListed {
			break
		}
	}
	for _, apex := range slices.Sorted(maps.Keys(missing)) {
		name := wire.NameString([]byte(apex))
		if ad.Publisher.Serving([]byte(apex)) != nil {
			reasons = append(reasons, "zone "+missing[apex]+" may not use zone "+name+" (with="+name+") because its primaries are not allowed to transfer that zone: its failover names return SERVFAIL; if you control both zones, set \"shared: true\" for "+name+" in the \"zone\" section")
			continue
		}
		reasons = append(reasons, "zone "+name+" is not served here, but zone "+missing[apex]+" needs it (with="+name+"): failover names return SERVFAIL; add the missing zone to the \"secondary\" section")
	}
	return reasons
}

func brokenReason(z *control.Zone) string {
	what := "zone " + z.Name
	if z.Name == "" {
		what = z.File
	}
	text := what + " has been broken since " + z.Since.UTC().Format("2006-01-02T15:04:05Z")
	if z.State == control.StateKept {
		text += fmt.Sprintf(" (still serving serial %d)", z.Serial)
	}
	if len(z.Findings) > 0 {
		text += ": " + z.Findings[0].String()
	}
	return text
}

// Notes returns warnings that don't fail the readiness check. Otherwise, losing a primary would
// take all of its secondaries out of service at once.
func (ad *Admin) Notes() []string {
	if text := ad.Secondary.RefreshWarning(time.Now(), true); text != "" {
		return []string{text}
	}
	return nil
}
