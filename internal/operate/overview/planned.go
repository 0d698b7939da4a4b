package overview

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/control"
	"geodns/internal/health"
)

// siteNamed returns the only site with a label, or nil. An empty zone matches all zones.
func (tp *topology) siteNamed(label, zone string) *site {
	if sites := where(tp.byLabel[label], func(x *site) bool { return zone == "" || x.zones[zone] }); len(sites) == 1 && label != "" {
		return sites[0]
	}
	return nil
}

func (tp *topology) displayName(label, zone string) string {
	if x := tp.siteNamed(label, zone); x != nil {
		return x.Name
	}
	return label
}

// extent returns the words that limit a drain to a name and a time.
func (ck *clock) extent(d *control.Drain) string {
	if d.Until.IsZero() {
		return d.For()
	}
	return d.For() + " until " + ck.format(d.Until)
}

// command returns a command about a site or node, limited to a zone unless that is empty.
func command(cli control.CLI, verb, label, zone string, more ...string) string {
	if zone != "" {
		more = append([]string{"--zone", short(zone)}, more...)
	}
	return cli.CommandOn(verb, label, more...)
}

// drainList knows the drains, and what they cover.
type drainList struct {
	*topology
	// list lacks the copies that a secondary gets for each further zone.
	list        []control.Drain
	otherFamily map[drainScope]*OtherFamily // caches missedAddresses
}

func listDrains(tp *topology) drainList {
	dl := drainList{topology: tp, otherFamily: map[drainScope]*OtherFamily{}}
	seen := map[control.Drain]bool{}
	for _, d := range tp.Status.Nodes.Drains {
		key := d
		if d.Primary {
			key.Zone = ""
		}
		if !seen[key] {
			dl.list, seen[key] = append(dl.list, d), true
		}
	}
	return dl
}

// zoneFlag returns the --zone for commands about a drain. A transferred drain always has a zone, even
// if the primary's command had none.
func (dl *drainList) zoneFlag(d *control.Drain) string {
	if d.Primary && len(dl.byLabel[d.Name]) < 2 {
		return ""
	}
	return d.Zone
}

// commandOn returns a command about an existing drain.
func commandOn(cli control.CLI, verb string, d *control.Drain, zone string, more ...string) string {
	if d.Owner != "" {
		return command(cli, verb, d.Name, "", append([]string{"--name", short(d.Owner)}, more...)...)
	}
	return command(cli, verb, d.Name, zone, more...)
}

// drainCommand returns a command line that drains a site, but nothing else with the same label, and
// where to run it.
func (ad *adviser) drainCommand(x *site) (line, on string) {
	cli, on := ad.cliToDrain(x)
	in := func(zone string) string {
		return command(cli, "drain", x.Label, zone, "--for", "6h", "--reason", "repair")
	}
	return cmp.Or(strings.Join(lists.Map(x.Zones, in), "; "), in("")), on
}

// inForce returns the active drains. Overlapping ones of the same thing count as the one that ends last,
// with the earliest start.
func (dl *drainList) inForce() (list []control.Drain) {
	at := map[control.Drain]int{}
	for _, d := range where(dl.list, func(d control.Drain) bool { return d.Active }) {
		key := control.Drain{Name: d.Name, Zone: dl.zoneFlag(&d), Owner: d.Owner, Primary: d.Primary, Isolated: d.Isolated}
		i, seen := at[key]
		if !seen {
			at[key], list = len(list), append(list, d)
			continue
		}
		from := slices.MinFunc([]time.Time{list[i].From, d.From}, time.Time.Compare)
		if until := list[i].Until; !until.IsZero() && (d.Until.IsZero() || d.Until.After(until)) {
			list[i] = d
		}
		list[i].From = from
	}
	return list
}

