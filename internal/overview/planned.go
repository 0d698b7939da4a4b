package overview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/control"
	"geodns/internal/plain"
	"geodns/internal/steer"
)

// siteNamed returns the only site with a label, or nil. An empty zone matches all zones.
func (s *survey) siteNamed(label, zone string) *site {
	if sites := where(s.byLabel[label], func(x *site) bool { return zone == "" || x.zones[zone] }); len(sites) == 1 && label != "" {
		return sites[0]
	}
	return nil
}

func (s *survey) displayName(label, zone string) string {
	if x := s.siteNamed(label, zone); x != nil {
		return x.Name
	}
	return label
}

func (s *survey) until(d *control.Drain) string {
	if d.Until.IsZero() {
		return ""
	}
	return " until " + s.clock(d.Until)
}

// command returns a command about a site or node, limited to a zone unless that is empty.
func (s *survey) command(verb, label, zone string, more ...string) string {
	if zone != "" {
		more = append([]string{"--zone", short(zone)}, more...)
	}
	return s.CLI.CommandOn(verb, label, more...)
}

// drainCommand returns a command line that drains a site, but nothing else with the same label.
func (s *survey) drainCommand(x *site) string {
	in := func(zone string) string {
		return s.command("drain", x.Label, zone, "--for", "6h", "--reason", "repair")
	}
	var commands []string
	for _, zone := range x.Zones {
		commands = append(commands, in(zone))
	}
	return cmp.Or(strings.Join(commands, "; "), in(""))
}

func (s *survey) drains() (list []control.Incident) {
	for _, d := range first(where(s.ordered, func(d control.Drain) bool { return d.Active }), maxIncidents) {
		x := control.Incident{
			Kind: "drain", Level: control.LevelPlanned, Since: d.From, Until: d.Until,
			Headline: s.displayName(d.Name, d.Zone) + " is drained" + s.until(&d) + ".", Detail: "Reason: " + cmp.Or(d.Reason, "none given") + ".",
		}
		if d.Unmatched {
			x.Level, x.Headline = control.LevelWarning, "The drain of "+d.Name+" has no effect."
			x.Detail = "No zone uses that name any more. If it was renamed, drain it by its new name."
		} else {
			s.adviseOnDrain(&x, &d)
		}
		list = append(list, x)
	}
	return list
}

func (s *survey) adviseOnDrain(x *control.Incident, d *control.Drain) {
	nodes := where(s.nodes, func(n *node) bool { return n.coveredBy(d) })
	var cached time.Time // when the last answer with a node that is also down expires
	failed := where(nodes, func(n *node) bool { return n.failure != nil })
	if len(failed) > 0 {
		x.Headline += " " + clause(failed, "is", "are") + " also down."
	}
	for _, n := range failed {
		left := slices.MinFunc([]time.Time{d.From, n.failure.Since}, time.Time.Compare)
		for _, of := range n.names {
			cached = later(cached, left.Add(of.maxTTL()))
		}
	}
	affected := users("No.", "Other nodes serve them.")
	if dead := namesOf(nodes, (*node).deadNames); len(dead) > 0 {
		affected = users("Yes.", clause(dead, "has", "have")+" no other live node.")
	} else if cached.After(s.Now) {
		x.Level = control.LevelWarning
		affected = users("Some, until "+s.clock(cached)+".", "Drained nodes are down, and resolvers may still have their addresses cached.")
	} else if at := s.siteNamed(d.Name, d.Zone); at != nil && len(at.movedTo) > 0 {
		affected.Long = strings.TrimSpace("They are served from " + join(at.movedTo) + ". " + loads(at.movedTo))
	}
	fix := todo("Cancel the drain when you are done.", "", s.command("undrain", d.Name, d.Zone))
	if !d.Until.IsZero() {
		hours := fmt.Sprintf("%dh", int(d.Until.Sub(s.Now).Hours())+3)
		fix = todo("Finish by "+s.clock(d.Until)+".", "Or extend the drain, or end it early:",
			s.command("drain", d.Name, d.Zone, "--for", hours, "--reason", cmp.Or(d.Reason, "maintenance")), fix.Commands[0])
	}
	if d.Primary {
		fix.Long, fix.Commands = "To change the drain, use the primary.", nil
	}
	off := control.Advice{Question: "Can I switch it off?"}
	off.Short, off.Long = s.canSwitchOff(d, nodes)
	x.Advice = []control.Advice{affected, off, fix}
}

