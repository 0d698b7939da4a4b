package main

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

type drainCommand struct {
	remote
	order            control.DrainRequest
	at, length, wait string // unparsed flag values
	ignoreSilent     bool
}

const (
	forever         = "forever"
	siteOrNodeUsage = "specify one site or node, such as lon or 192.0.2.10; geodns status --long lists them"
)

func newDrain() *cobra.Command {
	var x drainCommand
	cmd := &cobra.Command{
		Use:   "drain SITE|NODE|ADDRESS",
		Short: "Remove a site or node from DNS answers",
		Long: `Drain removes a site or node from DNS answers, regardless of its health, so that it gets
no new clients. A site is given by its label or its display name. Drain first shows how
each steered name is affected. The drain ends automatically after an hour, or after the
duration given with --for. geodns status shows when old answers have expired, so that the
site can be switched off. Browsers keep an address for up to a minute more.

The command is refused if a steered name would lose its last live node, unless you use
--force. Use --at to schedule the drain; TTLs then count down to the start time, so that
answers given from now on expire by then. A site or node can have several drains, and a new
one never shortens an existing one. To shorten a drain, first cancel it with geodns undrain.

A drain never moves a name that has "failover=manual". It prints the command that does.

With --name, only those steered names stop using the site or node. Secondaries with an
older release ignore such a drain.`,
		Example: `  geodns drain lon --dry-run
  geodns drain web1 --for 2h --reason "new kernel" --wait 5m
  geodns drain lon --at 02:00 --for 3h`,
		Args: exactly(1, siteOrNodeUsage),
		RunE: func(cmd *cobra.Command, args []string) error {
			x.order.Name = args[0]
			if err := x.parseSchedule(time.Now()); err != nil {
				return asUsage(err)
			}
			wait, err := x.parseWait(cmd)
			if err != nil {
				return asUsage(err)
			}
			res, err := x.server.Drain(cmd.Context(), x.order)
			if err := showDrain(cmd, &x.remote, &res, err, false); err != nil {
				return err
			}
			x.warnOfSpread(cmd, &res)
			if wait == 0 {
				return nil
			}
			return x.awaitSwitchOff(cmd, wait)
		},
	}
	x.flags(cmd, readTimeout)
	x.networkFlags(cmd)
	x.followPrimary(cmd)
	flags := cmd.Flags()
	flags.Var(zoneFlag{&x.order.Zone}, "zone", "drain only the site or node declared in this `ZONE`; default: all zones")
	flags.StringArrayVar(&x.order.Owners, "name", nil, "drain only in the answers for this `NAME` (repeatable); default: all names")
	flags.StringVar(&x.length, "for", "1h",
		"end the drain after this `DURATION`, such as 90s, 30m, 2h or 3d; use 'forever' for no time limit")
	flags.StringVar(&x.at, "at", "",
		"start at this `TIME`, such as 02:00, \"2026-11-20 02:00\" or 2026-11-20T02:00:00Z. "+
			"The default time zone is the local one. The default date is today, or tomorrow if the time has passed")
	flags.StringVar(&x.wait, "wait", "",
		"wait up to this `DURATION` until the site or node is safe to switch off; exit with 1 on timeout")
	flags.BoolVar(&x.ignoreSilent, "ignore-silent", false,
		"with --wait, do not wait for unreachable name servers; safe only if clients cannot reach them either")
	flags.StringVar(&x.order.Reason, "reason", "", "the reason to show in geodns status")
	flags.BoolVar(&x.order.Force, "force", false, "drain even if that leaves a DNS name without a healthy node")
	flags.BoolVar(&x.order.DryRun, "dry-run", false, "only show how the answers would change")
	return cmd
}