func findDrains(s *survey) (list []finding) {
	inForce := first(s.drains.inForce(), maxIncidents)
	covered := s.Meter.covered.update(s, inForce)
	for _, d := range inForce {
		retired := d.Unmatched && !s.drains.mayBeUnavailable(&d) && s.tracer.retired(&d, covered[targetOf(&d)])
		if retired {
			s.drains.markRetired(targetOf(&d))
		}
		if retired && !d.Until.IsZero() {
			continue // the drain ends by itself
		}
		f := newFinding(kindDrain, d.From, strings.Fields(d.Name+" "+short(s.drains.zoneFlag(&d))+" "+short(d.Owner))...)
		f.Until = d.Until
		f.drainUnmatched = d.Unmatched
		f.nodeRetired = retired
		if d.Unmatched {
			f.describe = func(x *control.Incident) { describeUnmatchedDrain(s, x, &d, retired) }
		} else {
			examineDrain(s, &f, &d)
		}
		list = append(list, f)
	}
	return list
}

// drainState is how far a drain has come.
type drainState struct {
	nodes     []*node
	switchOff control.Advice
	proof     drainProof
	// failure is set if drained nodes have failed and users may notice, unless the nodes are returning.
	failure   *impact
	returning bool
}

func examineDrain(s *survey, f *finding, d *control.Drain) {
	nodes, sites := s.drains.drained(d)
	state := drainState{nodes: nodes, switchOff: control.Advice{Question: control.SwitchOffQuestion}}
	state.switchOff.Short, state.switchOff.Long, state.proof = canSwitchOff(s, d, nodes, sites)
	// Once the nodes can be switched off, their failure cannot reach any user.
	if failed := where(nodes, (*node).failing); len(failed) > 0 && state.proof != proven {
		m := s.impact(failed)
		exposed := m.expires.After(s.Now) || m.isOngoing() || m.byOthers()
		drainHarms := keepsHosts(nodes) || usedBy(nodes, (*name).needsIPv4)
		switch {
		case !exposed && m.isOver():
		case s.recovery.returning(failed) && !drainHarms:
			state.returning = true
		case exposed:
			f.effect = sentToFailedNodes
			state.failure = &m
		default:
			state.failure = &m
		}
	}
	if len(nodes) > 0 && nodes[0].site.dark() {
		f.Continues = kindSiteDown + ":" + nodes[0].site.ID
		if nodes[0].site.failedBefore(d.From) {
			f.Runbook = s.kinds[kindSiteDown].runbook
		}
	}
	f.describe = func(x *control.Incident) { describeDrain(s, x, d, &state) }
}

func describeUnmatchedDrain(s *survey, x *control.Incident, d *control.Drain, retired bool) {
	x.Headline = "The drain of " + d.Name + d.For() + " has no effect."
	x.Detail = "No zone uses that name any more. If it was renamed, drain it by its new name."
	switch {
	case s.drains.mayBeUnavailable(d):
		x.Headline = "The drain of " + d.Name + d.For() + " cannot be checked while a zone is not being served."
		x.Detail = "No other zone uses that name. If it was renamed, drain it by its new name."
		return
	case retired:
		x.Headline = d.Name + " was removed while it was drained."
		x.Detail = "No steered name uses its addresses any more."
	case d.Owner != "":
		x.Detail = "That name does not use it any more."
	}
	cli, on := s.adviser.cliFor(d)
	x.Advice = []control.Advice{todo("Cancel this drain"+on+".", "", commandOn(cli, "undrain", d, s.drains.zoneFlag(d)))}
}

// mayBeUnavailable reports whether what a drain names may be in a zone that is not being served.
func (dl *drainList) mayBeUnavailable(d *control.Drain) bool {
	return len(dl.unavailable) > 0 && (d.Zone == "" || slices.Contains(dl.unavailable, d.Zone))
}

// underMaintenance reports whether a whole site is drained until a set time. Its machines may then stop and start in any
// order. A drain without an end could hide the loss of a name server permanently.
func (dl *drainList) underMaintenance(label string) bool {
	return slices.ContainsFunc(dl.list, func(d control.Drain) bool {
		wholeSite := d.Name == label && d.Owner == "" && dl.zoneFlag(&d) == ""
		return wholeSite && d.Active && !d.Until.IsZero()
	})
}

