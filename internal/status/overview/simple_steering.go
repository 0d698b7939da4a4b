package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/due"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/dns/zonefile"
)

func describeHealthy(s *survey) control.Incident {
	x := control.Incident{Kind: kindNone, Headline: "All sites are up.", Detail: "Nothing to do."}
	count := map[control.Health]int{}
	for _, n := range s.nodes {
		count[n.Health]++
	}
	switch up := count[control.HealthUp]; {
	case len(s.names) == 0:
		x.Headline, x.Detail = "Serving "+humanize.Count(zoneCount(s.Input), "zone")+".", "No name is steered."
	case slices.ContainsFunc(s.nodes, func(n *node) bool { return n.Health == control.HealthUnknown && n.unknown }):
		x.Headline, x.Detail = "No node is known to be down.", "Waiting for probe results."
	case count[control.HealthUnknown] > 0 && up == 0:
		x.Headline, x.Detail = "No node is known to be down.", "Nodes count as live until they have once replied to a probe."
	case count[control.HealthUnknown] > 0:
		x.Headline, x.Detail = "All nodes that have ever passed a probe are up.", "The others count as live."
	case up == 0:
		x.Headline, x.Detail = "No node is probed.", "geodns cannot notice a failure."
	case count[control.HealthDrained] > 0:
		x.Headline = "All probed nodes in service are up."
	case up < len(s.nodes), slices.ContainsFunc(s.sites, func(x *site) bool { return len(x.aliases) > 0 && len(x.nodes) == 0 }):
		x.Headline = "All probed nodes are up."
	case s.byKey[siteKey{}] != nil:
		x.Headline = "All nodes are up."
	}
	var parts []string
	for _, h := range []control.Health{control.HealthUp, control.HealthUnknown, control.HealthDrained, control.HealthUnprobed} {
		if count[h] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", count[h], h))
		}
	}
	if len(parts) > 0 {
		x.Detail += " Nodes: " + strings.Join(parts, ", ") + "."
	}
	return x
}

