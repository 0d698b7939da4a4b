package metrics

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/overview"
	"geodns/internal/steer/snapshot"
)

var (
	zoneQueriesDesc = desc("zone_queries_total",
		zoneQueriesHelp+" Only the busiest zones if there are too many; /metrics/zones has all.", "zone")
	zoneStateDesc = desc("zone_state",
		"1 for the state of a zone's worst steered name: "+
			"ok, drained, degraded (nodes are down), down (nothing is live, or the zone is not served).", "zone", "state")
	zoneNodesDesc = desc("zone_nodes", "Nodes that a zone's steered names use.", "zone")
	zoneLiveDesc  = desc("zone_live_nodes", "Nodes that a zone's steered names may be answered with.", "zone")

	nodesDesc = desc("nodes", "Probed nodes, by state: up, down, site-down (with their whole site), planned (drained, or in a drill).",
		"state")
	nodeDownDesc = desc("node_down", "1 for a node that is down, and neither drained nor in a drill; up to 100.", "node", "site")

	recoveringDesc     = desc("nodes_recovering", "Nodes in the state down that pass their probes again.")
	siteRecoveringDesc = desc("site_recovering_nodes", "Nodes of a site that are down, but pass their probes again.", "site")

	incidentsDesc = desc("incidents",
		"Incidents that this server sees; cause is the kind of the incident that explains them, or their own.", "kind", "level", "cause")

	siteAnswersDesc = desc("site_answers_total",
		"Steered address answers that pointed to a site; estimated from a sample under load.", "site")
	siteStateDesc = desc("site_state", "1 for the state of a site: up, down, drained, unknown, unprobed.", "site", "state")
	siteNodesDesc = desc("site_nodes", "Nodes of a site that steered names use.", "site")
	siteLiveDesc  = desc("site_live_nodes", "Nodes of a site that at least one name may be answered with.", "site")
)

const zoneQueriesHelp = "Queries for names in a zone."

func inventory(s sink, all overview.Inventory) {
	for class, n := range all.Incidents {
		s.gauge(incidentsDesc, float64(n), class.Kind, string(class.Level), class.Cause)
	}
	s.gauge(sitesDownDesc, float64(all.SitesDown))
	s.gauge(recoveringDesc, float64(all.Recovering))
	n := &all.Nodes
	s.gauges(nodesDesc, counts{"up": n.Up, "down": n.Down, "site-down": n.SiteDown, "planned": n.Planned})
	for _, x := range n.Failed {
		s.gauge(nodeDownDesc, 1, x.Node, x.Site)
	}
	for _, x := range all.Sites {
		s.counter(siteAnswersDesc, uint64(x.Answers), x.ID)
		s.gauge(siteNodesDesc, float64(x.All), x.ID)
		s.gauge(siteRecoveringDesc, float64(x.Recovering), x.ID)
		s.gauge(siteLiveDesc, float64(x.Live), x.ID)
		for _, h := range []control.Health{
			control.HealthUp, control.HealthDown, control.HealthDrained, control.HealthUnknown, control.HealthUnprobed,
		} {
			s.gauge(siteStateDesc, boolValue(h == x.Health), x.ID, string(h))
		}
	}
}

// zoneSeries keeps the series of the zones' states between scrapes, because they are most of a large server's series.
type zoneSeries struct {
	mu     sync.Mutex
	zones  []overview.ZoneCount
	series []prometheus.Metric
}

func (zs *zoneSeries) collect(s sink, zones []overview.ZoneCount) {
	zs.mu.Lock()
	defer zs.mu.Unlock()
	if !slices.Equal(zs.zones, zones) {
		zs.zones = zones
		zs.series = nil
		exportZoneStates(sink{func(m prometheus.Metric) { zs.series = append(zs.series, m) }}, zones)
	}
	for _, m := range zs.series {
		s.send(m)
	}
}

func exportZoneStates(s sink, zones []overview.ZoneCount) {
	states := map[control.Level]string{
		control.LevelOK: "ok", control.LevelPlanned: "drained", control.LevelWarning: "degraded", control.LevelCritical: "down",
	}
	for _, z := range zones {
		s.gauge(zoneNodesDesc, float64(z.All), z.Name)
		s.gauge(zoneLiveDesc, float64(z.Live), z.Name)
		for level, state := range states {
			s.gauge(zoneStateDesc, boolValue(level == z.Level), z.Name, state)
		}
	}
}

// busiestZones exports the queries of up to MaxZones zones. Ranking them by their totals since
// startup, rather than by rate, keeps the set of series steady.
func busiestZones(s sink, zones *snapshot.Table) {
	type usage struct {
		zone    *snapshot.Served
		queries uint64
	}
	var list []usage
	var least uint64 // that a zone needs to be listed
	if zones.Len() > MaxZones {
		least = 1
	}
	trim := func() {
		slices.SortFunc(list, func(a, b usage) int {
			return cmp.Or(cmp.Compare(b.queries, a.queries), slices.Compare(a.zone.Apex(), b.zone.Apex()))
		})
		list = list[:min(len(list), MaxZones)]
	}
	for z := range zones.Each {
		if n := z.QueryCount(); n >= least {
			list = append(list, usage{z, n})
		}
		if len(list) == 4*MaxZones {
			trim()
			least = list[MaxZones-1].queries
		}
	}
	trim()
	for _, u := range list {
		s.counter(zoneQueriesDesc, u.queries, wire.NameString(u.zone.Apex()))
	}
}

// WriteAllZones writes the queries of every zone in Prometheus' text format. It streams, because a
// registry would hold all series in memory. Names are printable ASCII, for which %q escapes as that
// format does.
func WriteAllZones(to io.Writer, zones *snapshot.Table) {
	w := bufio.NewWriter(to)
	const name = "geodns_zone_queries_total"
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s counter\n", name, zoneQueriesHelp)
	zones.Each(func(z *snapshot.Served) bool {
		_, err := fmt.Fprintf(w, "%s{zone=%q} %d\n", name, wire.NameString(z.Apex()), z.QueryCount())
		return err == nil
	})
	_ = w.Flush() // the client has gone
}
