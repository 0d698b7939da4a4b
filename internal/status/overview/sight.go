package overview

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/status/record"
	"geodns/internal/steer/report"
)

// This file describes the sites, nodes and names for the record. An incident lasts until the verdicts change, but an
// outage runs from the first failed probe to the first good one.

// sampledNames is how many of the names that use a site or node go on record.
const sampledNames = 3

// steadyAfter is the number of good probes after which a flaky target counts as back.
const steadyAfter = 5

// Observe is like FindIncidents, and also returns what the record needs. It leaves out control.SwitchOffQuestion.
func (r *Routine) Observe(in Input) ([]control.Incident, *record.Sight) {
	s := r.startSurvey(in)
	s.forRecord = true
	o := observer{s, record.NewSight(record.TimeOf(s.Now))}
	for _, x := range s.sites {
		o.observeSite(x)
	}
	o.observeNames()
	o.observeServers()
	return incidents(s), o.sight
}

// IsOnRecordOtherwise reports whether a kind of incident is about something that Observe describes itself.
func IsOnRecordOtherwise(kind string) bool {
	return slices.Contains([]string{kindSiteDown, kindNodesDown, kindNameDown, kindDrain, kindSilent, kindCutOff, kindIsolated}, kind)
}

// ListUsed returns the sites and nodes that a steered name has.
func ListUsed(in *Input, steered string) (used []record.Subject) {
	for _, of := range where(newSurvey(in).names, func(n *name) bool { return n.Name == steered }) {
		for _, n := range of.nodes {
			used = append(used, n.asSubject(record.Node), record.Subject{Kind: record.Site, ID: n.site.ID})
		}
	}
	return used
}

type observer struct {
	*survey
	sight *record.Sight
}

// probeState is what the latest probes say about some targets that are down.
type probeState struct {
	// failing, undecided and passing count the targets. An undecided one has had too few probes since its results turned.
	failing, undecided, passing int
	// firstFailed and lastFailed are when the first and the last of them began to fail, and lastPassed likewise.
	firstFailed, lastFailed, lastPassed time.Time
}

func readProbes(targets []*control.Target) (p probeState) {
	for _, t := range targets {
		switch {
		case t.Drilled:
		case t.OK && (t.Flaky == nil || t.Successes >= steadyAfter):
			p.passing++
			p.lastPassed = due.Later(p.lastPassed, t.Turned)
		case !t.OK && (t.FromPeers || (t.Fails >= t.Fall && !t.At.IsZero())):
			p.failing++
			p.firstFailed = due.First(p.firstFailed, t.Turned)
			p.lastFailed = due.Later(p.lastFailed, t.Turned)
		default:
			p.undecided++
		}
	}
	return p
}

// note adds the state of a site or node to the sight.
func (o observer) note(subject record.Subject, p probeState, since time.Time, describe func() record.Details) {
	switch {
	case p.failing > 0:
		o.sight.Faults[subject] = record.Fault{Since: record.TimeOf(since), Details: describe()}
	case p.undecided > 0:
		o.sight.Faults[subject] = record.Fault{Undecided: true}
	default:
		o.sight.Recovered[subject] = record.TimeOf(p.lastPassed)
	}
}

func (o observer) noteUnknown(subject record.Subject) {
	o.sight.Faults[subject] = record.Fault{Details: record.Details{Unknown: true}}
}

func (n *node) asSubject(kind record.Kind) record.Subject {
	return record.Subject{Kind: kind, ID: control.NodePart(n.Name, slices.Min(n.Addresses))}
}

func (n *name) asSubject(kind record.Kind) record.Subject {
	return record.Subject{Kind: kind, ID: record.NameID(n.Name, n.Type)}
}