// findUnprobed reports a forgotten probe-allow: checks that don't run at all, or run for only some of a
// name's nodes.
func findUnprobed(s *survey) []control.Incident {
	anyProbed := slices.ContainsFunc(s.nodes, func(n *node) bool { return n.probed })
	var nodes, others []*node // others belong only to names without a probed node, and make no incident by themselves
	for _, n := range where(s.nodes, func(n *node) bool { return n.refused }) {
		if !anyProbed || slices.ContainsFunc(n.names, func(of *name) bool { return of.probed }) {
			nodes = append(nodes, n)
		} else {
			others = append(others, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}
	detail := ""
	if len(others) > 0 {
		detail = clause(others, "is", "are") + " not being probed either."
	}
	x := control.Incident{
		Kind: kindUnprobed, Headline: clause(nodes, "is", "are") + " not being probed.", Detail: detail,
		Advice: []control.Advice{
			users("Unknown.", "A failure there would go unnoticed."),
			done("It treats unprobed nodes as up.", "It probes these addresses only with permission."),
			s.adviser.addSteps(s.Status.Workflows.Config, todo("Add the addresses to probe-allow.", "It is a list in geodns.yaml.")),
		},
	}
	setFailedNodes(&x, nodes)
	return []control.Incident{x}
}

// findUnchecked reports probes that fail on this machine, so that their nodes' health is not known.
func findUnchecked(all []*name) []control.Incident {
	names := where(all, func(n *name) bool { return len(n.unchecked) > 0 })
	if len(names) == 0 {
		return nil
	}
	return []control.Incident{{
		Kind: kindUnchecked, Failed: distinct(names), Headline: "This server cannot check all nodes of " + join(names) + ".",
		Advice: []control.Advice{
			users("Unknown.", "This server would notice neither a failure nor a recovery."),
			done("It treats those nodes as up.", "Those that were down stay down."),
			todo("Fix the cause on this server.", "For "+join(names[0].unchecked)+": "+names[0].uncheckedWhy+"."),
		},
	}}
}

// lacksCheckEntry reports whether a zone has a check that needs an entry of "checks", and that no server can run. findUnchecked
// reports it only once the last verdicts have expired.
func (s *survey) lacksCheckEntry(zone string) bool {
	apex := zonefile.Apex(zone)
	i := slices.IndexFunc(s.names, func(n *name) bool { return n.served.Domain() == apex && n.inputs.Slots != nil })
	if i < 0 {
		return false
	}
	program := s.names[i].served.Program()
	seen := map[string]bool{}
	for local, t := range program.UsedTargets {
		entry := program.Checks[t.Check].Use
		if entry == "" || seen[entry] {
			continue
		}
		seen[entry] = true
		if s.Target(s.names[i].inputs.Slots[local]).Local {
			return true
		}
	}
	return false
}

func findWriterFaults(s *survey) (list []control.Incident) {
	for _, f := range s.Status.Nodes.Sides {
		if !f.Alarmed() {
			continue
		}
		if len(f.Writers) == 0 && s.drillsName(short(f.Name)) {
			continue
		}
		x := control.Incident{
			Kind: kindWriter, Subjects: []string{short(f.Name)}, Since: f.Alarm,
			Headline: short(f.Name) + " has no writable node that this server can reach.",
		}
		b := draftAdvice{
			Users: users("Probably.", "Writes fail, unless only this server has lost the writer."),
			Done:  done("It did not switch.", "geodns reports the writer, but never elects one."),
			Todo: todo("Check the old writer first.",
				"Promote another node only when the old one is stopped and cannot return as writable."),
		}
		if len(f.Writers) > 1 {
			x.Headline, x.Detail = short(f.Name)+" has more than one writable node.", join(f.Writers)+" accept writes."
			b.Users = users("Their data is at risk.", "The databases can diverge.")
			b.Todo = todo("Make all but one read-only.", "")
		}
		x.Advice = b.list()
		list = append(list, x)
	}
	return list
}

func findSpills(s *survey) (list []control.Incident) {
	for _, l := range s.Status.Nodes.Loads {
		if l.Spill > 0 {
			tag := "capacity="
			detail := fmt.Sprintf("It gets %.0f answers per second from this name server, and has a capacity of %d for each server.",
				l.Rate, l.Capacity)
			if l.FleetIsFuller() {
				tag = "fleet-capacity="
				detail = fmt.Sprintf("It gets %.0f answers per second from %s, %.0f of them from this one, and has a capacity of %d.",
					l.FleetRate, humanize.Count(l.Servers, "name server"), l.Rate, l.FleetCapacity)
			}
			list = append(list, control.Incident{
				Kind: kindOverCapacity, Subjects: []string{l.Name, short(l.Zone)},
				Headline: s.displayName(l.Name, l.Zone) + " is at its capacity.",
				Detail:   detail,
				Advice: []control.Advice{
					users("Some may see delays.", "They are served by their second choice."),
					done(fmt.Sprintf("It diverts %.0f\u00a0%% of the clients.", l.Spill), "They stay if there is no room elsewhere."),
					todo("Add capacity if this lasts.", redirect(s.Status.Workflows.Zones, "Then raise "+tag+" in "+short(l.Zone))),
				},
			})
		}
	}
	return list
}

func findDrill(s *survey) []control.Incident {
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

// findRemovedNames reports the names that were removed together with their policies while they were in demand.
func findRemovedNames(s *survey) []control.Incident {
	empty := setOf(lists.Map(s.Empty, func(n EmptyName) string { return n.Name }))
	var names []string
	var last time.Time
	for n, at := range s.Meter.demand.wanted(s.Now) {
		name := []byte(n.owner + string(n.apex))
		zoneRemains := s.Snapshot.Zones.Named(n.apex) != nil // a removed zone has its own warning
		if zoneRemains && s.Snapshot.LacksAddress(name) && !empty[wire.NameString(name)] {
			names = append(names, short(wire.NameString(name)))
			last = due.Later(last, at)
		}
	}
	if names == nil {
		return nil
	}
	slices.Sort(names)
	return []control.Incident{{
		Kind: kindNameRemoved, Subjects: names,
		Headline: clause(names, "was", "were") + " removed while still in use.",
		Detail:   fmt.Sprintf("The last answer was at %s. This notice ends at %s.", s.clock.format(last), s.clock.deadline(last.Add(demandKept))),
		Advice: []control.Advice{
			users("Yes, if they still ask.", "Queries since the removal are not counted."),
			todo("If the removal was a mistake, undo it.", "Otherwise there is nothing to do."),
		},
	}}
}
