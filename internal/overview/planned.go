package overview

import (
	"cmp"
	"fmt"
	"maps"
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
	return s.CLI.Command(append([]string{verb, label}, more...)...)
}

// drainCommands returns the commands that drain a site, but no other site with the same label.
func (s *survey) drainCommands(x *site) (list []string) {
	zones := []string{""}
	if x.ID != x.Label {
		zones = slices.Sorted(maps.Keys(x.zones))
	}
	for _, zone := range first(zones, 5) {
		list = append(list, s.command("drain", x.Label, zone, "--for", "6h", "--reason", "repair"))
	}
	return list
}

func (s *survey) drains() (list []control.Incident) {
	for _, d := range first(where(s.Status.Nodes.Drains, func(d control.Drain) bool { return d.Active }), maxIncidents) {
		x := control.Incident{
			Kind: "drain", Level: control.LevelPlanned, Since: d.From, Until: d.Until,
			Headline: s.displayName(d.Name, d.Zone) + " is drained" + s.until(&d) + ".", Detail: because("By command", d.Reason) + ".",
		}
		if d.Unmatched {
			x.Level, x.Headline = control.LevelWarning, "The drain of "+d.Name+" has no effect."
			x.Detail = "No zone uses that name any more. If it was renamed, drain it by its new name."
		} else {
			x.Advice = s.drainAdvice(&d)
		}
		// A secondary gets one copy of a drain for each zone.
		if !slices.ContainsFunc(list, func(o control.Incident) bool { return o.Headline == x.Headline }) {
			list = append(list, x)
		}
	}
	return list
}

func (s *survey) drainAdvice(d *control.Drain) []control.Advice {
	nodes := where(s.nodes, func(n *node) bool { return n.coveredBy(d) })
	affected := users("No.", "Other nodes serve them.")
	if dead := namesOf(nodes, (*node).deadNames); len(dead) > 0 {
		affected = users("Yes.", clause(dead, "has", "have")+" no other live node.")
	} else if x := s.siteNamed(d.Name, d.Zone); x != nil && len(x.movedTo) > 0 {
		affected.Long = strings.TrimSpace("They are served from " + join(x.movedTo) + ". " + loads(x.movedTo))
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
	return []control.Advice{affected, off, fix}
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
	expires, local := d.From, d.Isolated
	for _, n := range nodes {
		for _, of := range n.names {
			expires, local = later(expires, d.From.Add(of.maxTTL)), local || of.moment.Copy && !d.Primary
		}
	}
	switch lagging := where(s.Peers.Peers, func(p control.Peer) bool { return p.InSync < p.Zones || !p.Silent.IsZero() }); {
	case len(using) > 0:
		return "No.", clause(using, "still points", "still point") + " to it."
	case local:
		return "No.", "This drain applies only to this name server."
	case len(nodes) == 0 || d.From.IsZero():
		return "Unknown.", "Wait for the longest TTL of the names that use it."
	case len(lagging) > 0:
		return "Not yet.", "The secondary " + lagging[0].Address + " may not have the drain."
	case expires.After(s.Now):
		return "Not before " + s.clock(expires) + ".", "Until then, resolvers may have its addresses cached."
	}
	return "Yes, since " + s.clock(expires) + ".", "Old answers have expired. Open connections and unsteered names may still use it."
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
			_, cached, _ := failures(nodes)
			add(cached, "Old answers", "with "+subject+" expire")
			list = append(list, control.Event{When: "once up", Subject: subject, Text: "will be live after " + plain.Count(nodes[0].failure.Rise, "good probe")})
		}
	}
	n := &s.Status.Nodes
	for _, d := range n.Drains {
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
