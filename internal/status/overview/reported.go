package overview

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// IncidentReport is what the fleet learns about one server's critical incident. Other releases read its JSON.
type IncidentReport struct {
	Server   string    `json:"-"`
	ID       string    `json:"id"`
	Cause    string    `json:"cause,omitempty"`
	Headline string    `json:"headline"`
	Users    string    `json:"users,omitempty"` // the short answer to control.UsersQuestion
	Since    time.Time `json:"since,omitzero"`
	Deadline time.Time `json:"deadline,omitzero"`
}

// IncidentReports returns the reports of the critical incidents that this server sees itself.
func IncidentReports(all []control.Incident) []IncidentReport {
	own := where(all, func(x control.Incident) bool { return x.Level == control.LevelCritical && x.ReportedBy == "" })
	return lists.Map(own, func(x control.Incident) IncidentReport {
		affected := cmp.Or(x.Answer(control.UsersQuestion), &control.Advice{})
		return IncidentReport{ID: x.ID, Cause: x.Cause, Headline: x.Headline, Users: affected.Short, Since: x.Since, Deadline: x.Deadline}
	})
}

// StartupTime is how long a server may take to find the others and fetch its zones.
const StartupTime = time.Minute

// DropStartup leaves out what a server sees in its first minute only because it has yet to find the others and
// fetch its zones. That is no news for the fleet.
func DropStartup(all []control.Incident, uptime time.Duration) []control.Incident {
	usual := []string{kindZoneDown, kindUnsteered, kindPrimary, kindCutOff, kindNoRoute}
	return where(all, func(x control.Incident) bool { return uptime >= StartupTime || !slices.Contains(usual, x.Kind) })
}

// addReported adds the other servers' critical incidents, unless they are critical here too.
func addReported(s *survey, list []control.Incident) []control.Incident {
	find := func(id string) int {
		return slices.IndexFunc(list, func(x control.Incident) bool { return x.ID == id })
	}
	reports := slices.Clone(s.Reported)
	slices.SortStableFunc(reports, func(a, b IncidentReport) int { return trueFirst(a.Cause == "", b.Cause == "") })
	for _, r := range reports {
		x := repeatIncident(s, &r)
		related := find(x.ID)
		if related >= 0 && list[related].Level == control.LevelCritical {
			continue
		}
		if related < 0 {
			related = find(r.Cause)
		}
		if related >= 0 { // one fault stays one outage
			x.Cause = cmp.Or(list[related].Cause, list[related].ID)
			x.Next = nil
		}
		list = slices.DeleteFunc(append(list, x), func(x control.Incident) bool { return x.Kind == kindNone })
		slices.SortStableFunc(list, worstFirst)
	}
	return list
}

// repeatIncident leaves the remedy to the server that sees the fault, because its commands are meant to run there.
func repeatIncident(s *survey, r *IncidentReport) control.Incident {
	id := humanize.Text(r.ID)
	server := humanize.Text(r.Server)
	kind, _, _ := strings.Cut(id, ":")
	fix := todo("Run geodns status on "+server+".", "It has the details and the remedy.")
	return control.Incident{
		ID: id, Kind: kind, Level: chooseLevel(s.kinds[kind], facts{fromPeer: true}),
		ReportedBy: server, Since: r.Since, Deadline: r.Deadline,
		Headline: server + " reports: " + humanize.Text(r.Headline), Detail: strings.TrimSpace(s.clock.since(r.Since)),
		Advice: []control.Advice{users(cmp.Or(humanize.Text(r.Users), "Unknown from here."), ""), fix},
		Next:   &fix, Runbook: s.kinds[kind].runbook,
	}
}
