package overview

import (
	"slices"
	"strings"

	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// adviseOnSite returns the command in a site's row of the status page, with the words that introduce it.
func adviseOnSite(s *survey, x *site) control.Advice {
	if x.ID == "" {
		return control.Advice{}
	}
	drains := s.drains.findKeepingOut(x)
	switch {
	case len(drains) > 0:
		return adviseOnUndrain(s, drains)
	case x.Health == control.HealthDrained:
		return control.Advice{Long: describeDeclaredDrain(x.nodes)}
	}
	cli, on := s.adviser.cliToDrain(x)
	if s.fleet.needsPromotion(x) {
		on = " on the primary once there is one"
	}
	if len(x.neededBy) > 0 {
		preview := commandToDrain(cli, x, "--for", "1h", "--force", "--dry-run")
		return control.Advice{Long: describeForce(x) + " To see its effect, run this" + on + ":", Commands: []string{preview}}
	}
	return control.Advice{Long: "To drain the site, run this" + on + ":", Commands: []string{commandToDrain(cli, x, "--for", "1h")}}
}

// adviseOnUndrain returns one command line that cancels the drains of one server.
func adviseOnUndrain(s *survey, drains []control.Drain) control.Advice {
	here := where(drains, func(d control.Drain) bool { return d.Primary == drains[0].Primary })
	cli, on := s.adviser.cliFor(&here[0])
	var commands []string
	for _, d := range here {
		// A command without --zone cancels the drains of all zones, so a second command would fail.
		zone := s.drains.zoneFlag(&d)
		if slices.ContainsFunc(here, func(o control.Drain) bool { return o.Name == d.Name && o.Owner == "" && s.drains.zoneFlag(&o) == "" }) {
			zone = ""
		}
		commands = lists.AppendNew(commands, commandOn(cli, "undrain", &d, zone))
	}
	text := "To cancel the drain, run this" + on + ":"
	if len(here) < len(drains) {
		text = "This server and its primary each have a drain. To cancel one of them, run this" + on + ":"
	}
	return control.Advice{Long: text, Commands: []string{strings.Join(commands, "; ")}}
}

// describeForce says why the drain of a site is refused.
func describeForce(x *site) string {
	return "A drain needs --force, because some clients of " + join(sortedSet(lists.Strings(x.neededBy))) + " have no other site."
}

// describeDeclaredDrain describes nodes that no command has drained.
func describeDeclaredDrain(nodes []*node) string {
	return clause(nodes, "is", "are") + " drained by drain=yes in the zone, or by an agent. geodns undrain cannot cancel that."
}
