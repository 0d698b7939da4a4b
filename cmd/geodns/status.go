package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

func newStatus() *cobra.Command {
	var r remote
	var all, watch, peers, short, long bool
	var waitSafe string
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show server and node status",
		Long: `Status shows what is wrong, whether users are affected, and what to do next. On a
terminal, or with --short, it fits one screen. With --long or --all, and in a pipe or file,
it also lists the server's state, its fleet, probed nodes, sites, drains and steered names.

With --watch it updates every second until interrupted. If the output is not a terminal,
it prints one summary line per update.

` + waitSafeHelp + "\n\n" + peersHelp,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("wait-safe") {
				choosesView := all || watch || peers || short || long
				if choosesView {
					return usagef("--wait-safe cannot be combined with --all, --long, --peers, --short or --watch")
				}
				return runWaitSafe(cmd, &r, waitSafe)
			}
			if peers && watch {
				return usagef("--peers and --watch cannot be combined; use watch -n 1 geodns status --peers")
			}
			if short && (long || all || peers) {
				return usagef("--short cannot be combined with --long, --all or --peers")
			}
			if isTerminal(cmd.OutOrStdout()) && !long && !all {
				short = true
			}
			switch {
			case peers:
				return showPeers(cmd, &r, all)
			case watch:
				return watchStatus(cmd, &r, all, short)
			}
			s, err := r.server.Status(cmd.Context(), all)
			return r.show(cmd, s, err, func(w *printer) {
				w.width = measureWidth(w.w)
				statusText(w, &s, time.Now(), short)
			})
		},
	}
	r.flags(cmd, readTimeout)
	r.networkFlags(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "do not truncate long lists")
	cmd.Flags().BoolVar(&long, "long", false, "show all details (default if the output is redirected)")
	cmd.Flags().BoolVar(&short, "short", false, "fit one screen (default on a terminal)")
	cmd.Flags().BoolVar(&peers, "peers", false, "show the sync status of the secondaries")
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "update every second")
	cmd.Flags().StringVar(&waitSafe, "wait-safe", "", "wait up to `DURATION` until it is safe to stop a server, as in --wait-safe=5m")
	cmd.Flags().Lookup("wait-safe").NoOptDefVal = "10m"
	return cmd
}

// watchStatus shows the status until the command is interrupted.
func watchStatus(cmd *cobra.Command, r *remote, all, short bool) error {
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	out := cmd.OutOrStdout()
	v := view{out: out, terminal: isTerminal(out), json: r.output == "json", short: short}
	return v.watch(ctx, func(ctx context.Context) (control.Status, error) { return r.server.Status(ctx, all) }, time.Second)
}

// view renders the output of "geodns status --watch".
type view struct {
	out                   io.Writer
	terminal, json, short bool
}

