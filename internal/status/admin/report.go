package admin

import (
	"context"
	"encoding/binary"
	"hash/fnv"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/cluster/fleet"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
	"geodns/internal/health"
	"geodns/internal/service/geography"
	"geodns/internal/service/settings"
	"geodns/internal/status/overview"
	"geodns/internal/steer/conditions"
	"geodns/internal/steer/monitor"
	"geodns/internal/steer/snapshot"
)

// This file holds what this server reports to its fleet, and reads the same from the others.

var (
	// topicSerials has the zones' names as its keys.
	topicSerials = fleet.Topic[sharedSerial]{Name: "serials", Encode: sharedSerial.encode, Decode: decodeSerial}
	// topicDrains has the keys of overview.DrainFindings.Reports and OutageReports.
	topicDrains = fleet.Topic[overview.DrainReport]{Name: "drains"}
)

// sharedSerial is one zone's serial (4 octets), after the digest of all serials at that time (8 octets).
type sharedSerial struct {
	digest uint64
	serial uint32
}

func (s sharedSerial) encode() []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, s.digest), s.serial)
}

func decodeSerial(_ string, data []byte) (s sharedSerial, ok bool) {
	if len(data) < 12 {
		return s, false
	}
	return sharedSerial{digest: binary.BigEndian.Uint64(data), serial: binary.BigEndian.Uint32(data[8:])}, true
}

const (
	// maxSharedSerials is the number of zones above which only their digest is compared.
	maxSharedSerials = 100
	shareEvery       = 2 * time.Second
	// pauseFactor keeps the reports of a server with very many zones to a fraction of one CPU.
	pauseFactor = 10
	// restFactor is the same for what lasts: outages, which a large cluster has at all times, and zones that keep arriving.
	restFactor = 100
	// maxPause and maxRest together renew the reports before they expire.
	maxPause = 20 * time.Second
	maxRest  = maxPause / 2
)

// serials sums up served zones. The digest does not depend on their order.
type serials struct{ zones, digest uint64 }

func (v *serials) add(z *snapshot.Served) {
	if z.Zone != nil {
		h := fnv.New64a()
		_, _ = h.Write(append(binary.BigEndian.AppendUint32(nil, z.Zone.Serial()), z.Apex()...))
		v.zones, v.digest = v.zones+1, v.digest+h.Sum64()
	}
}

// fleetReporter shares this server's summary, serials, drains and outages with the fleet.
type fleetReporter struct {
	Settings   *settings.Current
	Snapshot   *snapshot.Current
	Conditions *conditions.SnapshotKeeper
	Geography  *geography.Data
	Monitor    *monitor.Monitor
	Fleet      *fleet.Fleet // nil without a fleet

	meter    *overview.Meter
	routing  *Routing
	peers    *peerReader
	surveyor *Surveyor

	// geographyID identifies the geolocation data to the fleet.
	geographyID atomic.Pointer[string]

	mu      sync.Mutex
	serials snapshot.Summaries[serials]
}

func (rp *fleetReporter) sumSerials(zones *snapshot.Table) (sum serials) {
	rp.mu.Lock()
	defer rp.mu.Unlock()
	for v := range rp.serials.Each(zones, (*serials).add) {
		sum = serials{sum.zones + v.zones, sum.digest + v.digest}
	}
	return sum
}

// FleetSummary implements fleet.Summarizer. It must not delay this server's votes, so it only reads
// what reportToFleet has prepared, or what is cheap.
func (rp *fleetReporter) FleetSummary() fleet.Summary {
	geography := rp.geographyID.Load()
	if geography == nil {
		return fleet.Summary{}
	}
	perSecond, _ := rp.meter.Rate()
	zones := rp.Snapshot.Load().Zones
	sum := rp.sumSerials(zones)
	if name := rp.Settings.Config().Fleet.Catalog; name != "" {
		if catalog := zones.Named(zonefile.Apex(name)); catalog != nil && catalog.Zone != nil {
			sum.zones-- // as in the status
		}
	}
	return fleet.Summary{
		Queries: uint64(math.Round(perSecond)), Zones: sum.zones, Serials: sum.digest, Geography: *geography,
		Isolated: !rp.Monitor.Isolation().Since.IsZero(), Down: uint64(rp.Monitor.Counts().Down),
	}
}

