package main

import (
	"cmp"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/dns/wire"
	"geodns/internal/resolver/explain"
)

type explanation struct {
	remote
	question control.Question
}

func newExplain() *cobra.Command {
	var x explanation
	cmd := &cobra.Command{
		Use:   "explain NAME TYPE --client ADDRESS",
		Short: "Show how a query is answered, and why",
		Long: `Explain shows how and why a client gets a particular answer. The first line is the
verdict. The client's location follows, then the records kept or removed at each selection
step, and the answer's TTL and cache scope.

By default it queries the running server. With --config it works offline from the
configuration and zone files, assuming that all nodes are up.`,
		Args: exactly(2, "specify a name and a type, such as www.example.org A"),
		RunE: x.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&x.question.Client, "client", "", "the `ADDRESS` of the querying resolver")
	flags.StringVar(&x.question.ECS, "ecs", "", "the client subnet (ECS) `PREFIX` to send in the query; default: none")
	flags.StringVar(&x.question.Draw, "draw", "",
		"get the same random choices as an earlier geodns explain; copy the `NUMBER` after \"random seed\" in its output")
	x.offlineFlags(cmd)
	x.networkFlags(cmd)
	return cmd
}

func (x *explanation) run(cmd *cobra.Command, args []string) error {
	x.question.Name, x.question.Type = args[0], args[1]
	asked, draw, err := explain.ParseQuestion(x.question)
	if err != nil {
		return usageError{err}
	}
	files, err := x.offlineMode()
	if err != nil {
		return err
	}
	var r *explain.Report
	var why error
	if files {
		r, why, err = x.offline(cmd.ErrOrStderr(), &asked, draw)
	} else {
		r, why, err = x.online(cmd)
	}
	return cmp.Or(x.show(cmd, r, err, func(w *printer) { w.err = r.Text(w.w, w.colour) }), why)
}

// online queries the running server. If the name is not served, the "why" result explains the cause
// and what to do.
func (x *explanation) online(cmd *cobra.Command) (r *explain.Report, why, err error) {
	client, err := x.client(cmd, readTimeout)
	if err != nil {
		return nil, nil, err
	}
	r = &explain.Report{}
	if err := client.Explain(cmd.Context(), x.question, r); err != nil {
		return nil, nil, fmt.Errorf("%w (to work offline, use --config FILE)", err)
	}
	switch {
	case r.Served():
	case r.Zone == nil:
		why = fmt.Errorf("no served zone contains %s; geodns zone status lists the zones", r.Question.Name)
	default:
		why = fmt.Errorf("zone %s is unavailable; run geodns zone status %s for details", r.Zone.Name, r.Zone.Name)
	}
	return r, why, nil
}

// offline explains the query from the configuration and zone files, without a server.
func (x *explanation) offline(stderr io.Writer, asked *explain.Query, draw uint64) (r *explain.Report, why, err error) {
	files, err := x.readFiles(stderr)
	if err != nil {
		return nil, nil, err
	}
	if r, err = files.Explain(asked, draw); err != nil {
		return nil, nil, err
	}
	switch {
	case r.Served():
	case r.Zone == nil:
		why = fmt.Errorf("no zone in %s contains %s", files.Dir(), r.Question.Name)
	default:
		printBroken(stderr, files.Results, r.Zone.Name)
		why = fmt.Errorf("zone %s failed to load; run geodns check --config %s for details", r.Zone.Name, x.config)
	}
	return r, why, nil
}

// printBroken prints the errors and warnings for a zone that failed to load.
func printBroken(stderr io.Writer, results []zonedir.Result, zone string) {
	for i := range results {
		if wire.NameString(results[i].Apex) != zone {
			continue
		}
		for _, f := range results[i].Findings {
			notef(stderr, "%s\n", f.String())
		}
	}
}