func (o observer) observeSite(x *site) {
	probed := where(x.nodes, func(n *node) bool { return n.probed })
	for _, n := range probed {
		o.observeNode(n)
	}
	if x.ID == "" {
		return
	}
	subject := record.Subject{Kind: record.Site, ID: x.ID}
	o.sight.Watched[subject] = record.Label{Title: x.Name, Place: x.Label}
	if x.Health == control.HealthDrained {
		o.noteDrain(record.Subject{Kind: record.SiteDrain, ID: x.ID}, x.Since, x.nodes, x)
	}
	isUnknown := func(n *node) bool { return n.unknown && !n.failing() }
	works := func(n *node) bool {
		return !isUnknown(n) && (!n.failing() || slices.ContainsFunc(n.serving, (*name).checked))
	}
	all := readProbes(gather(probed, func(n *node) []*control.Target { return n.failures }))
	switch {
	case slices.ContainsFunc(probed, works), all.passing > 0:
		o.sight.Recovered[subject] = record.TimeOf(all.lastPassed)
	case len(probed) == 0, slices.ContainsFunc(probed, isUnknown):
		o.noteUnknown(subject)
	case all.undecided > 0 && slices.ContainsFunc(probed, func(n *node) bool { return readProbes(n.failures).failing == 0 }):
		o.sight.Faults[subject] = record.Fault{Undecided: true}
	default:
		o.note(subject, all, all.lastFailed, func() record.Details { return o.describeMissing(probed, x) })
	}
}

func (o observer) observeNode(n *node) {
	subject := n.asSubject(record.Node)
	o.sight.Watched[subject] = record.Label{Title: n.Name, Site: n.site.ID, Place: n.site.Label}
	if n.Health == control.HealthDrained && (n.site.Health != control.HealthDrained || n.site.ID == "") {
		o.noteDrain(n.asSubject(record.NodeDrain), n.Since, []*node{n}, n.site)
	}
	p := readProbes(n.failures)
	// A relapse changes no verdict, and neither does the first good probe.
	isYoung := o.Now.Sub(p.lastFailed) < 5*time.Minute
	o.sight.Unsettled = o.sight.Unsettled || p.passing+p.undecided > 0 || isYoung
	if n.unknown && !n.failing() {
		o.noteUnknown(subject)
		return
	}
	o.note(subject, p, p.firstFailed, func() record.Details { return o.describeMissing([]*node{n}, n.site) })
}

func (o observer) noteDrain(subject record.Subject, since time.Time, nodes []*node, at *site) {
	d := o.describeMissing(nodes, at)
	d.Reason = ""
	for i := range o.drains.list {
		if drain := &o.drains.list[i]; drain.Active && nodes[0].coveredBy(drain) {
			d.Reason = drain.Reason
		}
	}
	o.sight.Faults[subject] = record.Fault{Since: record.TimeOf(since), Details: d}
}

// describeMissing says why nodes are out of service, who is hit, and where they go.
func (o observer) describeMissing(nodes []*node, at *site) (d record.Details) {
	names := map[string]bool{}
	for _, n := range nodes {
		serving := setOf(n.serving)
		for _, of := range n.names {
			if id := of.asSubject(record.Name).ID; !serving[of] && !names[id] && o.movesUsers(of) {
				names[id] = true
				d.Names = first(sortedSet(append(d.Names, id)), sampledNames)
			}
		}
		if d.Reason == "" && n.failing() && !n.failure.OK {
			d.Reason = n.failure.Reason
		}
	}
	d.NamesAll = len(names)
	d.MovedTo = lists.Strings(at.movedTo)
	return d
}

// movesUsers reports whether a name's users notice a loss of nodes. Those of a failover do not if only a standby is lost,
// and go nowhere if it is manual. If that kills the name, the history says so.
func (o observer) movesUsers(n *name) bool {
	if !n.rule.FailsOver() || (n.dead() && !staysOnWorkingNodes(n)) {
		return true
	}
	return !n.rule.Spec.ByHand && o.Now.Sub(n.inputs.ActiveStep(n.rule).Since) < sameFault
}

