package review

import (
	"cmp"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/offline"
	"geodns/internal/analyze/review"
	"geodns/internal/base/fold"
	"geodns/internal/base/garbage"
	"geodns/internal/base/humanize"
)

type testFlags struct {
	source         offline.Source
	output, server string
	record         bool
}

// NewTest returns the command geodns test.
func NewTest() *cobra.Command {
	var f testFlags
	cmd := &cobra.Command{
		Use:   "test [DIRECTORY|CONFIG|REVISION]",
		Short: "Test that clients get the answers listed in each zone's .expect file",
		Long: `Test checks the expectations in the NAME.expect files beside the zone files. It works
offline, and reads the current directory by default. Each line has this form:

  CLIENTS NAME TYPE [down=SITE] [drained=SITE] [except=CLIENTS] VERB ANSWER...

VERB is gets (exactly these), only, includes or never. For example:

  DE,FR      www A           gets fra
  EU         www A down=any  only fra dub
  192.0.2.1  www A           never iad

The exit code is 1 if an expectation fails, a file is invalid, or the input was not fully
read. See docs/review.md.`,
		RunE: f.run,
	}
	flags := cmd.Flags()
	flags.StringVarP(&f.output, "output", "o", "text", "output format: text, json or junit")
	flags.BoolVar(&f.record, "record", false,
		"save the current answers as tests in the .expect files. geodns adds a comment line, \"# Recorded by geodns\", and writes "+
			"the tests below it. Keep your own tests above that line, because each --record replaces everything below it")
	flags.StringVar(&f.server, "server", "",
		"test the running name server at this `ADDRESS`, and skip tests that simulate an outage or a drain")
	flags.StringVar(&f.source.Path, "config", "",
		"read the settings from this configuration `FILE`. For example, \"geodns test new-zones --config geodns.yaml\" "+
			"tests the zones in the directory new-zones with the settings in geodns.yaml")
	cli.AddNoSecretsFlag(cmd, &f.source.NoSecrets)
	return cmd
}

func (f *testFlags) run(cmd *cobra.Command, args []string) error {
	if err := cli.CheckOutput(f.output, "junit"); err != nil {
		return err
	}
	switch {
	case len(args) > 1:
		return cli.Usagef("specify one directory, configuration or git revision")
	case f.record && (f.server != "" || f.output != "text"):
		return cli.Usagef("--record cannot be combined with --server or --output")
	case len(args) == 0:
		args, f.source.Path = []string{cmp.Or(f.source.Path, ".")}, ""
	}
	defer garbage.Batch(100)()
	v, err := openVersion(cmd, f.source, args[0], ".")
	if err != nil {
		return err
	}
	defer v.Close()
	if v.Broken != nil {
		return v.Broken
	}
	out, gaps := cmd.OutOrStdout(), append(v.Gaps(), v.UnreadExpectations()...)
	if f.record {
		term.PrintGaps(cmd.ErrOrStderr(), gaps)
		if len(gaps.Fatal()) > 0 {
			return errors.New("nothing was recorded, because the input was not fully read")
		}
		written, err := v.Record()
		for _, path := range written {
			term.Notef(out, "wrote %s\n", path)
		}
		return err
	}
	var server *review.Server
	if f.server != "" {
		server = &review.Server{Addr: f.server}
		if _, _, err := net.SplitHostPort(f.server); err != nil {
			server.Addr = net.JoinHostPort(strings.Trim(f.server, "[]"), "53")
		}
		defer server.Close()
	}
	results, err := v.Test(server)
	if err != nil {
		return err
	}
	count := map[string]int{}
	for _, r := range results {
		count[r.Status]++
	}
	r := TestReport{count[review.Passed], count[review.Failed], count[review.Skipped], results, gaps, v.Untested()}
	term.PrintGaps(cmd.ErrOrStderr(), r.Gaps)
	cli.PrintSkipped(cmd.ErrOrStderr(), v.Undownloaded())
	if server != nil && r.Skipped == len(results) {
		return errors.New("nothing was tested: --server skips lines with down= or drained=, and private networks without a location; " +
			"add another line, or omit --server")
	}
	switch f.output {
	case "json":
		err = term.PrintJSON(out, r)
	case "junit":
		err = printJUnit(out, append(results, gapResults(r.Gaps.Fatal())...))
	default:
		err = r.print(out, server != nil)
	}
	return cli.FailedIf(r.Failed > 0 || len(r.Gaps.Fatal()) > 0, err)
}

func openVersion(cmd *cobra.Command, s offline.Source, arg, within string) (*offline.Version, error) {
	v, err := s.Open(arg, within)
	if err != nil {
		return nil, err
	}
	for _, text := range v.Uncopied() { // a skipped secret changes no answer, so it is not listed
		term.Notef(cmd.ErrOrStderr(), "%s\n", v.Display(text))
	}
	return v, nil
}

// TestReport defines the -o json output (docs/review.md). Fields may be added but never changed.
type TestReport struct {
	Passed  int             `json:"passed"`
	Failed  int             `json:"failed"`
	Skipped int             `json:"skipped"`
	Results []review.Result `json:"results"`
	Gaps    humanize.Gaps   `json:"gaps,omitempty"`
	// Untested lists the steered zones that have no expectation file.
	Untested []string `json:"untested,omitempty"`
}