// watch refreshes the status until ctx is done. It keeps retrying if the server becomes
// unreachable, since it may be restarting.
func (v *view) watch(ctx context.Context, fetch func(context.Context) (control.Status, error), every time.Duration) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for first := true; ; first = false {
		s, err := fetch(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && first:
			return err
		case err != nil:
			err = printf(v.out, "%s%s %v\n", styled(v.clear()), time.Now().Format(time.TimeOnly), err)
		default:
			err = v.show(&s, time.Now())
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// clear returns the escape sequence that clears the screen, if one is needed.
func (v *view) clear() string {
	if v.terminal && !v.json {
		return "\x1b[H\x1b[2J"
	}
	return ""
}

func (v *view) show(s *control.Status, now time.Time) error {
	switch {
	case v.json:
		return json.NewEncoder(v.out).Encode(s) // one object per line
	case v.terminal:
		var b bytes.Buffer
		b.WriteString(v.clear())
		statusText(&printer{w: &b, colour: colours(v.out), width: measureWidth(v.out)}, s, now, v.short)
		_, err := v.out.Write(b.Bytes()) // a single write avoids flicker
		return err
	}
	n := &s.Nodes
	_, err := fmt.Fprintf(v.out, "%s %.1f queries per second; targets: %s; %s; %d of %s degraded\n", now.Format(time.TimeOnly),
		s.Queries.PerSecond, countsText(&n.Counts)+isolationNote(n.Isolation), humanize.Count(len(n.Drains), "drain"),
		n.NamesDegraded, humanize.Count(n.NamesAll, "steered name"))
	return err
}

func statusText(w *printer, s *control.Status, now time.Time, short bool) {
	switch {
	case len(s.Incidents) == 0: // from an early release
		detailsText(w, s, now)
	case short:
		shortStatus(w, s, now)
	default:
		incidentsText(w, s.Incidents)
		detailsText(w, s, now)
	}
}

// maxRemoved is the maximum number of removed zones that status lists.
const maxRemoved = 20

func detailsText(w *printer, s *control.Status, now time.Time) {
	w.columns(func() { serverText(w, s, now) })
	printProblems(w, s)
	if len(s.Restart) > 0 {
		w.remark(yellow, "restart required for: "+strings.Join(s.Restart, ", "))
	}
	for _, z := range firstOf(s.Removed, maxRemoved) {
		w.remark(yellow, z.Name+" removed "+humanize.Age(now.Sub(z.At))+" ago; to recover it, "+s.Workflows.Zones.RestoreZone(z.Name))
	}
	w.more(len(s.Removed)-maxRemoved, "removed zones")
	if s.Drill != nil {
		w.remark(yellow, drillStateText(s.Drill, now))
	}
	fleetText(w, s.Fleet, s.Role, now)
	nodesText(w, &s.Nodes, s.Workflows.Config, now)
	aliasesText(w, s.Aliases, now)
	if d := s.Delegations; d != nil && d.Advice != "" {
		w.remark(yellow, d.Advice)
	}
}

// incidentsText prints the summary that the status page begins with: the worst outage in full, and so also those about
// the primary and about probes that cannot run. The others get their headlines, and a drain says whether it is safe to
// switch off. An incident about the primary does not count as the worst, because it says nothing about the users of a
// site that was lost with it.
func incidentsText(w *printer, list []control.Incident) {
	outages := control.Outages(list)
	worst := slices.IndexFunc(outages, func(x control.Outage) bool { return x.Kind != control.KindPrimary })
	for i, o := range outages {
		concernsPrimary := isAboutPrimary(o.Incident) || slices.ContainsFunc(o.Consequences, isAboutPrimary)
		if i != worst && o.Kind != control.KindUnchecked && !concernsPrimary {
			o.Advice = slices.DeleteFunc(o.Advice, func(a control.Advice) bool { return a.Question != control.SwitchOffQuestion })
			o.Detail = ""
		}
		w.printLines(formatOutage(w, &o, unlimited))
	}
	w.printf("\n")
}

func levelColour(level control.Level) string {
	return cmp.Or(map[control.Level]string{control.LevelOK: green, control.LevelCritical: red}[level], yellow)
}

func serverText(w *printer, s *control.Status, now time.Time) {
	w.printf("geodns %s\tpid %d, up %s\n", s.Version, s.PID, humanize.Age(now.Sub(s.Started)))
	w.printf("state\t%s\n", stateText(w, s))
	w.printf("configuration\t%s\n", s.Config)
	w.printf("listening\t%s\n", strings.Join(s.Listen, " "))
	if len(s.TLS) > 0 {
		w.printf("over TLS\t%s\n", strings.Join(s.TLS, " "))
	}
	for _, x := range s.XDP {
		text := x.Mode + " mode, " + humanize.Count(x.Queues, "queue")
		if x.Mode == "" {
			text = "not in use"
		} else if x.ZeroCopy {
			text += ", zero copy"
		}
		w.printf("AF_XDP\t%s: %s\n", x.Interface, text)
	}
	if s.HTTP != "" {
		w.printf("status page\thttp://%s/\n", s.HTTP)
		w.printf("metrics\thttp://%s/metrics\n", s.HTTP)
	}
	w.printf("zones\t%d with %s, %s\n", s.Zones, humanize.Count(s.Records, "record"), countRefused(s.Broken, s.BrokenAll))
	signingLine(w, s.DNSSEC, now)
	if s.Delegations != nil {
		w.printf("delegations\t%s\n", s.Delegations.Summary())
	}
	if note := s.UpgradeNote(); note != "" {
		w.printf("note\t%s\n", note)
	}
	if s.Role != nil {
		w.printf("primary\t%s\n", s.Role.Summary())
		if t := s.Role.Takeover; t != nil {
			w.printf("takeover\t%s\n", t.Summary())
		}
	}
	if f := s.Fleet; f != nil {
		w.printf("fleet\t%s; %.0f queries/s in all\n", f.Summary(), f.PerSecond)
	}
	w.printf("watched by\t%s\n", s.Watch)
	q := &s.Queries
	if q.Seconds > 0 {
		w.printf("queries\t%.1f per second over the last %.0f s\n", q.PerSecond, q.Seconds)
	}
	w.printf("total\t%s (UDP %d, TCP %d), %s, %d dropped\n", humanize.Count(int(q.Total), "query"),
		q.UDP, q.TCP, humanize.Count(int(q.Responses), "response"), q.Dropped)
	w.printf("TCP\t%s open\n", humanize.Count(q.TCPConnections, "connection"))
	if l := s.LastReload; l == nil {
		w.printf("last reload\tnone\n")
	} else {
		w.printf("last reload\t%s ago: %s\n", humanize.Age(now.Sub(l.At)), reloadSummary(l))
	}
}

func stateText(w *printer, s *control.Status) styled {
	switch {
	case s.Draining:
		return w.paint(yellow, "shutting down")
	case len(s.Reasons) > 0:
		return w.paint(yellow, "degraded")
	}
	return w.paint(green, "serving")
}