// drained returns what a drain covers.
func (dl *drainList) drained(d *control.Drain) ([]*node, []*site) {
	nodes := where(dl.nodes, func(n *node) bool { return n.coveredBy(d) })
	// If the host's own addresses are steered, the host can stay in a pool without the drained one.
	if slices.ContainsFunc(nodes, func(n *node) bool { return n.host == "" }) {
		nodes = where(nodes, func(n *node) bool { return n.drained || !n.hostHas(d) })
	}
	return nodes, where(dl.byLabel[d.Name], func(x *site) bool { return x.coveredBy(d) })
}

// withDrainedAddress adds the address by which a host was drained, because other names may point to it too.
func withDrainedAddress(d *control.Drain, nodes []*node) []*node {
	if !slices.ContainsFunc(nodes, func(n *node) bool { return n.hostHas(d) }) {
		return nodes
	}
	a, _ := netip.ParseAddr(d.Name)
	return append(slices.Clip(nodes), &node{addrs: []netip.Addr{a}})
}

// unrecorded reports whether a drain outlived the record of answers, as after a lost store.
func (tr *tracer) unrecorded(d *control.Drain) bool {
	return tr.knownSince.Sub(d.From) > time.Second && tr.Now.Sub(d.From) < 24*time.Hour
}

func describeDrain(s *survey, x *control.Incident, d *control.Drain, state *drainState) {
	nodes := state.nodes
	x.Headline = s.displayName(d.Name, d.Zone) + " is drained" + s.clock.extent(d) + "."
	x.Detail = "Reason: " + cmp.Or(d.Reason, "none given") + "."
	if d.Token != "" {
		x.Detail += " Set by token " + d.Token + "."
	}
	affected := users("No.", "Other nodes serve them.")
	if at := s.siteNamed(d.Name, d.Zone); at != nil && len(at.movedTo) > 0 {
		affected.Long = sentences("They are served from "+join(at.movedTo)+".", loads(at.movedTo))
	}
	if keepsHosts(nodes) {
		affected = users("Possibly.", "Some clients are still sent there.")
	}
	if text := needsIPv4Text(nodes); text != "" {
		affected = users("Yes, some.", text)
	}
	if failed := where(nodes, (*node).failing); len(failed) > 0 {
		x.Headline += " " + clause(failed, "is", "are") + " also down."
	}
	if state.returning {
		affected = usersOfRecovery()
	} else if state.failure != nil {
		affected = describeImpact(s, state.failure)
	}
	if dead := namesOf(nodes, (*node).deadNames); len(dead) > 0 {
		affected = users("Yes.", noneLive(dead, "no other live node"))
		if allAre(dead, staysOnWorkingNodes) {
			affected = usersOfDrainedChoice()
		}
	}
	cli, on := s.adviser.cliFor(d)
	fix := todo("Cancel the drain"+on+" when you are done.", "", commandOn(cli, "undrain", d, s.drains.zoneFlag(d)))
	if !d.Until.IsZero() {
		hours := fmt.Sprintf("%dh", int(d.Until.Sub(s.Now).Hours())+3)
		fix = todo("Finish by "+s.clock.format(d.Until)+".", "Or extend the drain"+on+", or end it early:",
			commandOn(cli, "drain", d, s.drains.zoneFlag(d), "--for", hours, "--reason", cmp.Or(d.Reason, "maintenance")),
			fix.Commands[0])
	}
	notes := roleWarnings(s, d)
	off := state.switchOff
	if state.proof == proven && len(notes) > 0 {
		off.Short = "The nodes, yes; the name server, not yet."
	}
	off.Long = sentences(off.Long, sentences(notes...))
	x.Advice = []control.Advice{affected, off, fix}
}

// checkTraffic follows every answer that allows switching off.
const checkTraffic = "Check its traffic first: connections may be open, and browsers keep an address for a minute."

// drainProof says whether a drain has done all that it can.
type drainProof uint8

const (
	unproven            drainProof = iota
	provenWithCondition            // the operator must check something that the server cannot
	proven
)

