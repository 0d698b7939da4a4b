package overview

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/failoversync"
)

// adviser knows on which server a command belongs, and what to check before it.
type adviser struct {
	*topology
	fleet *fleetView
}

// outsideWarning returns sentences and a space if no third site can tell whether the other one is lost, or else "".
func (ad *adviser) outsideWarning() string {
	if check := ad.checkOtherHalf(control.Advice{}); check.Short != "" {
		return check.Short + " " + check.Long + " "
	}
	return ""
}

// checkOtherHalf applies checkOutsideFirst if the other of two sites is silent.
func (ad *adviser) checkOtherHalf(fix control.Advice) control.Advice {
	if silent := ad.fleet.unheardHalf(); len(silent) > 0 {
		return checkOutsideFirst(ad.siteOf(silent[0]), silent[0].Name, fix)
	}
	return fix
}

// siteOf returns the title of a name server's site, or words that stand for it.
func (ad *adviser) siteOf(server control.FleetServer) string {
	if at := ad.siteNamed(strings.ToLower(server.Site), ""); at != nil {
		return at.Name
	}
	return "the site of " + server.Name
}

// checkBeforeSwitch is like checkOtherHalf, but also covers a minority, and a secondary without a fleet.
func (ad *adviser) checkBeforeSwitch(n *name, fix control.Advice) control.Advice {
	if isOutnumbered(n) {
		return checkOutsideFirst("the other sites", "one of their name servers", fix)
	}
	if len(allServers(ad.Status)) < 2 && n.inputs.Link == failoversync.Lost {
		return checkOutsideFirst("the primary's site", "the primary", fix)
	}
	return ad.checkOtherHalf(fix)
}

// mayOnlySeemLost reports whether the active choice of a failover is the other of two sites, and all of it is silent.
func (ad *adviser) mayOnlySeemLost(n *name) bool {
	silent := ad.fleet.unheardHalf()
	at := ad.siteNamed(n.activeStep(), n.zone)
	return len(silent) > 0 && at != nil && at.down() && strings.EqualFold(silent[0].Site, at.Label)
}

// addSteps completes advice to edit a file with the steps that apply the edit.
func (ad *adviser) addSteps(w problem.Workflow, fix control.Advice) control.Advice {
	text, command := w.Steps()
	fix.Long = strings.TrimSpace(fix.Long + " " + text)
	cli := ad.CLI
	if w == problem.Pulled {
		cli.Socket = "" // geodns pull has no such flag
	}
	fix.Commands = append(fix.Commands, cli.Command(command))
	return fix
}

// switchedAlike returns the names whose command runs at the same place as that of the first.
func (ad *adviser) switchedAlike(names []*name) []*name {
	_, at := ad.failbackAt(names[0])
	return where(names, func(n *name) bool {
		_, other := ad.failbackAt(n)
		return other == at
	})
}

// failbackAt returns how to run geodns failback for a name, and a space and the words that say where.
func (ad *adviser) failbackAt(n *name) (cli control.CLI, on string) {
	switch {
	case !n.rule.Shared():
		return ad.onEach(), " on " + ad.self() + ", and the same on each other name server"
	case !n.inputs.Copy:
		return ad.here(), " on " + ad.self()
	case n.inputs.Link == failoversync.Lost && ad.Status.Role != nil && len(ad.Status.Role.Servers) == 2:
		return ad.onEach(), " on " + ad.self()
	case n.inputs.Link == failoversync.Lost:
		return ad.onEach(), " on " + ad.self() + " and each other secondary, because the primary is unreachable"
	}
	return control.OnPrimary(), ad.onPrimary(n.zone)
}

// self returns the name of this server.
func (ad *adviser) self() string {
	if r := ad.Status.Role; r != nil {
		return r.Self
	}
	return ad.Server
}

// onEach returns the command line for a command that acts on each server where it is run, and never follows the primary.
func (ad *adviser) onEach() control.CLI {
	cli := ad.CLI
	cli.Local = ad.Status.Role.LocalFlags() != nil
	return cli
}

// here is like onEach, for this server only.
func (ad *adviser) here() control.CLI {
	if r := ad.Status.Role; r != nil && r.Primary == r.Self {
		return ad.CLI
	}
	return ad.onEach()
}

// cliFor returns the command line for the server that owns a drain, and words that say which it is.
func (ad *adviser) cliFor(d *control.Drain) (cli control.CLI, on string) {
	if d.Waiting {
		return ad.CLI, ""
	}
	if !d.Primary {
		return ad.here(), ""
	}
	switch trouble := ad.fleet.primaryTrouble(d.Zone); {
	case trouble == "":
		return control.OnPrimary(), ad.onPrimary(d.Zone)
	case ad.drainsWait() && len(ad.Status.Role.Servers) == 2:
		return ad.CLI, " on " + ad.self()
	case ad.drainsWait():
		return ad.CLI, " on " + ad.self() + ", and the same on each other name server that is up"
	case ad.Status.Role != nil:
		return control.OnPrimary(), " on the primary once there is one (" + trouble + ")"
	default:
		return control.OnPrimary(), " on the primary once it is back (" + trouble + ")"
	}
}