// warnOfSpread corrects the expectation that --local keeps a primary's drain from its secondaries.
func (x *drainCommand) warnOfSpread(cmd *cobra.Command, res *control.DrainResult) {
	if !x.local || len(res.Primaries) > 0 || len(res.Drains) == 0 || res.Drains[0].Isolated {
		return
	}
	if s, err := x.server.Status(cmd.Context(), false); err != nil || s.Fleet != nil {
		notef(cmd.ErrOrStderr(), "warning: this server is the primary, so despite --local, the drain will reach all servers "+
			"once they are connected; if you do not want that, cancel it with geodns undrain\n")
	}
}

// parseSchedule parses --at and --for.
func (x *drainCommand) parseSchedule(now time.Time) (err error) {
	if x.order.At, err = parseAt(x.at, now); err != nil {
		return err
	}
	if x.length == forever {
		return nil
	}
	lasts, err := parseDuration(x.length)
	x.order.Seconds = lasts.Seconds()
	return err
}

// parseAt parses a local time of day, a local date and time, or an RFC 3339 timestamp. For an empty
// string it returns the zero time, which means now.
func parseAt(text string, now time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	for _, layout := range []string{"15:04", time.TimeOnly} {
		c, err := time.Parse(layout, text)
		if err != nil {
			continue
		}
		y, m, d := now.Date()
		at := time.Date(y, m, d, c.Hour(), c.Minute(), c.Second(), 0, now.Location())
		if !at.After(now) {
			at = time.Date(y, m, d+1, c.Hour(), c.Minute(), c.Second(), 0, now.Location())
		}
		return at, nil
	}
	at, err := time.Parse(time.RFC3339, text)
	for _, layout := range []string{"2006-01-02 15:04", time.DateTime, "2006-01-02T15:04", "2006-01-02T15:04:05"} {
		if local, failed := time.ParseInLocation(layout, text, now.Location()); failed == nil {
			if asGiven, _ := time.Parse(layout, text); local.Format(layout) != asGiven.Format(layout) {
				return at, fmt.Errorf("--at %s does not exist in local time, because the clocks go forward; choose another time", text)
			}
			at, err = local, nil
		}
	}
	switch {
	case err != nil:
		return at, fmt.Errorf("--at %q is not a valid time: use a format such as 02:00, \"2026-11-20 02:00\" or 2026-11-20T02:00:00Z", text)
	case !at.After(now):
		return at, fmt.Errorf("--at %s is in the past; omit it to start now", text)
	}
	return at, nil
}

// parseDuration parses a Go duration or a number of days.
func parseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if days, isDays := strings.CutSuffix(text, "d"); isDays {
		var n int
		if n, err = strconv.Atoi(days); err == nil && n <= 3650 {
			d = time.Duration(n) * 24 * time.Hour
		}
	}
	if err != nil || d < time.Second {
		return 0, fmt.Errorf("--for %q is not a valid duration: use a value such as 90s, 30m, 2h, 3d or forever", text)
	}
	return d, nil
}

// showDrain prints the result and returns an error if the command was refused.
func showDrain(cmd *cobra.Command, r *remote, res *control.DrainResult, err error, undrain bool) error {
	return failedIf(res.Refused, r.show(cmd, res, err, func(w *printer) { drainText(w, cmd, res, undrain, time.Now()) }))
}