// gapResults turns gaps into failures, for a format that has nothing else.
func gapResults(gaps humanize.Gaps) (list []review.Result) {
	for _, g := range gaps {
		list = append(list, review.Result{File: "input", Text: "the input is complete", Status: review.Failed, Why: g.Text})
	}
	return list
}

func (t *TestReport) print(out io.Writer, server bool) error {
	w := term.NewPrinter(out)
	var failed []*review.Result
	var unjudged []string
	for i := range t.Results {
		if r := &t.Results[i]; r.Status == review.Failed {
			failed = append(failed, r)
		} else if r.Status == review.Skipped && !server {
			unjudged = append(unjudged, fmt.Sprintf("%s:%d", r.File, r.Line))
		}
	}
	printFailures(w, failed)
	if server && t.Failed > 0 {
		w.Printf("Explanations show what the files would answer. " +
			"The server may have other zones, nodes that are down, or no client subnet support.\n")
	}
	if unjudged != nil {
		w.Line(term.Yellow, "not tested, for lack of the downloaded geolocation data: "+humanize.List(unjudged, 5))
	}
	if len(t.Untested) > 0 {
		w.Line(term.Yellow, "not tested, for lack of expectations: "+humanize.List(t.Untested, 5))
	}
	colour := term.Green
	if t.Failed > 0 || len(t.Gaps.Fatal()) > 0 {
		colour = term.Red
	}
	w.Line(colour, fmt.Sprintf("%d passed, %d failed, %d skipped", t.Passed, t.Failed, t.Skipped))
	w.Gaps(t.Gaps)
	return w.Err
}

// printFailures explains each failure, unless many zones have the same one. A single explanation fills a screen.
func printFailures(w *term.Printer, failed []*review.Result) {
	groups := fold.ByDomain(failed, func(r *review.Result) (zone, key string) {
		if r.Explanation != nil && r.Explanation.Zone != nil {
			zone = r.Explanation.Zone.Name
		}
		return cmp.Or(zone, r.File), r.Text + "\n" + r.Why
	})
	isFolded := fold.AnyFolded(groups)
	for _, g := range groups {
		r := g.First()
		w.Printf("%s: %s\n", w.Paint(term.Bold, fmt.Sprintf("%s:%d", r.File, r.Line)), w.Paint(term.Red, "failed: "+r.Text))
		if !isFolded {
			w.Printf("%s\n", failureText(r, w.Colour))
			continue
		}
		w.Printf("  %s\n", r.Why)
		term.PrintSummary(w, g)
	}
	if isFolded {
		w.Printf("-o json lists each failure with all its answers; geodns explain shows how an answer is chosen\n")
	}
}

// failureText lists the unexpected answers of a result, and explains the first.
func failureText(r *review.Result, colour bool) term.Styled {
	var b strings.Builder
	term.Notef(&b, "  %s\n", r.Why)
	for i := 1; i < len(r.Failures); i++ {
		if i == humanize.MaxListed {
			fmt.Fprintf(&b, "  and %d more; -o json lists them\n", len(r.Failures)-i)
			break
		}
		term.Notef(&b, "  %s\n", r.Failures[i].String())
	}
	if r.Explanation != nil {
		b.WriteString("\n")
		_ = r.Explanation.Text(&b, colour) // a Builder cannot fail
	}
	return term.Styled(b.String())
}

// These types define the JUnit output: one suite for each file.
type (
	junitSuite struct {
		Name     string      `xml:"name,attr"`
		Tests    int         `xml:"tests,attr"`
		Failures int         `xml:"failures,attr"`
		Skipped  int         `xml:"skipped,attr"`
		Cases    []junitCase `xml:"testcase"`
	}
	junitCase struct {
		Name    string     `xml:"name,attr"`
		Class   string     `xml:"classname,attr"`
		File    string     `xml:"file,attr"`
		Line    int        `xml:"line,attr"`
		Failure *junitNote `xml:"failure"`
		Skipped *junitNote `xml:"skipped"`
	}
	junitNote struct {
		Message string `xml:"message,attr"`
		Text    string `xml:",chardata"`
	}
)

func printJUnit(out io.Writer, results []review.Result) error {
	var all struct {
		XMLName xml.Name     `xml:"testsuites"`
		Suites  []junitSuite `xml:"testsuite"`
	}
	for i := range results {
		r := &results[i]
		if i == 0 || r.File != results[i-1].File {
			all.Suites = append(all.Suites, junitSuite{Name: r.File})
		}
		s, c := &all.Suites[len(all.Suites)-1], junitCase{Name: r.Text, Class: r.File, File: r.File, Line: r.Line}
		switch r.Status {
		case review.Failed:
			s.Failures, c.Failure = s.Failures+1, &junitNote{r.Why, string(failureText(r, false))}
		case review.Skipped:
			s.Skipped, c.Skipped = s.Skipped+1, &junitNote{Message: r.Why}
		}
		s.Tests, s.Cases = s.Tests+1, append(s.Cases, c)
	}
	data, err := xml.MarshalIndent(all, "", "  ")
	if err == nil {
		_, err = fmt.Fprintf(out, "%s%s\n", xml.Header, data)
	}
	return err
}
