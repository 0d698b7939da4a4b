package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/answersummary"
	"geodns/internal/analyze/offline"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/change/zonedir"
	"geodns/internal/control"
	"geodns/internal/resolver/explain"
)

type explanation struct {
	cli.Remote
	question    control.Question
	long, short bool
	// files is nil if the running server answers.
	files *offline.Files
}

// NewExplain returns the command geodns explain.
func NewExplain() *cobra.Command {
	var x explanation
	cmd := &cobra.Command{
		Use:   "explain NAME [TYPE]",
		Short: "Show how a query is answered, and why",
		Long: `Explain shows which clients get which answer for a name, and which nodes are left out and
why. Without a TYPE, it shows the types that are steered, or all records if none is.

With --client, it shows the answer of one client. --long adds the client's location, the
records kept or removed at each selection step, and the answer's TTL and cache scope.

By default it queries the running server. With --config it works offline from the
configuration and zone files, assuming that all nodes are up.`,
		Example: `  geodns explain www.example.org
  geodns explain www.example.org A --client 203.0.113.7 --long
  geodns explain example.org MX --config geodns.yaml --no-secrets`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) < 1 || len(args) > 2 {
				return cli.Usagef("specify a name and optionally a type, such as www.example.org A")
			}
			return nil
		},
		RunE: x.run,
	}
	flags := cmd.Flags()
	flags.StringVar(&x.question.Client, "client", "", "the `ADDRESS` of the querying resolver; default: all clients")
	flags.StringVar(&x.question.ECS, "ecs", "", "the client subnet (ECS) `PREFIX` to send in the query; default: none")
	flags.StringVar(&x.question.Draw, "draw", "",
		"get the same random choices as an earlier geodns explain; copy the `NUMBER` after \"random seed\" in its output")
	flags.BoolVar(&x.long, "long", false, "show every step (default with --client if the output is redirected)")
	flags.BoolVar(&x.short, "short", false, "show only the answer and its reasons (default on a terminal)")
	x.OfflineFlags(cmd)
	x.NetworkFlags(cmd)
	return cmd
}

func (x *explanation) run(cmd *cobra.Command, args []string) error {
	q := &x.question
	q.Name = args[0]
	if len(args) == 2 {
		q.Type = args[1]
	}
	switch {
	case x.long && x.short:
		return cli.Usagef("--short cannot be combined with --long")
	case q.Client == "" && cmd.Flags().Changed("client"):
		return cli.Usagef("--client is empty: specify the address of the querying resolver, or omit the flag")
	case q.Client != "" && !x.short && !term.IsTerminal(cmd.OutOrStdout()):
		x.long = true // scripts read the steps
	}
	if q.Type != "" && q.Client != "" {
		return x.explainQuery(cmd)
	}
	return x.summarise(cmd)
}

// explainQuery shows one client's answer of one type.
func (x *explanation) explainQuery(cmd *cobra.Command) error {
	asked, draw, err := explain.ParseQuestion(x.question)
	if err != nil {
		return cli.AsUsage(err)
	}
	r, err := fetchExplanation(x, cmd, func(f *offline.Files) (*explain.Report, error) { return f.Explain(&asked, draw) })
	if err != nil {
		return err
	}
	err = x.Show(cmd, r, nil, func(w *term.Printer) {
		if x.long {
			w.Err = r.Text(w.Out, w.Colour)
			return
		}
		printParagraphs(w, []explain.Paragraph{r.Short()})
		printExplainFooter(w, x.footer(r))
	})
	return cmp.Or(err, x.whyNotServed(cmd.ErrOrStderr(), r))
}

// summarise shows the answers to a question that lacks the type or the client.
func (x *explanation) summarise(cmd *cobra.Command) error {
	request, err := answersummary.Parse(x.question)
	if err != nil {
		return cli.AsUsage(err)
	}
	s, err := fetchExplanation(x, cmd, func(f *offline.Files) (*answersummary.Summary, error) { return f.Summarise(request) })
	if err != nil {
		return err
	}
	if len(s.Types) == 0 {
		return errors.New("the server's response is incomplete; specify a type and --client")
	}
	err = x.Show(cmd, s, nil, func(w *term.Printer) { x.printSummary(w, s) })
	return cmp.Or(err, x.whyNotServed(cmd.ErrOrStderr(), s.Types[0].Report))
}