// canSwitchOff answers whether clients can still be sent to drained nodes.
func canSwitchOff(s *survey, d *control.Drain, nodes []*node, sites []*site) (short, long string, proof drainProof) {
	names := namesUsing(nodes, sites...)
	e := s.tracer.exposure(withDrainedAddress(d, nodes), sites...)
	inFleet := s.poll.askFleet(&e, &e.spareExpires, drainKey(d, nodes),
		"has not confirmed the drain. It may not have it yet, or serve other zones")
	doubt := e.doubts.worst()
	until, cached := s.clock.deadline(e.spareExpires), e.spareExpires.After(s.Now)
	ours := "This server's old answers have expired."
	if cached {
		ours = "Old answers may be cached until " + until + "."
	}
	switch {
	case d.Owner != "":
		return "No.", "This drain is only" + d.For() + ".", unproven
	case len(e.steered) > 0:
		return "No.", clause(e.steered, "still points", "still point") + " to it.", unproven
	case len(namesOf(nodes, (*node).deadNames)) > 0:
		return "No.", "It may be needed to end the outage.", unproven
	case d.Isolated || (!d.Primary && slices.ContainsFunc(names, func(n *name) bool { return n.inputs.Copy })):
		return "No.", "This drain applies only to this name server.", unproven
	case e.byOthers():
		return "No.", e.elsewhere, unproven
	case len(names) == 0:
		return "Unknown.", "No steered name uses it.", unproven
	case s.Status.Role.PrimaryLacksKeys():
		return "Unknown.", "The primary lacks signing keys, so its signed zones may not follow this drain.", unproven
	}
	otherFamily := s.drains.missedAddresses(d)
	switch {
	case doubt.rank == secondaryLate:
		short, long = "Not yet.", doubt.text
	case d.Primary && !inFleet && s.fleet.primaryTrouble(d.Zone) != "":
		short, long = "Unknown.", "Check the other name servers, because "+s.fleet.primaryTrouble(d.Zone)+". "+ours
	case d.Primary && !inFleet:
		short, long = "Unknown.", "Ask the primary, which monitors the other name servers. "+ours
	case doubt.rank != noDoubt:
		short, long = "Unknown.", doubt.text+" "+ours
	case cached:
		short, long = "Not before "+until+".", "Until then, resolvers may have its addresses cached."
	case s.tracer.unrecorded(d):
		short, long = "Unknown.", "Answers from before "+s.clock.format(s.tracer.knownSince)+
			" are not on record, and may have had a longer TTL. Check its traffic."
	case len(e.plain) > 0:
		short, long = "Only if unsteered names can go down.", "Other old answers have expired."
	case otherFamily.addrs != nil && len(sites) > 0 && !s.nodeLabels[d.Name]:
		proof = provenWithCondition
		short = "Only if the site has no other address in service."
		long = "Old answers with its known addresses have expired."
	case otherFamily.addrs != nil:
		proof = provenWithCondition
		short = "Only if the machine has no other address in service."
		long = "Old answers with " + d.Name + " have expired."
	case keepsHosts(nodes), len(e.withOtherMX) > 0:
		proof = provenWithCondition
		short, long = "Only if some mail or requests can wait until it is back.", "Other old answers have expired."
	default:
		proof = proven
		short = "Yes, since " + s.clock.deadline(due.Later(e.spareExpires, d.From)) + "."
		long = "Old answers have expired."
	}
	long = sentences(long, otherFamily.text(), keptText(nodes), e.otherMXText())
	if proof != unproven {
		long += " " + checkTraffic
	}
	if proof != unproven && s.Now.Sub(s.tracer.knownSince) < 24*time.Hour {
		long += " Answers from before " + s.clock.format(s.tracer.knownSince) + " are not on record."
	}
	if cached && !d.Until.IsZero() && d.Until.Before(e.spareExpires) {
		long += " The drain ends before that: extend it."
	}
	return short, sentences(long, e.plainText()), proof
}

// missedAddresses returns the addresses that a drain for all names may have missed.
func (dl *drainList) missedAddresses(d *control.Drain) *OtherFamily {
	scope := drainScope{d.Name, dl.zoneFlag(d)}
	if dl.otherFamily[scope] == nil {
		dl.otherFamily[scope] = new(OtherFamilyOf(dl.World, health.Drain{Name: scope.name, Zone: scope.zone, From: d.From}, nil))
	}
	return dl.otherFamily[scope]
}

