package overview

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
)

// DrainReport is what one name server can prove about its own answers during a drain or an outage.
// Other releases read its JSON, so fields are only added.
type DrainReport struct {
	// Needed is set if it still answers with the nodes.
	Needed bool `json:"needed"`
	// CachedMillis is the time until its last old answer expires, or negative if that has happened.
	// It is relative, so that clocks need not agree.
	CachedMillis int64 `json:"cached-ms"`
	// Unrecorded is set if it has no record of its answers before the drain.
	Unrecorded bool `json:"unrecorded"`
	// Serves lists the addresses of the zones' name servers that are its own.
	Serves []netip.Addr `json:"serves"`
	// Local names the drained site or node, if the command was given on a secondary.
	Local string `json:"local,omitempty"`
	// Lagging is set if CachedMillis keeps growing, because a secondary responds but lacks the latest changes.
	Lagging bool `json:"lagging,omitempty"`
	// NodesDown counts all nodes that are down there. Only reports of outages have it.
	NodesDown int `json:"nodes-down,omitempty"`
	// NextMillis is the time within which the report is renewed if it still applies, or 0 if that is unknown.
	NextMillis int64 `json:"next-ms,omitempty"`
	// At is when the report arrived.
	At time.Time `json:"-"`
}

// reportDelay is the time allowed for a report to be computed and delivered.
const reportDelay = 3 * time.Second

// overdue reports whether a report was not renewed in time. Reports cannot be deleted, so that is how they end.
func (r *DrainReport) overdue(now time.Time) bool {
	return r.NextMillis > 0 && now.Sub(r.At) > time.Duration(r.NextMillis)*time.Millisecond+reportDelay
}

// maxServes keeps a report within one packet.
const maxServes = 12

// localSurvey returns a survey of this server's own answers.
func localSurvey(in *Input) *survey {
	local := *in
	local.Peers, local.Secondaries = control.Peers{}, func(wire.Domain) []netip.AddrPort { return nil }
	s, _ := newHealthSurvey(&local)
	return s
}

// OutageReports returns this server's reports on the sites and nodes that are down or recovering, by key.
// It sends no queries.
func OutageReports(in *Input) map[string]DrainReport {
	s, reports := localSurvey(in), map[string]DrainReport{}
	nodesDown := len(where(s.nodes, (*node).down))
	report := func(down, all []*node, sites ...*site) {
		e := s.tracer.ownExposure(all, sites...)
		reports[outageKey(all)] = DrainReport{
			Needed:       len(e.unchecked) > 0 || len(namesOf(down, (*node).deadNames)) > 0,
			CachedMillis: e.expires.Sub(s.Now).Milliseconds(),
			Serves:       first(where(s.poll.listNameServers(e.zones), s.Own), maxServes),
			Lagging:      e.lagging,
			NodesDown:    nodesDown,
		}
	}
	for _, at := range s.failedSites() {
		report(where(at.nodes, (*node).down), at.nodes, at)
	}
	if nodes := s.failedAtLiveSites(); len(nodes) > 0 {
		report(nodes, nodes)
	}
	for _, d := range first(s.drains.inForce(), maxIncidents) {
		nodes, _ := s.drains.drained(&d)
		failed := where(nodes, (*node).failing)
		if _, reported := reports[outageKey(failed)]; len(failed) > 0 && !reported {
			report(failed, failed)
		}
	}
	awaited := slices.Sorted(maps.Keys(s.recovery.awaitedHere()))
	// A member without IPv6 depends on the reports of that family.
	slices.SortStableFunc(awaited, func(a, b string) int { return trueFirst(strings.Contains(a, ":"), strings.Contains(b, ":")) })
	for _, address := range first(awaited, maxReturning) {
		reports[returnKey(address)] = DrainReport{} // its presence says it all
	}
	return reports
}

// DrainFindings is what this server can prove about its own answers during the active drains. Unless it is Provisional,
// it holds until the zones, the verdicts, the drains or the record of answers change.
type DrainFindings struct {
	// Provisional is set while a secondary may give old answers, or probe results decide whether drained nodes are needed.
	Provisional bool
	byKey       map[string]drainFinding
}

