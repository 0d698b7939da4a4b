package overview

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"geodns/internal/base/lists"
	"geodns/internal/base/plain"
	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/internal/dns/zonefile"
	"geodns/internal/steer/decision"
)

// clock puts times into words.
type clock struct{ Now time.Time }

// format formats a time for a sentence.
func (ck *clock) format(t time.Time) string { return ck.timeOfDay(t) + " UTC" }

// timeOfDay formats a time in UTC, with more precision the closer it is.
func (ck *clock) timeOfDay(t time.Time) string {
	switch d := t.Sub(ck.Now).Abs(); {
	case d < 10*time.Minute:
		return t.UTC().Format(time.TimeOnly)
	case d < 12*time.Hour:
		return t.UTC().Format("15:04")
	}
	return t.UTC().Format("2 Jan 15:04")
}

// deadline is like format, but rounds up.
func (ck *clock) deadline(t time.Time) string { return ck.format(ck.roundUp(t)) }

func (ck *clock) roundUp(t time.Time) time.Time {
	if t.Sub(ck.Now).Abs() < 10*time.Minute-time.Second {
		return t.Add(time.Second - 1).Truncate(time.Second)
	}
	return t.Add(time.Minute - 1).Truncate(time.Minute)
}

// sentences joins the sentences that are not empty.
func sentences(list ...string) string {
	return strings.Join(where(list, func(text string) bool { return text != "" }), " ")
}

// since returns a sentence about the start of an incident, or "" if the time is unknown.
func (ck *clock) since(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return fmt.Sprintf("Since %s, for %s. ", ck.format(t), plain.Span(ck.Now.Sub(t)))
}

// join lists up to three distinct items in prose: "a and b", or "a, b and 5 more".
func join[T any](items []T) string {
	switch words := distinct(items); len(words) {
	case 0, 1, 2:
		return strings.Join(words, " and ")
	case 3:
		return fmt.Sprintf("%s, %s and %s", words[0], words[1], words[2])
	default:
		return fmt.Sprintf("%s, %s and %d more", words[0], words[1], len(words)-2)
	}
}

func distinct[T any](items []T) (words []string) {
	seen := map[string]bool{}
	for _, x := range items {
		if w := fmt.Sprint(x); !seen[w] {
			words, seen[w] = append(words, w), true
		}
	}
	return words
}

// clause lists items, followed by the singular or plural form of a verb.
func clause[T any](items []T, singular, plural string) string {
	if len(distinct(items)) == 1 {
		return join(items) + " " + singular
	}
	return join(items) + " " + plural
}

// because appends a reason, if there is one.
func because(text, reason string) string {
	if reason == "" {
		return text
	}
	return text + ": " + reason
}

// short removes the trailing dot from any name but the root.
func short(name string) string { return cmp.Or(strings.TrimSuffix(name, "."), name) }

// briefing is the advice of an incident while its answers can still change.
type briefing struct{ Users, Done, Todo control.Advice }

func (b *briefing) list() []control.Advice { return []control.Advice{b.Users, b.Done, b.Todo} }

func users(short, long string) control.Advice {
	return control.Advice{Question: control.UsersQuestion, Short: short, Long: long}
}

func done(short, long string) control.Advice {
	return control.Advice{Question: control.DoneQuestion, Short: short, Long: long}
}

func todo(short, long string, commands ...string) control.Advice {
	return control.Advice{Question: control.TodoQuestion, Short: short, Long: long, Commands: commands}
}

// sentence keeps the case of a leading name, such as etcd or a key, and does not double the dot of a zone's name.
func sentence(text string) string {
	if word, _, _ := strings.Cut(text, " "); !strings.Contains(word, ".") && !strings.HasPrefix(word, "etcd") {
		text = strings.ToUpper(text[:1]) + text[1:]
	}
	return strings.TrimSuffix(text, ".") + "."
}

// extent returns the words that limit a drain to a name and a time.
func (ck *clock) extent(d *control.Drain) string {
	if d.Until.IsZero() {
		return d.For()
	}
	return d.For() + " until " + ck.format(d.Until)
}

