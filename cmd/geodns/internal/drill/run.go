package drill

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

type drillRun struct {
	cli.Remote
	order  control.DrillRequest
	length string
}

func newDrillRun() *cobra.Command {
	var x drillRun
	cmd := &cobra.Command{
		Use:   "run --lose SITE [--for 5m] [--fleet]",
		Short: "Simulate a site outage and measure the failover",
		Long: `Run simulates a site outage on the running server: probes to the site time out without
being sent. The effects are real: nodes are marked down, answers change and TTLs drop.
Progress is printed every second. The final report shows whether each name failed over
within the time implied by its health check. With --fleet, all members of fleet.servers
take part, and the report shows each name's worst result.

The drill ends when the --for duration elapses, when you press Ctrl-C or run geodns
drill stop, or when this command or the server exits. It also ends if a name's remaining
nodes fail or become overloaded. Press Ctrl-C twice to skip the report. Each node then
returns with its first good probe, but failback=manual waits for geodns failback.

With --fleet, the other members go on if this server crashes or is cut off. To end the
drill, run geodns drill stop on one of them.

The drill is refused if a name would lose its last live node, unless you use --force.
The exit code is 0 if all names failed over in time and all nodes recovered, and 1
otherwise. A name with failover=manual is expected to stay at the site.

A drill that includes the primary also moves an ALIAS at secondaries without
steering. The exit code is also 1 if a real outage would take the primary, and so
leave the site's addresses in such an ALIAS.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return x.run(cmd) },
	}
	x.Flags(cmd, cli.NoTimeout)
	flags := cmd.Flags()
	flags.StringVar(&x.order.Site, "lose", "", "simulate an outage of this `SITE`")
	flags.Var(cli.ZoneFlag{Name: &x.order.Zone}, "zone", "if several zones declare SITE, use only this `ZONE`; default: all zones")
	flags.StringVar(&x.length, "for", "5m", "`DURATION` of the outage, such as 90s; at most an hour")
	flags.StringVar(&x.order.How, "how", string(drill.HowTimeout),
		"failure to simulate: timeout (no response) or refused (connection refused)")
	flags.BoolVar(&x.order.Fleet, "fleet", false, "drill all members of the fleet")
	flags.BoolVar(&x.order.Force, "force", false, "run even if that leaves a DNS name without a healthy node")
	return cmd
}

func (x *drillRun) check() error {
	if _, err := drill.NewSite(x.order.Site, x.order.Zone); err != nil {
		return err
	}
	lasts, err := time.ParseDuration(x.length)
	if err != nil || lasts < drill.MinFor || lasts > drill.MaxFor {
		return fmt.Errorf("--for %q is invalid: expected a duration between 1s and 1h, such as 90s or 5m", x.length)
	}
	x.order.Seconds, x.order.Weight = lasts.Seconds(), choosePlanWeight(x.Output)
	if how := drill.FailureMode(x.order.How); how != drill.HowTimeout && how != drill.HowRefused {
		return fmt.Errorf("--how %q is invalid: expected timeout or refused", x.order.How)
	}
	return nil
}

func (x *drillRun) run(cmd *cobra.Command) error {
	if err := x.check(); err != nil {
		return cli.AsUsage(err)
	}
	parent := cmd.Context()
	// The first signal asks the server to stop the drill and waits for the report. The second exits
	// this command, which also cancels any remaining work on the server.
	asked, release := signal.NotifyContext(parent, syscall.SIGINT, syscall.SIGTERM)
	defer release()
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	v := drillView{out: cmd.OutOrStdout(), errs: cmd.ErrOrStderr(), json: x.Output == "json", live: term.IsTerminal(cmd.OutOrStdout())}
	stopped := context.AfterFunc(asked, func() {
		release()
		again, stopSignals := signal.NotifyContext(parent, syscall.SIGINT, syscall.SIGTERM)
		defer stopSignals()
		if _, err := x.Server.DrillStop(ctx); err == nil {
			<-again.Done()
		}
		cancel()
	})
	defer stopped()
	err := x.Server.Drill(ctx, x.order, v.line)
	endedSilently := err == nil && v.report == nil && !v.refused
	switch {
	case errors.Is(err, context.Canceled) || endedSilently:
		return errors.New("the drill was stopped before its report arrived; run geodns status to check that the nodes have recovered")
	case err != nil:
		return err
	}
	return v.end()
}

type drillView struct {
	out, errs io.Writer
	json      bool
	live      bool // output is a terminal, so lines can be overwritten

	refused bool
	plan    *drill.Plan
	report  *drill.Report
	shown   int // width of the current progress line
}

// line handles one event from the server.
func (v *drillView) line(text json.RawMessage) error {
	var e drill.Event
	if err := json.Unmarshal(text, &e); err != nil {
		return fmt.Errorf("cannot parse the response: %w; check that the server runs the same geodns version", err)
	}
	switch {
	case e.Plan != nil:
		v.plan, v.refused = e.Plan, e.Refused
	case e.Begun != nil && v.json:
		printPublished(term.NewPrinter(v.errs), e.Begun)
		printManualFailovers(term.NewPrinter(v.errs), e.Begun)
	case e.Begun != nil:
		v.progress("")
		term.Notef(v.out, "simulating an outage of %s from %s until %s; %s will fail; press Ctrl-C to stop\n", e.Begun.Site,
			term.FormatTime(time.Local, e.Begun.Since, e.Begun.Since), term.FormatTime(time.Local, e.Begun.Until, e.Begun.Since),
			humanize.Count(v.plan.Targets, "target"))
		printPublished(term.NewPrinter(v.out), e.Begun)
		printManualFailovers(term.NewPrinter(v.out), e.Begun)
	case e.Missing != nil && !v.json:
		v.progress("")
		printMissingMember(term.NewPrinter(v.out), e.Missing)
	case e.Tick != nil && !v.json:
		v.progress(tickText(e.Tick))
	case e.Report != nil:
		v.report = e.Report
	}
	return nil
}

// progress overwrites the previous line on a terminal, and appends a line otherwise.
func (v *drillView) progress(text string) {
	switch {
	case v.live:
		width, _ := term.MeasureScreen(v.out)
		text = shortenProgress(text, width-1) // a line that wraps cannot be overwritten
		term.Notef(v.out, "\r%s\r%s", strings.Repeat(" ", v.shown), text)
		v.shown = len(text)
	case text != "":
		term.Notef(v.out, "%s\n", text)
	}
}

// shortenProgress leaves out whole parts of a line, because a number that is cut reads as a smaller one.
func shortenProgress(text string, width int) string {
	if len(text) <= width {
		return text
	}
	end := strings.LastIndexAny(text[:width-len(term.Dots)], ",;")
	return text[:end+1] + term.Dots
}

// end prints the report and returns an error if the drill failed or was refused.
func (v *drillView) end() error {
	if !v.json {
		v.progress("")
	}
	w := term.NewPrinter(v.out)
	switch {
	case v.refused && v.json:
		w.Err = term.PrintJSON(v.out, map[string]any{"refused": true, "plan": v.plan})
	case v.refused:
		lostText(w, v.plan)
	case v.json:
		w.Err = term.PrintJSON(v.out, v.report)
	default:
		reportText(w, v.report, v.live)
	}
	if v.refused {
		term.Notef(v.errs, "refused (no changes made): %s would have no live nodes left; "+
			"wait for any that are down, or use --force to run the drill anyway\n",
			humanize.Count(v.plan.Lost, "name"))
	}
	return cli.FailedIf(v.refused || !v.report.OK(), w.Err)
}

func newDrillStop() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop the running drill",
		Long: `Stop ends the running drill. You can stop a drill of the fleet on any member. The drill
then ends within five seconds on every member that can be reached.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s, err := r.Server.DrillStop(cmd.Context())
			return r.Show(cmd, s, err, func(w *term.Printer) {
				w.Printf("drill stopped: probing of %s has resumed\n", s.Site)
			})
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	return cmd
}