// reportToFleet shares this server's drains, outages and serials until ctx is done.
func (rp *fleetReporter) reportToFleet(ctx context.Context) {
	var nextOutages time.Time
	var drains drainWatch
	for pause := time.Duration(0); due.Rest(ctx, pause); {
		start := time.Now()
		rp.geographyID.Store(new(rp.Geography.Identity()))
		rp.shareSerials()
		rp.routing.shareRoute()
		in := sync.OnceValue(rp.surveyor.briefInput) // it visits all zones
		reports := map[string]overview.DrainReport{}
		survey := func() overview.DrainFindings {
			if !rp.hasActiveDrain() {
				return overview.DrainFindings{}
			}
			return overview.SurveyDrains(in())
		}
		isCurrent := drains.update(rp.readDrainInputs(), rp.sumSerials(rp.Snapshot.Load().Zones).digest, survey)
		if isCurrent && !drains.findings.IsEmpty() {
			reports = drains.findings.Reports(time.Now(), rp.Settings.OwnAddresses())
		}
		if now := time.Now(); !now.Before(nextOutages) && rp.holdsAnyDown() {
			maps.Copy(reports, overview.OutageReports(in()))
			nextOutages = now.Add(min(maxRest, restFactor*time.Since(now)))
		}
		pause = min(maxPause, max(shareEvery, pauseFactor*time.Since(start)))
		for key, r := range reports {
			r.NextMillis = (pause + max(0, time.Until(nextOutages), time.Until(drains.deadline))).Milliseconds()
			reports[key] = r
		}
		shareDrains(rp.Fleet, reports)
	}
}

// readDrainInputs must be called before the survey reads anything, so that no change is missed.
func (rp *fleetReporter) readDrainInputs() drainInputs {
	snap := rp.Snapshot.Load()
	return drainInputs{
		zones: weak.Make(snap.Zones), verdicts: weak.Make(snap.Verdicts),
		drainsChanged: rp.Conditions.DrainsChanged(), seenElsewhere: rp.meter.CacheTracker.CountSeen(),
	}
}

func (rp *fleetReporter) hasActiveDrain() bool {
	now := time.Now()
	return slices.ContainsFunc(slices.Concat(rp.Conditions.Drains()), func(d health.Drain) bool { return d.Active(now) })
}

// holdsAnyDown reports whether a target is down, or may be so by this server's own probes while the fleet finds it up.
func (rp *fleetReporter) holdsAnyDown() bool {
	if rp.Monitor.Counts().Down > 0 {
		return true
	}
	_, disputes := rp.Monitor.Disputes(0)
	return disputes > 0
}

func shareDrains(f *fleet.Fleet, reports map[string]overview.DrainReport) {
	topicDrains.SetEach(f, reports)
}

// drainReports returns what the other servers report about drains and outages, by key and server.
func drainReports(f *fleet.Fleet) map[string]map[string]overview.DrainReport {
	all := map[string]map[string]overview.DrainReport{}
	for _, h := range topicDrains.Heard(f) {
		if all[h.Key] == nil {
			all[h.Key] = map[string]overview.DrainReport{}
		}
		report := h.Value
		report.At = h.At
		all[h.Key][humanize.Text(h.Server)] = report
	}
	return all
}

// serialsByZone returns the serials of the served zones, or nil if there are too many.
func serialsByZone(zones *snapshot.Table) map[string]*uint32 {
	if zones.Len() > maxSharedSerials {
		return nil
	}
	all := map[string]*uint32{}
	for z := range zones.Each {
		if z.Zone != nil {
			all[wire.NameString(z.Apex())] = new(z.Zone.Serial())
		}
	}
	return all
}

// shareSerials sends each zone's serial and which members keep up, but only while another server's digest differs.
func (rp *fleetReporter) shareSerials() {
	zones := rp.Snapshot.Load().Zones
	digest := rp.sumSerials(zones).digest
	if !slices.ContainsFunc(rp.Fleet.Status().Servers, func(s fleet.Server) bool { return s.Heard && !s.Self && s.Serials != digest }) {
		return
	}
	sendSerials(rp.Fleet, digest, serialsByZone(zones))
	rp.peers.shareInSync()
}

func sendSerials(f *fleet.Fleet, digest uint64, byZone map[string]*uint32) {
	values := map[string]sharedSerial{}
	for zone, serial := range byZone {
		values[zone] = sharedSerial{digest, *serial}
	}
	topicSerials.SetEach(f, values)
}

// addSerials lists the zones that differ, for each server of which all current serials have arrived.
func (fr *FleetReader) addSerials(f *control.Fleet, servers []fleet.Server) {
	here := serialsByZone(fr.Snapshot.Load().Zones)
	heard := topicSerials.Heard(fr.Fleet)
	for i, s := range servers {
		if f.Servers[i].Serials != control.SerialsDiffer || here == nil {
			continue
		}
		there := map[string]*uint32{}
		for _, h := range heard {
			if h.Server == s.Name && h.Value.digest == s.Serials {
				there[h.Key] = new(h.Value.serial)
			}
		}
		if uint64(len(there)) != s.Zones {
			continue
		}
		both := maps.Clone(here)
		maps.Copy(both, there)
		for _, zone := range slices.Sorted(maps.Keys(both)) {
			if a, b := there[zone], here[zone]; a == nil || b == nil || *a != *b {
				f.Servers[i].OtherSerials = append(f.Servers[i].OtherSerials,
					control.FleetSerial{Zone: humanize.Text(zone), There: a, Here: b})
			}
		}
	}
}