func (o observer) observeNames() {
	for _, n := range o.names {
		if n.probed {
			o.sight.Watched[n.asSubject(record.Name)] = record.Label{}
		}
	}
	for _, n := range o.Empty {
		subject := record.Subject{Kind: record.Name, ID: record.NameID(n.String(), wire.TypeString(n.Type))}
		o.sight.Watched[subject] = record.Label{}
		o.sight.Faults[subject] = record.Fault{Since: record.TimeOf(n.loss.At)}
	}
	for _, n := range o.names {
		subject := n.asSubject(record.Name)
		_, isWatched := o.sight.Watched[subject]
		other, hasFault := o.sight.Faults[subject] // of another type of record
		switch {
		case !isWatched:
			o.sight.Watched[n.asSubject(record.UncheckedName)] = record.Label{}
		case hasFault && !other.Unknown && !other.Undecided:
		case n.dead() && !n.isDrilled():
			o.observeDeadName(subject, n)
		case len(n.unchecked) > 0, allAre(n.nodes, func(x *node) bool { return x.unknown }):
			o.noteUnknown(subject)
		}
	}
}

// observeDeadName notes a name without a live node, unless its answers lead to nodes that work all the same.
func (o observer) observeDeadName(subject record.Subject, n *name) {
	answered := o.readAnswered(n)
	var since time.Time
	isUndecided := false
	for _, p := range answered {
		if p.failing+p.undecided == 0 {
			o.sight.Recovered[subject] = record.TimeOf(p.lastPassed)
			return
		}
		isUndecided = isUndecided || p.failing == 0
		since = due.Later(since, p.firstFailed)
	}
	if isUndecided {
		o.sight.Faults[subject] = record.Fault{Undecided: true}
		return
	}
	if len(answered) == 0 {
		since = readProbes(n.failures).lastFailed
	}
	// A command can kill a name long after its nodes have failed.
	if step := n.inputs.ActiveStep(n.rule); step.By != "" {
		since = due.Later(since, step.Since)
	}
	for _, x := range where(n.nodes, func(x *node) bool { return x.Health == control.HealthDrained }) {
		since = due.Later(since, x.Since)
	}
	o.sight.Faults[subject] = record.Fault{Since: record.TimeOf(since)}
	o.sight.Unsettled = o.sight.Unsettled || o.Now.Sub(since) < 5*time.Minute
}

// readAnswered returns the state of each record that the clients of a dead name get. It omits the records of other clients.
func (o observer) readAnswered(n *name) (list []probeState) {
	if n.census.Stranded != nil {
		return nil
	}
	offers := report.Offers(o.chooser, n.inputs, n.rule, n.census)
	for _, x := range n.inputs.Members(n.rule, n.census.Type) {
		isOffered := func(y report.Offer) bool { return !y.Out && y.Addr == x.Addr && bytes.Equal(y.Host, x.WireHost()) }
		if slices.ContainsFunc(offers, isOffered) {
			targets := report.TargetsOf(&x)
			faults := where(n.faults, func(f fault) bool { return slices.Contains(targets, f.local) })
			list = append(list, readProbes(lists.Map(faults, func(f fault) *control.Target { return f.target })))
		}
	}
	return list
}

// observeServers notes the members that this server does not hear, so that a reader knows how far to trust it.
func (o observer) observeServers() {
	if isIsolated(o.Status) {
		o.sight.Faults[record.Subject{Kind: record.Isolated}] = record.Fault{Since: record.TimeOf(o.Status.Nodes.Isolation.Since)}
	}
	servers := allServers(o.Status)
	for _, x := range where(servers, func(x control.FleetServer) bool { return x.Self }) {
		o.sight.Place = strings.ToLower(x.Site)
	}
	hearsOtherSite, missesOtherSite := false, false
	var lastHeard time.Time
	for _, x := range where(servers, func(x control.FleetServer) bool { return !x.Self }) {
		wasStopped := o.fleet.wasStopped(x.Name)
		if !x.Heard {
			silence := record.Fault{Since: record.TimeOf(x.LastHeard), Details: record.Details{Planned: wasStopped}}
			o.sight.Faults[record.Subject{Kind: record.Silence, ID: x.Name}] = silence
		}
		if !strings.EqualFold(x.Site, o.sight.Place) {
			hearsOtherSite = hearsOtherSite || x.Heard
			missesOtherSite = missesOtherSite || (!x.Heard && !wasStopped)
			lastHeard = due.Later(lastHeard, x.LastHeard)
		}
	}
	if missesOtherSite && !hearsOtherSite {
		o.sight.Faults[record.Subject{Kind: record.Alone}] = record.Fault{Since: record.TimeOf(lastHeard)}
	}
}
