package admin

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"geodns/internal/control"
	"geodns/internal/status/history"
	"geodns/internal/status/overview"
	"geodns/internal/status/record"
	"geodns/internal/steer/snapshot"
)

// IncidentFinder finds the incidents for the status, the page, the log and the notifications. It includes the critical
// incidents of the other servers.
type IncidentFinder struct {
	Started  time.Time
	Snapshot *snapshot.Current

	nodes    *nodeReader
	peers    *peerReader
	surveyor *Surveyor
	status   *statusReader
	past     *history.PageCache

	prompt   promptStatus
	critical criticalExchange
	routine  overview.Routine
}

// Status returns the server status.
func (fi *IncidentFinder) Status(all bool) control.Status {
	reported := fi.critical.fetchReports() // first, because it may wait
	s := fi.status.readStatus(all)
	fi.nodes.addListings(&s.Nodes, all)
	fi.peers.markInSync(s.Role)
	in, list := fi.surveyor.overviewInput(&s), newNameList(listLimit(all))
	in.Reported = reported
	in.Visit = list.visit
	s.Incidents = overview.Incidents(in)
	list.addTo(&s.Nodes)
	s.Nodes.Notes = fi.listNotes(in.Snapshot)
	return s
}

// Overview returns the data for the status page.
func (fi *IncidentFinder) Overview() control.Overview {
	reported := fi.critical.fetchReports()
	in := fi.surveyor.overviewInput(new(fi.status.readStatus(false)))
	in.Reported = reported
	in.Past = fi.past.Get()
	o := overview.Build(in)
	o.Notes = fi.listNotes(in.Snapshot)
	return o
}

// Inventory returns this server's own incidents, and the state of the sites and of up to limit zones.
func (fi *IncidentFinder) Inventory(limit int) overview.Inventory {
	sv := fi.surveyor
	if recent, ok := sv.alarms.RecentInventory(fi.Snapshot.Load(), sv.meter, time.Now()); ok {
		return recent
	}
	return sv.alarms.Inventory(sv.overviewInput(new(fi.status.readStatus(false))), limit)
}

// SwitchOff reports whether a drained site or node can be switched off.
func (fi *IncidentFinder) SwitchOff(zone, name string) (control.SwitchOff, error) {
	if name == "" {
		return control.SwitchOff{}, errors.New("the parameter \"name\" is missing; specify a site or node")
	}
	name, err := fi.Snapshot.Load().SiteLabel(zone, name)
	if err != nil {
		return control.SwitchOff{}, err
	}
	if a, err := netip.ParseAddr(name); err == nil {
		name = a.Unmap().String()
	}
	if zone != "" {
		zone = strings.ToLower(strings.TrimSuffix(zone, ".")) + "."
	}
	return overview.SwitchOff(fi.surveyor.overviewInput(new(fi.status.readStatus(false))), zone, strings.ToLower(name)), nil
}

// findIncidents waits for the answers of secondaries only if thorough is set.
func (fi *IncidentFinder) findIncidents(s control.Status, thorough bool) []control.Incident {
	in := fi.surveyor.overviewInput(&s)
	in.Reported = fi.critical.heardReports()
	if !thorough {
		return fi.routine.FindIncidents(*in)
	}
	return overview.Incidents(in)
}

// ShareCritical reports this server's critical incidents to the fleet until ctx is done.
func (fi *IncidentFinder) ShareCritical(ctx context.Context) {
	fi.critical.run(ctx, func() []control.Incident {
		all := fi.findIncidents(fi.status.readStatus(false), false)
		return overview.DropStartup(all, time.Since(fi.Started))
	})
}

// findForSender implements notification.Uses.Incidents.
func (fi *IncidentFinder) findForSender(thorough bool) []control.Incident {
	all := fi.findIncidents(fi.prompt.readStatus(), thorough)
	fi.critical.noteSurvey(all)
	return all
}

// findAftermath implements notification.Uses.Aftermath.
func (fi *IncidentFinder) findAftermath(q control.AftermathQuery) control.Aftermath {
	return overview.FindAftermath(fi.surveyor.overviewInput(new(fi.prompt.readStatus())), q)
}

// observe implements incidentlog.Uses.Survey.
func (fi *IncidentFinder) observe() ([]control.Incident, *record.Sight) {
	in := fi.surveyor.overviewInput(new(fi.prompt.readStatus()))
	in.Reported = fi.critical.heardReports()
	return fi.routine.Observe(*in)
}