// drainText prints the changes to the answers, then the action taken.
func drainText(w *printer, cmd *cobra.Command, res *control.DrainResult, undrain bool, now time.Time) {
	stderr := cmd.ErrOrStderr()
	if len(res.Primaries) > 0 {
		w.printf("this drain is local because this server is a secondary of %s; other servers still answer with %s; "+
			"to drain it everywhere, run geodns drain on the primary%s\n",
			strings.Join(res.Primaries, ", "), res.Drains[0].Name, humanize.Aside(res.Primary))
	}
	printChanges(w, res.Changed, isTerminal(w.w))
	w.more(res.ChangedAll-len(res.Changed), "names")
	if res.ChangedAll == 0 {
		w.printf("no steered answers are affected\n")
	}
	for _, note := range res.Undrained {
		w.printf("note: %s\n", note)
	}
	verb := "drained"
	if undrain {
		verb = "no longer drained"
	}
	switch {
	case res.Refused:
		notef(stderr, "refused (no changes made): %s would have no live nodes left; use --force to drain anyway\n",
			humanize.Count(res.Lost, "name"))
		return
	case len(res.Remaining) > 0 && res.DryRun:
		verb = "not changed; the drain would be cancelled"
	case len(res.Remaining) > 0:
		verb = "drain cancelled"
	case res.DryRun:
		verb = "not changed; would be " + verb
	}
	for _, d := range res.Drains {
		extent := d.For()
		if !undrain {
			extent += spanText(&d, now, time.Local)
		}
		if len(res.Remaining) > 0 {
			extent += ", but another drain still applies"
		}
		w.printf("%s: %s%s\n", drainSubject(&d, res.Places), verb, extent)
	}
	if !undrain && len(res.Drains) > 0 && res.Drains[0].Isolated {
		w.printf("note: this server is isolated; the drain applies only here and ends when connectivity returns\n")
	}
	for i := range res.Others {
		if d := &res.Others[i]; !isRemaining(res, d) {
			w.printf("note: %s\n", drainLine(d, now, time.Local))
		}
	}
	if len(res.Remaining) > 0 {
		w.printf("%s\n", describeRemaining(cmd, res.Remaining, now))
	}
	if !undrain && len(res.Drains) > 0 && res.Drains[0].Until.IsZero() {
		fmt.Fprintln(stderr, "warning: the drain has no end time: cancel it with geodns undrain")
	}
	for _, text := range res.Withheld {
		notef(stderr, "warning: %s\n", text)
	}
	if res.Unstored != "" {
		notef(stderr, "warning: this change will be lost on restart: %s\n", res.Unstored)
	}
}

// drainSubject names the drained site or node and the zones that declare it.
func drainSubject(d *control.Drain, places []control.Place) string {
	var of []string
	for i := range places {
		if p := &places[i]; p.Name == d.Name && (d.Zone == "" || p.Zone == d.Zone) {
			of = append(of, p.Kind+" of "+p.Zone)
		}
	}
	return d.Name + humanize.Aside(humanize.List(of, maxEqualRows))
}

// spanText formats a drain's start and end. zone is as for timeIn.
func spanText(d *control.Drain, now time.Time, zone *time.Location) (text string) {
	if d.From.After(now) {
		name := d.From.In(zone).Format(" MST") // always, so that a mistaken --at is noticed
		text = " from " + strings.TrimSuffix(timeIn(zone, d.From, now), name) + name + remaining(d.From, now)
	}
	if d.Until.IsZero() {
		return text + " until geodns undrain"
	}
	return text + " until " + timeIn(zone, d.Until, now) + remaining(d.Until, now)
}

func remaining(t, now time.Time) string {
	return " (in " + humanize.Age(t.Sub(now)+time.Second/2) + ")"
}

// timeIn formats t, with the date unless it is today. The status uses time.UTC throughout, and a command's reply uses
// time.Local, as --at does. The zone is named unless it is the local one and equals UTC.
func timeIn(zone *time.Location, t, now time.Time) string {
	t = t.In(zone)
	form := time.DateTime
	if t.Format(time.DateOnly) == now.In(zone).Format(time.DateOnly) {
		form = time.TimeOnly
	}
	if _, offset := t.Zone(); offset != 0 || zone != time.Local {
		form += " MST"
	}
	return t.Format(form)
}

// maxEqualRows is the number of names with the same change that still get a row each.
const maxEqualRows = 5

// changeRow is the effect of a command on a name, without that name.
type changeRow struct{ colour, recordType, text string }

