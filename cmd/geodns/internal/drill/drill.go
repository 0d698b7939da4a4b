package drill

import (
	"cmp"
	"encoding/json"
	"fmt"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/drill"
	"geodns/internal/analyze/forecast"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/querylog"
	"geodns/internal/control"
)

// NewDrill returns the command geodns drill.
func NewDrill() *cobra.Command {
	return cli.NewGroup("drill", "Plan or simulate a site outage",
		newDrillPlan(), newDrillRun(), newDrillStop())
}

type drillPlan struct {
	cli.Remote
	question control.DrillPlanRequest
	queries  string // path of the query log
	log      *querylog.Log
}

func newDrillPlan() *cobra.Command {
	var x drillPlan
	cmd := &cobra.Command{
		Use:   "plan --lose SITE [NAME...]",
		Short: "Show how a site outage would affect DNS answers",
		Long: `Plan predicts the effects of a site outage without changing anything. It shows where
clients would be sent (by country, or from a query log), the load on the remaining
sites, and the worst-case failover time. The site's name servers and unsteered names
count as lost too. On a terminal, a long plan is shortened to one screen.

By default it queries the running server. With --config it works offline from the
configuration and zone files, assuming that all nodes are up. The exit code is 1 if a
steered name would lose its last live node or address, or if the input was not fully read.

The query log has one "CLIENT NAME TYPE" entry per line, optionally preceded by a
timestamp such as 2026-11-20T12:00:00Z. BIND query logs and dnstap files also work.

Without a query log, geodns estimates the percentages of clients. With "--weight users", it
counts Internet users. With "--weight addresses", it counts IPv4 addresses.
The default is "users" for text output, and "addresses" for JSON output.`,
		RunE: x.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&x.question.Site, "lose", "", "simulate an outage of this `SITE`")
	flags.Var(cli.ZoneFlag{Name: &x.question.Zone}, "zone", "if several zones declare SITE, use only this `ZONE`; default: all zones")
	flags.StringVar(&x.queries, "queries", "", "analyze the real clients in this query log `FILE`; use - for standard input")
	flags.StringVar(&x.question.Weight, "weight", "",
		"the `UNIT` in which clients are counted: \"users\" (Internet users) or \"addresses\" (IPv4 addresses); not used with --queries")
	x.OfflineFlags(cmd)
	return cmd
}

func (x *drillPlan) run(cmd *cobra.Command, names []string) error {
	x.question.Names = names
	if _, err := drill.NewSite(x.question.Site, x.question.Zone); err != nil {
		return cli.AsUsage(err)
	}
	if _, err := drill.ParseWeighting(x.question.Weight); err != nil {
		return cli.AsUsage(err)
	}
	x.question.Weight = cmp.Or(x.question.Weight, choosePlanWeight(x.Output))
	files, err := x.OfflineMode()
	if err != nil {
		return err
	}
	plan := x.online
	if files {
		plan = x.offline
	}
	p, err := plan(cmd)
	if err != nil {
		return err
	}
	fatal := len(p.Gaps)
	if x.log != nil {
		p.Gaps, fatal = append(p.Gaps, x.log.Gaps...), fatal+len(x.log.Gaps.Fatal())
	}
	term.PrintGaps(cmd.ErrOrStderr(), p.Gaps)
	return cli.FailedIf(p.Lost > 0 || p.Unreachable > 0 || fatal > 0, x.Show(cmd, p, nil, func(w *term.Printer) {
		most := unabridged
		if len(names) == 0 { // a name that was asked for must not be left out
			most = fitPlan(cmd.OutOrStdout(), p)
		}
		planText(w, p, most)
		w.Gaps(p.Gaps)
	}))
}

// readLog reads the query log, if one is given.
func (x *drillPlan) readLog(cmd *cobra.Command, keep querylog.Keep) (err error) {
	if x.queries != "" {
		x.log, err = cli.ReadQueries(cmd.InOrStdin(), x.queries, keep)
	}
	return err
}

// choosePlanWeight returns how a plan weights clients by default. Text agrees with geodns diff, and JSON
// fields keep the meaning that they were released with.
func choosePlanWeight(output string) string {
	if output == "json" {
		return ""
	}
	return string(forecast.ByUsers)
}

// online gets the plan from the running server.
func (x *drillPlan) online(cmd *cobra.Command) (p *drill.Plan, err error) {
	if err := x.readLog(cmd, nil); err != nil {
		return nil, err
	}
	if x.log != nil {
		if x.question.Log, err = json.Marshal(x.log); err != nil {
			return nil, err
		}
	}
	client, err := x.Client(cmd, cli.ReloadTimeout)
	if err != nil {
		return nil, err
	}
	p = &drill.Plan{}
	if err := client.DrillPlan(cmd.Context(), x.question, p); err != nil {
		return nil, fmt.Errorf("%w (to work offline, use --config FILE)", err)
	}
	return p, nil
}

// offline computes the plan from the configuration and zone files, without a server.
func (x *drillPlan) offline(cmd *cobra.Command) (*drill.Plan, error) {
	files, err := x.ReadFiles(cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	if err := x.readLog(cmd, offline.Steers(files)); err != nil {
		return nil, err
	}
	p, err := files.Plan(x.question, x.log)
	gaps := files.Gaps()
	if err == nil {
		p.Gaps = gaps
	} else if len(gaps) > 0 { // the site may be in a broken file
		err = fmt.Errorf("%w; %s", err, gaps[len(gaps)-1].Text)
	}
	return p, err
}