// fetchExplanation asks the running server, or calls fromFiles if --config is given.
func fetchExplanation[T any](x *explanation, cmd *cobra.Command, fromFiles func(*offline.Files) (*T, error)) (*T, error) {
	useFiles, err := x.OfflineMode()
	if err != nil {
		return nil, err
	}
	if useFiles {
		if x.files, err = x.ReadFiles(cmd.ErrOrStderr()); err != nil {
			return nil, err
		}
		x.mentionServer(cmd.ErrOrStderr())
		return fromFiles(x.files)
	}
	client, err := x.Client(cmd, cli.ReadTimeout)
	if err != nil {
		return nil, err
	}
	result := new(T)
	if err := client.Explain(cmd.Context(), x.question, result); err != nil {
		return nil, fmt.Errorf("%w (to work offline, use --config FILE)", err)
	}
	return result, nil
}

// mentionServer helps those who expect --config to select a running server, as it does for geodns status.
func (x *explanation) mentionServer(stderr io.Writer) {
	if x.long || x.Output == "json" || x.NoSecrets {
		return // scripts read these forms, and --no-secrets asks for the files
	}
	if _, err := os.Stat(x.files.Socket()); err == nil {
		term.Notef(stderr, "note: with --config, explain reads only the files; to ask the running server, use --socket %s instead\n",
			x.files.Socket())
	}
}

func (x *explanation) printSummary(w *term.Printer, s *answersummary.Summary) {
	printParagraphs(w, s.Paragraphs())
	var footer []string
	if len(s.OtherTypes) > 0 {
		footer = append(footer, "The name also has "+humanize.Join(s.OtherTypes, "and")+" records.")
	}
	reports := lists.Map(s.Types, func(t answersummary.Type) *explain.Report { return t.Report })
	if !x.long {
		footer = append(footer, x.footer(reports...)...)
	}
	printExplainFooter(w, footer)
	if !x.long {
		return
	}
	if s.Client == "" {
		w.Printf("\nThe steps below are those of a sample client.\n")
	}
	for _, r := range reports {
		if w.Printf("\n"); w.Err == nil {
			w.Err = r.Text(w.Out, w.Colour)
		}
	}
}

// footer returns the sentences that end the short form of a steered name.
func (x *explanation) footer(reports ...*explain.Report) (sentences []string) {
	if !slices.ContainsFunc(reports, func(r *explain.Report) bool { return len(r.Choices) > 0 }) {
		return nil
	}
	if x.question.Client == "" {
		return []string{"To see one client's answer, add --client ADDRESS."}
	}
	return []string{reports[0].Client.Location(), "To see every step, add --long."}
}

func printExplainFooter(w *term.Printer, sentences []string) {
	if len(sentences) > 0 {
		w.Printf("\n%s\n", strings.Join(sentences, " "))
	}
}

// printParagraphs prints text that Paragraph.Text has already cleaned.
func printParagraphs(w *term.Printer, list []explain.Paragraph) {
	texts := lists.Map(list, func(p explain.Paragraph) string { return p.Text(w.Colour) })
	_, w.Err = io.WriteString(w.Out, strings.Join(texts, "\n"))
}

// whyNotServed returns the cause and the remedy if the report's name is not served.
func (x *explanation) whyNotServed(stderr io.Writer, r *explain.Report) error {
	switch online := x.files == nil; {
	case r.Served():
		return nil
	case r.Zone == nil && online:
		return fmt.Errorf("no served zone contains %s; geodns zone status lists the zones", r.Question.Name)
	case r.Zone == nil:
		return fmt.Errorf("no zone in %s contains %s", x.files.Dir(), r.Question.Name)
	case online:
		return fmt.Errorf("zone %s is unavailable; run geodns zone status %s for details", r.Zone.Name, r.Zone.Name)
	}
	printBroken(stderr, x.files.Results, r.Zone.Name)
	return fmt.Errorf("zone %s failed to load; run geodns check --config %s for details", r.Zone.Name, x.Config)
}

// printBroken prints the errors and warnings for a zone that failed to load.
func printBroken(stderr io.Writer, results []zonedir.Result, zone string) {
	for i := range results {
		if results[i].Apex.String() != zone {
			continue
		}
		for _, f := range results[i].Findings {
			term.Notef(stderr, "%s\n", f.String())
		}
	}
}