// canSwitchOff answers whether clients can still be sent to drained nodes.
func (s *survey) canSwitchOff(d *control.Drain, nodes []*node) (short, long string) {
	addresses := map[string]bool{}
	for _, n := range nodes {
		for _, a := range n.Addresses {
			addresses[a] = true
		}
	}
	// Other zones may use the same machines under another site, or without one.
	nodes = where(s.nodes, func(n *node) bool {
		return slices.ContainsFunc(n.Addresses, func(a string) bool { return addresses[a] })
	})
	using := namesOf(nodes, func(n *node) []*name {
		return append(where(n.names, func(of *name) bool { return of.census.Stage == steer.AsIfUndrained }), n.serving...)
	})
	names := namesOf(nodes, func(n *node) []*name { return n.names })
	for _, x := range where(s.byLabel[d.Name], func(x *site) bool { return x.coveredBy(d) }) {
		names = append(names, x.aliases...)
	}
	expires := s.lastAnswerExpires(d.From, names)
	local := d.Isolated || !d.Primary && slices.ContainsFunc(names, func(n *name) bool { return n.moment.Copy })
	switch lagging := where(s.Peers.Peers, func(p control.Peer) bool { return p.InSync < p.Zones || !p.Silent.IsZero() }); {
	case len(using) > 0:
		return "No.", clause(using, "still points", "still point") + " to it."
	case len(namesOf(nodes, (*node).deadNames)) > 0:
		return "No.", "It may be needed to end the outage."
	case local:
		return "No.", "This drain applies only to this name server."
	case slices.ContainsFunc(s.names, func(n *name) bool { return n.census.Stage == steer.LastResort }):
		return "Unknown.", "A name uses its last resort (empty=), which ignores drains."
	case len(names) == 0 || d.From.IsZero():
		return "Unknown.", "Wait for the longest TTL of the names that use it."
	case len(lagging) > 0:
		return "Not yet.", "The secondary " + lagging[0].Address + " may not have the drain."
	case expires.After(s.Now):
		return "Not before " + s.clock(expires) + ".", "Until then, resolvers may have its addresses cached."
	}
	return "Yes, since " + s.clock(expires) + ".", "Old answers have expired. Check its traffic first: open connections, unsteered names and other name servers may still use it."
}

// lastAnswerExpires returns when no resolver has a drained address cached for any of the names. A
// drain takes effect late if a secondary lags, a failover switches later, or no other node is live.
func (s *survey) lastAnswerExpires(drained time.Time, names []*name) (expires time.Time) {
	for _, p := range s.Peers.Peers {
		if p.Convergence.Seconds > lagTolerance.Seconds() {
			drained = later(drained, p.Convergence.At)
		}
	}
	for _, n := range names {
		left := later(drained, n.moment.SideOf(n.rule).Since)
		if others := where(n.nodes, func(x *node) bool { return !x.drained && !x.down() }); len(others) > 0 {
			left = later(left, slices.MinFunc(others, func(a, b *node) int { return a.recovered.Compare(b.recovered) }).recovered)
		}
		expires = later(expires, left.Add(n.maxTTL()))
	}
	return expires
}

func (s *survey) drilled(x *site) bool {
	d := s.Status.Drill
	return d != nil && x.coveredBy(&control.Drain{Name: d.Site, Zone: d.Zone})
}

func (s *survey) drill() []control.Incident {
	d := s.Status.Drill
	if d == nil {
		return nil
	}
	return []control.Incident{{
		Kind: "drill", Level: control.LevelPlanned, Since: d.Since, Until: d.Until,
		Headline: "A drill simulates the loss of " + s.displayName(d.Site, d.Zone) + ".",
		Advice: []control.Advice{
			users("They move to other sites.", "The site itself keeps running."),
			done("It treats the site's probes as failed.", "Answers change as in a real outage."),
			todo("Nothing.", "To end the drill early:", s.CLI.Command("drill", "stop")),
		},
	}}
}

// next lists what will happen without the operator.
func (s *survey) next() (list []control.Event) {
	add := func(at time.Time, subject, text string) {
		if e := (control.Event{At: at, Subject: subject, Text: text}); at.After(s.Now) && len(list) < 10*maxEvents {
			list = addOnce(list, e)
		}
	}
	for _, x := range first(s.sites, maxSites) {
		if nodes := where(x.nodes, (*node).down); len(nodes) > 0 {
			subject := join(nodes)
			if x.down() {
				subject = x.Name
			}
			if _, cached, _ := failures(nodes); len(namesOf(nodes, (*node).deadNames)) == 0 {
				add(cached, "Old answers", "with "+subject+" expire")
			}
			list = append(list, control.Event{When: "once up", Subject: subject, Text: "will be live after " + plain.Count(nodes[0].failure.Rise, "good probe")})
		}
	}
	n := &s.Status.Nodes
	for _, d := range s.ordered {
		add(d.From, s.displayName(d.Name, d.Zone), because("will be drained", d.Reason))
		add(d.Until, s.displayName(d.Name, d.Zone), "returns from its drain")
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
