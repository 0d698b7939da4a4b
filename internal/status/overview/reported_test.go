package overview

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
)

func TestReportedIncidents(t *testing.T) {
	report := func(server, id, cause string) IncidentReport {
		return IncidentReport{Server: server, ID: id, Cause: cause, Headline: "It fails."}
	}
	for _, c := range []struct {
		name, down string
		reports    []IncidentReport
		want       string // the ID, reporter and number of consequences of each outage
	}{
		{"healthy here", "", []IncidentReport{report("ns2", "dnssec-bogus", "")}, "dnssec-bogus/ns2/0"},
		{"from two servers", "", []IncidentReport{report("ns2", "refresh", ""), report("ns3", "refresh", "")}, "refresh/ns2/0"},
		{"an unknown kind and cause", "", []IncidentReport{report("ns2", "new:x", "other")}, "new:x/ns2/0"},
		{"with its cause", "", []IncidentReport{report("ns2", "b", "a"), report("ns2", "a", "")}, "a/ns2/1"},
		{"critical here too", "10.", []IncidentReport{report("ns2", "name-down", "")}, "name-down//2"},
		{"a warning here", "10.0.1.", []IncidentReport{report("ns2", "site-down:lon", "")}, "site-down:lon//1"},
		{"beside a warning", "10.0.1.", []IncidentReport{report("ns2", "refresh", "")}, "refresh/ns2/0 site-down:lon//0"},
	} {
		sc := scene{down: c.down, after: time.Hour, edit: func(in *Input) { in.Reported = c.reports }}
		outages := control.Outages(sc.overview(t).Incidents)
		var got []string
		for _, o := range outages {
			got = append(got, fmt.Sprintf("%s/%s/%d", o.ID, o.ReportedBy, len(o.Consequences)))
		}
		if strings.Join(got, " ") != c.want || outages[0].Level != control.LevelCritical {
			t.Errorf("%s: got %s (%s), want %s (critical)", c.name, got, outages[0].Level, c.want)
		}
	}
}

func TestStartingServerReportsNoMissingZones(t *testing.T) {
	all := []control.Incident{{Kind: kindZoneDown}, {Kind: kindDNSSECBogus}}
	for uptime, want := range map[time.Duration]int{2 * time.Second: 1, 2 * time.Minute: 2} {
		if got := DropStartup(all, uptime); len(got) != want || got[want-1].Kind != kindDNSSECBogus {
			t.Errorf("after %v: got %v, want the last %d of %v", uptime, got, want, all)
		}
	}
}