func (tp *topology) drilled(x *site) bool {
	d := tp.Status.Drill
	return d != nil && x.coveredBy(&control.Drain{Name: d.Site, Zone: d.Zone})
}

// isDrilled reports whether a drill keeps a working node from the name. Such a name needs no alarm: either the operator
// has accepted its loss, or the drill is about to end itself.
func (n *name) isDrilled() bool {
	return slices.ContainsFunc(n.failures, func(t *control.Target) bool { return t.Drilled })
}

// drillsName reports whether that is true of any records with a name.
func (tp *topology) drillsName(text string) bool {
	return slices.ContainsFunc(tp.names, func(n *name) bool { return n.Name == text && n.isDrilled() })
}

func drill(s *survey) []control.Incident {
	d := s.Status.Drill
	if d == nil {
		return nil
	}
	affected := users("They move to other sites.", "The site itself keeps running.")
	dead := where(s.names, func(n *name) bool { return n.dead() && n.isDrilled() })
	if lost := where(dead, func(n *name) bool { return !needsCommand(n) }); len(lost) > 0 {
		affected = users("Possibly.", noneLive(lost, "no live node"))
	}
	if staying := where(dead, needsCommand); len(staying) > 0 {
		affected.Long += " " + clause(staying, "stays", "stay") + " there (failover=manual)."
	}
	return []control.Incident{{
		Kind: kindDrill, Since: d.Since, Until: d.Until, Hides: []string{idOf(kindSiteDown, d.Site)},
		Headline: "A drill simulates the loss of " + s.displayName(d.Site, d.Zone) + ".",
		Advice: []control.Advice{
			affected,
			done("It treats the site's probes as failed.", "Answers change as in a real outage."),
			todo("Nothing.", "To end the drill early:", s.CLI.Command("drill", "stop")),
		},
	}}
}

// upcoming lists what will happen without the operator.
func upcoming(s *survey) (list []control.Event) {
	list = s.expiries
	add := func(at time.Time, subject, text string) {
		e := control.Event{At: at, Subject: subject, Text: text}
		if at.After(s.Now) && len(list) < 10*maxEvents {
			list = lists.AppendNew(list, e)
		}
	}
	for _, x := range first(s.sites, maxSites) {
		if nodes := where(x.nodes, (*node).down); len(nodes) > 0 {
			subject := join(nodes)
			if x.down() {
				subject = x.Name
			}
			text := "will be live after " + plain.Count(nodes[0].failure.Rise, "good probe")
			if nodes[0].failure.Own != "" {
				text = "will be live when the other sites reach it"
			}
			list = append(list, control.Event{When: "once up", Subject: subject, Text: text})
		}
	}
	n := &s.Status.Nodes
	for _, d := range s.drains.list {
		add(d.From, s.displayName(d.Name, d.Zone), because("will be drained"+d.For(), d.Reason))
		prolonged := slices.ContainsFunc(s.drains.list, func(other control.Drain) bool { return prolongs(&other, &d) })
		if !prolonged && !d.Unmatched {
			add(d.Until, s.displayName(d.Name, d.Zone), "returns from its drain"+d.For())
		}
	}
	for _, f := range n.Sides {
		add(f.Back, short(f.Name), "switches back from "+f.Step)
	}
	for _, r := range n.Ramps {
		add(r.Until, s.displayName(r.Site, r.Zone)+r.Address, "has all its clients back")
	}
	if n.Isolation != nil {
		add(n.Isolation.Until, "Unreachable nodes", "will be marked down")
	}
	return list
}

// prolongs reports whether other keeps everything drained that d drains, at the moment when d ends.
func prolongs(other, d *control.Drain) bool {
	// A drain without a zone applies to all zones, and a drain without an owner to all steered names.
	coversZone := other.Zone == "" || other.Zone == d.Zone
	coversOwner := other.Owner == "" || other.Owner == d.Owner
	if other.Name != d.Name || !coversZone || !coversOwner {
		return false
	}
	hasBegun := !other.From.After(d.Until)
	endsLater := other.Until.IsZero() || other.Until.After(d.Until)
	return hasBegun && endsLater
}
