// Command geodns is an authoritative DNS server.
//
// This package only assembles the command line. Below internal, term prints, cli has what the commands share,
// and each family of commands has its own package.
// Commands reach a running server through package control; package daemon implements serve.
package main

import (
	"cmp"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/drill"
	"geodns/cmd/geodns/internal/geo"
	"geodns/cmd/geodns/internal/help"
	"geodns/cmd/geodns/internal/inspect"
	"geodns/cmd/geodns/internal/keys"
	"geodns/cmd/geodns/internal/review"
	"geodns/cmd/geodns/internal/setup"
	"geodns/cmd/geodns/internal/status"
	"geodns/cmd/geodns/internal/term"
	"geodns/cmd/geodns/internal/traffic"
	"geodns/cmd/geodns/internal/zones"
)

// run executes a command line and returns its exit code.
func run(args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	if term.IsTerminal(stdout) {
		help.FitWidth(root, cmp.Or(term.MeasureWidth(stdout), term.UsualColumns))
	}
	cmd, err := cli.Execute(root, args, stdout, stderr)
	stderr = cmd.ErrOrStderr()
	if queue, ok := stderr.(logQueue); ok {
		defer queue.Flush()
		stderr = queue.AsErrors()
	}
	return cli.Report(stderr, cmd, help.CorrectTypo(cmd, err), help.FindHints(cmd, args, err)...)
}

// logQueue is what geodns serve puts in front of stderr.
type logQueue interface {
	AsErrors() io.Writer
	Flush()
}

const rootHelp = `Authoritative DNS server that steers traffic

Start here:
  geodns demo      Try it: runs three sites on this machine, and prints a tour
  geodns init      Create a configuration and a zone of your own
  geodns status    See whether a running server and its nodes are healthy
  The guide, docs/guide/how-it-works.md, leads from the demo to production.`

func newRoot() *cobra.Command {
	root := &cobra.Command{
		Use:     "geodns",
		Short:   "Authoritative DNS server that steers traffic",
		Long:    rootHelp + "\n\nMessages name pages of the manual as docs/PAGE.md. The pages are in\n  " + term.InstalledDocs(),
		Version: version,
		Args:    cli.RejectCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SetOut(cmd.ErrOrStderr()) // a script that has lost its command must get no output
			cmd.HelpFunc()(cmd, nil)
			return cli.Usagef("missing command")
		},
	}
	root.SetVersionTemplate("geodns {{.Version}}\n")
	root.SuggestionsMinimumDistance = 2
	addSection(root, "start", "Set up and run a server:",
		setup.NewDemo(version), setup.NewInit(), setup.NewJoin(), setup.NewImport(),
		setup.NewServe(version), setup.NewUpgrade(), setup.NewBackup())
	addSection(root, "change", "Check and apply changes:",
		review.NewCheck(), review.NewTest(), review.NewDiff(), zones.NewReload(), zones.NewPull(), zones.NewZone())
	addSection(root, "inspect", "Find out what is happening:",
		status.NewStatus(), inspect.NewHistory(), inspect.NewExplain(), inspect.NewLog(), inspect.NewNotifications())
	addSection(root, "traffic", "Move traffic, and handle outages:",
		traffic.NewDrain(), traffic.NewUndrain(), traffic.NewFailback(), traffic.NewPromote(), traffic.NewRoute(), drill.NewDrill())
	fleet := keys.NewFleet()
	setup.AddEtcdServer(fleet)
	addSection(root, "keys", "Manage keys and tokens:",
		keys.NewDNSSEC(), keys.NewTSIG(), fleet, keys.NewSeal(), keys.NewUnseal(), keys.NewAPI())
	addSection(root, "places", "Locate clients:",
		geo.NewGeo(), geo.NewMap())
	addSection(root, "other", "Other commands:",
		setup.NewSchema(), newVersion(), help.NewCompletion())
	help.AddNameCompletion(root)
	root.SetHelpCommandGroupID("other")
	root.SetUsageTemplate(joinSections(root.UsageTemplate()))
	return root
}

// joinSections changes cobra's template so that all sections form one paragraph under its usual heading.
// Scripts find the commands there, by their indentation of two spaces.
func joinSections(template string) string {
	const apart = "{{range $group := .Groups}}\n\n{{.Title}}"
	const joined = "\n\nAvailable Commands:{{range $group := .Groups}}\n {{.Title}}"
	return strings.Replace(template, apart, joined, 1)
}

// addSection adds commands that --help lists under one title.
func addSection(root *cobra.Command, id, title string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: id, Title: title})
	for _, cmd := range commands {
		cmd.GroupID = id
		root.AddCommand(cmd)
	}
}