// adviser knows on which server a command belongs, and what to check before it.
type adviser struct {
	*Input
	fleet *fleetView
}

// outsideWarning returns sentences and a space if no third site can tell whether the other one is lost, or else "".
func (ad *adviser) outsideWarning() string {
	silent := ad.fleet.unheardHalf()
	if len(silent) == 0 {
		return ""
	}
	check := checkOutsideFirst(silent[0].Name, control.Advice{})
	return check.Short + " " + check.Long + " "
}

// checkOtherHalf applies checkOutsideFirst if the other of two sites is silent.
func (ad *adviser) checkOtherHalf(fix control.Advice) control.Advice {
	if silent := ad.fleet.unheardHalf(); len(silent) > 0 {
		return checkOutsideFirst(silent[0].Name, fix)
	}
	return fix
}

// checkBeforeSwitch is like checkOtherHalf, but also covers a secondary without a fleet.
func (ad *adviser) checkBeforeSwitch(n *name, fix control.Advice) control.Advice {
	if len(allServers(ad.Status)) < 2 && n.inputs.Link == decision.Lost {
		return checkOutsideFirst("the primary", fix)
	}
	return ad.checkOtherHalf(fix)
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

// failbackAt returns how and where to run geodns failback for a name.
func (ad *adviser) failbackAt(n *name) (cli control.CLI, sentence string) {
	switch {
	case !n.rule.Shared():
		return ad.onEach(), "Run this here, and the same on each other name server:"
	case !n.inputs.Copy:
		return ad.here(), "Run this here, on the primary:"
	case n.inputs.Link == decision.Lost && ad.Status.Role != nil && len(ad.Status.Role.Servers) == 2:
		return ad.onEach(), "Run this here, on " + ad.Status.Role.Self + ":"
	case n.inputs.Link == decision.Lost:
		return ad.onEach(), "The primary is unreachable. Run this here, and the same on each other secondary:"
	}
	return control.OnPrimary(), "Run this" + ad.onPrimary(n.zone) + ":"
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
	if !d.Primary {
		return ad.here(), ""
	}
	if trouble := ad.fleet.primaryTrouble(d.Zone); trouble != "" && ad.Status.Role != nil {
		return control.OnPrimary(), " on the primary once there is one (" + trouble + ")"
	} else if trouble != "" {
		return control.OnPrimary(), " on the primary once it is back (" + trouble + ")"
	}
	return control.OnPrimary(), ad.onPrimary(d.Zone)
}

// cliToDrain is like cliFor, for a new drain. Without fleet.servers, that can do without the primary.
func (ad *adviser) cliToDrain(x *site) (cli control.CLI, on string) {
	if r := ad.Status.Role; !x.Secondary && r != nil {
		return ad.here(), " here, on " + r.Self
	} else if !x.Secondary {
		return ad.here(), ""
	}
	if ad.fleet.needsPromotion(x) {
		_, cli = ad.nextPrimary()
		return cli, ""
	}
	zones := slices.Sorted(maps.Keys(x.zones))
	if trouble := ad.fleet.primaryTrouble(zones...); trouble != "" {
		return ad.onEach(), " here and on each other name server, because " + trouble
	}
	return control.OnPrimary(), ad.onPrimary(zones...)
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
	return " on the primary" + plain.Aside(ad.PrimaryOf([]byte(zonefile.Apex(zones[0]))))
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
func checkOutsideFirst(server string, fix control.Advice) control.Advice {
	why := "This server cannot tell a lost site from a cut link. If " + server +
		" still answers queries, repair the link, or users can end up at both sites."
	fix.Long = sentences(why, fix.Long)
	if fix.Short != "" {
		fix.Short = "Then " + strings.ToLower(fix.Short[:1]) + fix.Short[1:]
	}
	fix.Short = sentences("First check the site of "+server+" from outside.", fix.Short)
	return fix
}

// cutOffWarning returns a sentence and a space if this server may be the one that is cut off, or else "".
func cutOffWarning(s *survey) string {
	if _, alone := cutOff(s.Status); alone {
		return "This server hears no other, so first check that it is not the one that is cut off. "
	}
	return ""
}

// promoteFirst puts the promotion before the drain in fix. A drain on a secondary would outlast the next primary's undrain.
func promoteFirst(s *survey, fix *control.Advice) {
	if r := s.Status.Role; r.Takeover != nil {
		fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + r.Primary + " is silent. Run this on the server that takes over:"
		return
	}
	next, cli := s.adviser.nextPrimary()
	fix.Long = strings.TrimSuffix(fix.Long, ":") + ". The primary " + s.Status.Role.Primary + " is silent. " +
		cmp.Or(cutOffWarning(s), s.adviser.outsideWarning()) + unreadyWarning(s.Status.Role, next) +
		"Unless the primary will be back in minutes, first promote " + next + ". Run both commands on " + next + ":"
	fix.Commands = slices.Insert(fix.Commands, 0, cli.Command("promote"))
}

// promoteAdvice says which server should replace a lost primary.
func promoteAdvice(s *survey) control.Advice {
	r := s.Status.Role
	next, cli := s.adviser.nextPrimary()
	fix := todo("Restart "+r.Primary+", or promote another server.", "Run this on "+next+":", cli.Command("promote"))
	if next == r.Self {
		fix.Long = "Run this here, on " + next + ":"
	} else if slices.ContainsFunc(r.Servers, func(x control.RoleServer) bool { return x.Name == next && x.Keys == control.KeysAll }) {
		fix.Long = "Run this on " + next + ", which has the signing keys:"
	}
	risk := "If " + r.Primary + " still runs, the updates that it accepts meanwhile will be set aside. "
	fix.Long = cmp.Or(cutOffWarning(s), risk) + unreadyWarning(r, next) + fix.Long
	return s.adviser.checkOtherHalf(fix)
}

// unreadyWarning returns a sentence and a space if the server to promote is not ready, or else "".
func unreadyWarning(r *control.Role, next string) string {
	for _, x := range r.Servers {
		if x.Name == next && x.Ready == control.ReadyNo {
			return "The best choice is " + next + ", but " + x.Why + ". "
		}
	}
	return ""
}

// ifOthersAreLost returns a space and the step for the last site, or "" if it needs none.
func ifOthersAreLost(s *survey) string {
	r := s.Status.Role
	if r == nil {
		return ""
	}
	primarySilent := s.problems.listed(problem.PrimarySilent) != nil
	next := r.Primary
	if primarySilent {
		next, _ = s.adviser.nextPrimary()
	}
	// The built-in etcd has lost its majority with the other sites. A plain promotion would accept no changes.
	if t := r.Takeover; t != nil && t.BuiltIn && !t.Etcd && next != "" {
		return " " + strings.TrimSpace("If they are permanently lost, run geodns promote --new-etcd --force on "+next+". "+unreadyWarning(r, next))
	}
	if !primarySilent {
		return ""
	}
	return " " + strings.TrimSpace("If they are lost, run geodns promote on "+next+". "+unreadyWarning(r, next))
}

// successor returns the most ready of the eligible servers that are heard. Keys count most, because a pull or
// reload cannot bring them. Ties go by name, so that all servers suggest the same one.
func successor(r *control.Role, eligible func(control.RoleServer) bool) string {
	heard := where(r.Servers, func(x control.RoleServer) bool { return x.Heard && eligible(x) })
	if len(heard) == 0 {
		return ""
	}
	return slices.MinFunc(heard, func(a, b control.RoleServer) int {
		return cmp.Or(
			trueFirst(a.Keys == control.KeysAll, b.Keys == control.KeysAll),
			trueFirst(a.Ready == control.ReadyYes, b.Ready == control.ReadyYes),
			trueFirst(a.Config != control.MatchDiffers, b.Config != control.MatchDiffers),
			trueFirst(a.Checkout != control.MatchDiffers, b.Checkout != control.MatchDiffers),
			trueFirst(a.PullFailure == "", b.PullFailure == ""),
			cmp.Compare(a.Name, b.Name),
		)
	}).Name
}