// drainFinding is a DrainReport that depends on neither the time nor this server's addresses.
type drainFinding struct {
	needed          bool
	cachedUntil     time.Time
	unrecordedUntil time.Time
	nameServers     []netip.Addr
	local           string
}

// SurveyDrains examines the active drains. It sends no queries.
func SurveyDrains(in *Input) DrainFindings {
	s := localSurvey(in)
	all := DrainFindings{byKey: map[string]drainFinding{}}
	for _, d := range first(where(s.drains.list, func(d control.Drain) bool { return d.Active && d.Owner == "" }), maxIncidents) {
		nodes, sites := s.drains.drained(&d)
		e := s.tracer.ownExposure(nodes, sites...)
		f := drainFinding{
			needed:          len(e.steered) > 0 || len(namesOf(nodes, (*node).deadNames)) > 0,
			cachedUntil:     due.Later(e.spareExpires, d.From),
			unrecordedUntil: s.tracer.unrecordedUntil(&d),
			nameServers:     s.poll.listNameServers(e.zones),
		}
		if !d.Primary && !d.Waiting && slices.ContainsFunc(nodes, (*node).inCopy) {
			f.local = d.Name
		}
		key := drainKey(&d, nodes)
		f.local = cmp.Or(f.local, all.byKey[key].local) // the primary's drain may have begun in the same second
		all.byKey[key] = f
		// Whether a dead name is broken, and so needs no node, can change while its verdicts stay.
		all.Provisional = all.Provisional || e.open || usedBy(nodes, (*name).dead)
	}
	return all
}

// IsEmpty reports whether there is no drain to report on.
func (all *DrainFindings) IsEmpty() bool { return len(all.byKey) == 0 }

// Reports returns the report on each drain, by key. own is as Input.Own.
func (all *DrainFindings) Reports(now time.Time, own func(netip.Addr) bool) map[string]DrainReport {
	reports := map[string]DrainReport{}
	for key, f := range all.byKey {
		reports[key] = DrainReport{
			Needed:       f.needed,
			CachedMillis: f.cachedUntil.Sub(now).Milliseconds(),
			Unrecorded:   f.unrecordedUntil.After(now),
			Serves:       first(where(f.nameServers, own), maxServes),
			Local:        f.local,
		}
	}
	return reports
}

// inCopy reports whether a secondary zone uses the node.
func (n *node) inCopy() bool {
	return slices.ContainsFunc(n.names, func(of *name) bool { return of.inputs.Copy })
}

// LocalDrains returns, on the primary of fleet.servers, the servers with drains that its undrain cannot cancel, by drained name.
func LocalDrains(role *control.Role, all map[string]map[string]DrainReport) map[string][]string {
	if role == nil || role.Primary != role.Self {
		return nil
	}
	servers := map[string][]string{}
	for _, x := range where(role.Servers, func(x control.RoleServer) bool { return x.Heard }) {
		for _, reports := range all {
			if name := humanize.Text(reports[x.Name].Local); name != "" {
				servers[name] = lists.AppendNew(servers[name], x.Name)
			}
		}
	}
	return servers
}

// drainKey identifies a drain among servers by its start and its nodes. Its zone would not do: a
// secondary gets one drain for each zone.
func drainKey(d *control.Drain, nodes []*node) string {
	return reportKey(fmt.Sprint(d.Name, " ", d.From.Unix()), nodes)
}

// outageKey identifies an outage among servers by the failed nodes, or by all nodes of a failed site.
func outageKey(nodes []*node) string { return reportKey("down", nodes) }

func reportKey(event string, nodes []*node) string {
	addresses := gather(nodes, func(n *node) []string { return n.Addresses })
	h := fnv.New64a()
	fmt.Fprint(h, event, " ", sortedSet(addresses))
	return fmt.Sprintf("%016x", h.Sum64())
}
