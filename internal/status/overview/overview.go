// Package overview owns the status model for people: what is wrong, whether users are affected,
// what the server did about it and what the operator should do. The status page, its API and
// geodns status all show this model.
//
// A survey (survey*.go) gathers the state. incidents.go then makes each incident in three steps:
//
//  1. find_*.go finds it, with typed facts.
//  2. levels.go turns the facts and its row in kinds.go into a level.
//  3. words*.go describes it.
//
// The kinds in simple_*.go have no facts of their own, so one function finds and describes each.
// view_*.go makes the rest of an Overview.
//
// Invariant: it only reads, and never affects an answer. It claims only what follows from probes,
// answers and TTLs, and says "unknown" otherwise.
package overview

import (
	"cmp"
	"context"
	"net/netip"
	"slices"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/cacheexpiry"
	"geodns/internal/steer"
	"geodns/internal/steer/report"
	"geodns/internal/steer/snapshot"
)

// Limits for the lists in an Overview.
const (
	maxSites     = 100
	maxNodes     = 500 // per site
	maxNames     = 200
	maxZones     = 50
	maxFlows     = 60
	maxEvents    = 50
	maxIncidents = 20
)

// Input is the state of the server at one moment.
type Input struct {
	Now      time.Time
	Server   string
	CLI      control.CLI
	Snapshot *snapshot.Snapshot
	Status   *control.Status
	Peers    control.Peers
	Empty    []EmptyName
	// Reports holds what the other servers of the fleet report about drains and outages, by key and server.
	Reports map[string]map[string]DrainReport
	// Reported holds the critical incidents of the other servers, sorted by server.
	Reported []IncidentReport
	// WasRetired, if set, reports whether it is on record that what a drain covered was removed.
	WasRetired func(*control.Drain) bool
	// Target returns the probe target in a slot of Snapshot.Verdicts.
	Target func(slot uint32) control.Target
	// Zones returns the status of the named zones, and Versions the newest edits of one.
	Zones    func(names map[string]bool) []control.Zone
	Versions func(zone string) []control.Version
	// Past is the history for the page, or nil while it is being read.
	Past   *control.Past
	Recent *RecentZones
	Meter  *Meter
	// Own reports whether this server has an address. Secondaries returns the monitored secondaries of a
	// zone, and Ask queries one for a client. Copies returns the state of all secondary zones.
	Own         func(netip.Addr) bool
	Secondaries func(apex wire.Domain) []netip.AddrPort
	Ask         func(ctx context.Context, server netip.AddrPort, client netip.Addr, name string, t wire.Type) (cacheexpiry.Reply, error)
	Copies      func() []*control.TransferStatus
	// LookedUp, if not nil, returns the addresses of a name server that is outside the zones here.
	LookedUp func(host []byte) []netip.Addr
	// OnlyFromNS, if not nil, reports whether a secondary is known only from NS records.
	OnlyFromNS func(address string) bool
	// Unneeded has the zones that each secondary lacks, and that no resolver asks it for. Peers leaves them out.
	Unneeded map[netip.AddrPort][]wire.Domain
	// HasOutsideSecondary, if not nil, reports whether a server that is no member may transfer a zone.
	HasOutsideSecondary func(apex wire.Domain) bool
	// NonCritical, if not nil, reports whether a zone has "critical: false". The name has its final dot.
	NonCritical func(zone string) bool
	// Catalog lists the zones of fleet.servers. PrimaryOf, if not nil, names the server in that list that a zone comes from.
	Catalog   string
	PrimaryOf func(apex wire.Domain) string
	// Visit, if not nil, receives the census of each name, so that the caller need not repeat it. The targets in Status then
	// get their standings too.
	Visit func(zone string, z *snapshot.Served, r *steer.Rule, census *report.Census, state control.NameState, failedNodes []string)
}

// Incidents returns only Overview.Incidents. Like Build, it marks the retired drains in in.Status.
func Incidents(in *Input) []control.Incident { return incidents(newSurvey(in)) }

// Build returns the overview.
func Build(in *Input) control.Overview {
	s := newSurvey(in)
	o := control.Overview{
		Server: in.Server, Version: in.Status.Version, At: in.Now, CLI: in.CLI,
		Incidents: incidents(s), Next: upcoming(s), Fleet: placedFleet(s),
		Sites: []control.SiteView{}, SitesAll: len(s.sites),
		Names: []control.NameView{}, NamesAll: len(s.names), ZonesAll: zoneCount(in), Past: in.Past,
	}
	o.Regions = lists.Map(regions(), func(r region) control.Region { return r.Region })
	s.addResponseTimes()
	ids := map[siteKey]string{}
	for _, x := range first(s.sites, maxSites) {
		x.Drain = adviseOnSite(s, x)
		o.Sites, ids[x.key] = append(o.Sites, x.view()), x.ID
	}
	for _, n := range first(s.names, maxNames) {
		n.TTL = n.inputs.CurrentTTL(n.rule, n.zoneSet().TTL, in.Snapshot.Clock)
		o.Names = append(o.Names, n.NameView)
	}
	o.Traffic, o.Flows = in.Meter.report(ids)
	o.Traffic.Queries = in.Status.Queries.Total
	addZones(s, &o)
	o.Changes = listChanges(s, o.Changes)
	slices.SortStableFunc(o.Next, func(a, b control.Event) int {
		return cmp.Or(trueFirst(b.At.IsZero(), a.At.IsZero()), a.At.Compare(b.At))
	})
	o.Next = dated(s, o.Next)
	return o
}

// dated truncates a list of events and fills in their times as text.
func dated(s *survey, events []control.Event) []control.Event {
	list := []control.Event{}
	for _, e := range first(events, maxEvents) {
		e.When = cmp.Or(e.When, s.clock.timeOfDay(e.At))
		list = append(list, e)
	}
	return list
}