// printChanges prints a row for each name. On a terminal, many names with the same change share one. In a pipe, grep must
// find each name.
func printChanges(w *printer, changes []control.NameChange, onTerminal bool) {
	const examples = 2
	rows := make([]changeRow, len(changes))
	names := map[changeRow][]string{}
	for i := range changes {
		colour, text := describeChange(&changes[i])
		rows[i] = changeRow{colour, changes[i].Before.Type, text}
		names[rows[i]] = append(names[rows[i]], changes[i].Before.Name)
	}
	grouped := false
	for i, row := range rows {
		subject := changes[i].Before.Name
		if equal := names[row]; onTerminal && len(equal) > maxEqualRows {
			if subject != equal[0] {
				continue
			}
			subject = humanize.List(equal, examples) + " names,"
			grouped = true
		}
		w.line(row.colour, subject+" "+row.recordType+": "+row.text)
	}
	if grouped {
		w.printf("note: -o json lists the names\n")
	}
}

func describeChange(c *control.NameChange) (colour, text string) {
	if n := &c.After; n.Unfiltered {
		return yellow, fmt.Sprintf("no effect, all %d records stay in the answer: %s; edit the zone file instead",
			n.Records.All, control.UnfilteredText)
	}
	text = answerText(&c.Before) + " -> " + answerText(&c.After)
	if c.Lost {
		return red, text + ": no live nodes left" + control.StrandedText(c.After.Stranded)
	}
	if f := c.Failover; f != nil && len(f.Answers) == 1 {
		text = movedText(f)
	}
	if kept := c.After.KeptText(); kept != "" {
		text += "; " + kept
	}
	return "", text
}

// movedText describes how a drain or undrain affects a failover's active step.
func movedText(f *control.Failback) string {
	serves := activeStepText(&f.After, &f.Answers[0].After)
	// Manual failback does not apply if the primary or the database role decides.
	manual := f.Policy == "manual" && !f.After.Role && f.After.By != control.ByPrimary
	before, after := f.Answers[0].Before.StandIn, f.Answers[0].After.StandIn
	hasStandIn := before != "" || after != ""
	moves := cmp.Or(before, f.Before.Step) != cmp.Or(after, f.After.Step)
	switch {
	case f.Command != "" && f.After.PrimaryLost:
		return serves + " stays active (failover=manual); check the primary's site from outside; to move the clients, run: " + f.Command
	case f.Command != "":
		return serves + " stays active (failover=manual); to move the clients, run: " + f.Command
	case f.After.Manual && f.After.Held:
		return serves + " stays active (failover=manual), and no other choice is up"
	case hasStandIn && !moves:
		return serves + " keeps serving"
	case !f.Same && manual:
		return activeStepText(&f.Before, &f.Answers[0].Before) + " -> " + serves + "; stays there until you run geodns failback"
	case moves:
		return activeStepText(&f.Before, &f.Answers[0].Before) + " -> " + serves + nextText(f)
	case f.After.Role:
		return activeStepText(&f.After, &control.AnswerSet{Addresses: f.Answers[0].After.Addresses, Stage: control.StageNormal}) +
			" stays active until another node is writable"
	case f.After.PrimaryLost && f.After.Held:
		return serves + " stays active: the primary is unreachable; check its site from outside; " +
			"to switch, run geodns failback --to STEP --local on this server"
	case manual && !f.After.First:
		return serves + " stays active until you run geodns failback"
	}
	return serves + " stays active" + nextText(f)
}

// answerText summarises a name's live records by site, and any fallback stage.
func answerText(n *control.Name) string {
	text := fmt.Sprintf("%d of %d", n.Records.Live, n.Records.All)
	var at []string
	for i := range n.Sites {
		if s := &n.Sites[i]; s.Records.Live > 0 {
			at = append(at, fmt.Sprintf("%s %d", s.Site, s.Records.Live))
		}
	}
	text += humanize.Aside(strings.Join(at, ", "))
	if fallback := n.FallbackText(); fallback != "" {
		text += ", " + fallback
	}
	return text
}