// drainsWait reports whether a drain or undrain would act on this server, because its primary is lost.
func (ad *adviser) drainsWait() bool {
	r := ad.Status.Role
	return r != nil && r.RelayCommands && r.Primary != "" && !r.Heard
}

// cliToDrain is like cliFor, for a new drain. Without fleet.servers, that can do without the primary.
func (ad *adviser) cliToDrain(x *site) (cli control.CLI, on string) {
	if r := ad.Status.Role; !x.Secondary && r != nil {
		return ad.here(), " on " + r.Self
	} else if !x.Secondary {
		return ad.here(), ""
	}
	if ad.fleet.needsPromotion(x) {
		_, cli = ad.nextPrimary()
		return cli, ""
	}
	zones := slices.Sorted(maps.Keys(x.zones))
	if trouble := ad.fleet.primaryTrouble(zones...); trouble != "" {
		return ad.onEach(), " on " + ad.self() + " and each other name server, because " + trouble
	}
	return control.OnPrimary(), ad.onPrimary(zones...)
}

// drainCommand returns a command line that drains a site for its repair, and where to run it.
func (ad *adviser) drainCommand(x *site) (line, on string) {
	cli, on := ad.cliToDrain(x)
	flags := []string{"--for", "6h", "--reason", "repair"}
	if len(x.neededBy) > 0 {
		flags = append(flags, "--force")
	}
	return commandToDrain(cli, x, flags...), on
}

// commandToDrain returns a command line that drains a site, but nothing else with the same label.
func commandToDrain(cli control.CLI, x *site, flags ...string) string {
	in := func(zone string) string { return command(cli, "drain", x.Label, zone, flags...) }
	return cmp.Or(strings.Join(lists.Map(x.Zones, in), "; "), in(""))
}

// nextPrimary returns the server that should replace a lost primary, and the command line for it.
func (ad *adviser) nextPrimary() (name string, cli control.CLI) {
	r := ad.Status.Role
	if name = successor(r, func(x control.RoleServer) bool { return x.Name != r.Primary }); name != "" && name != r.Self {
		return name, control.OnPrimary()
	}
	return r.Self, ad.CLI
}

// onPrimary returns the words that send the operator to the primary of a zone, by name if that is known.
func (ad *adviser) onPrimary(zones ...string) string {
	if len(zones) == 0 || ad.PrimaryOf == nil {
		return " on the primary"
	}
	return " on the primary" + humanize.Aside(ad.PrimaryOf(zonefile.Apex(zones[0])))
}

func (ad *adviser) adviseOnSigning(zone string) control.Advice {
	return todo("Find the cause.", "This shows it, with the remedy:", ad.here().CommandOn("dnssec status", zone))
}

// command returns a command about a site or node, limited to a zone unless that is empty.
func command(cli control.CLI, verb, label, zone string, more ...string) string {
	if zone != "" {
		more = append([]string{"--zone", short(zone)}, more...)
	}
	return cli.CommandOn(verb, label, more...)
}

// commandOn returns a command about an existing drain.
func commandOn(cli control.CLI, verb string, d *control.Drain, zone string, more ...string) string {
	if d.Owner != "" {
		return command(cli, verb, d.Name, "", append([]string{"--name", short(d.Owner)}, more...)...)
	}
	return command(cli, verb, d.Name, zone, more...)
}

// redirect adds to a sentence that asks for an edit where the edit belongs.
func redirect(w problem.Workflow, edit string) string {
	return w.Redirect(strings.TrimSuffix(edit, ".")) + "."
}

// checkOutsideFirst puts the check of a silent server's site before a promotion or a switch.
func checkOutsideFirst(site, server string, fix control.Advice) control.Advice {
	why := "If " + server + " still answers queries, repair the link, or users can end up at both sites."
	fix.Long = sentences(why, fix.Long)
	if fix.Short != "" {
		fix.Short = "Then " + strings.ToLower(fix.Short[:1]) + fix.Short[1:]
	}
	fix.Short = sentences("First check "+site+" from outside.", fix.Short)
	return fix
}

// cutOffWarning returns a sentence and a space if this server may be the one that is cut off, or else "".
func cutOffWarning(s *survey) string {
	if _, alone := cutOff(s.Status); alone {
		return "This server hears no other, so first check that it is not the one that is cut off. "
	}
	return ""
}
