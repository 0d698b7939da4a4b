// Command geodns is an authoritative DNS server.
//
// This package owns the command line: flags, output and exit codes, with one file per subcommand.
// Commands reach a running server through package control; package daemon implements serve.
package main

import (
	"cmp"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
)

// run executes a command line and returns its exit code.
func run(args []string, stdout, stderr io.Writer) int {
	root := newRoot()
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	if isTerminal(stdout) {
		fitHelp(root, cmp.Or(measureWidth(stdout), usualColumns))
	}
	cmd, err := root.ExecuteC()
	stderr = cmd.ErrOrStderr()
	if queue, ok := stderr.(logQueue); ok {
		defer queue.Flush()
		stderr = queue.AsErrors()
	}
	return report(stderr, cmd, correctTypo(cmd, err), findHints(cmd, args, err)...)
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
		Use:           "geodns",
		Short:         "Authoritative DNS server that steers traffic",
		Long:          rootHelp + "\n\nMessages name pages of the manual as docs/PAGE.md. The pages are in\n  " + installedDocs(),
		Version:       version,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          unknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cmd.SetOut(cmd.ErrOrStderr()) // a script that has lost its command must get no output
			cmd.HelpFunc()(cmd, nil)
			return usagef("missing command")
		},
	}
	root.SetVersionTemplate("geodns {{.Version}}\n")
	root.SetFlagErrorFunc(rejectFlag)
	root.SuggestionsMinimumDistance = 2
	addSection(root, "start", "Set up and run a server:",
		newDemo(version), newInit(), newJoin(), newImport(), newServe(version), newUpgrade(), newBackup())
	addSection(root, "change", "Check and apply changes:",
		newCheck(), newTest(), newDiff(), newReload(), newPull(), newZone())
	addSection(root, "inspect", "Find out what is happening:",
		newStatus(), newExplain(), newLog(), newNotifications())
	addSection(root, "traffic", "Move traffic, and handle outages:",
		newDrain(), newUndrain(), newFailback(), newPromote(), newRoute(), newDrill())
	fleet := newFleet()
	addEtcdServer(fleet)
	addSection(root, "keys", "Manage keys and tokens:",
		newDNSSEC(), newTSIG(), fleet, newSeal(), newUnseal(), newAPI())
	addSection(root, "places", "Locate clients:",
		newGeo(), newMap())
	addSection(root, "other", "Other commands:",
		newSchema(), newVersion(), newCompletion())
	addNameCompletion(root)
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

// newGroup returns a command that only groups subcommands.
func newGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	names := lists.Map(commands, (*cobra.Command).Name)
	cmd := &cobra.Command{
		Use: use, Short: short, Args: unknownCommand, SuggestionsMinimumDistance: 2,
		RunE: func(*cobra.Command, []string) error { return usagef("missing command: %s", humanize.Join(names, "or")) },
	}
	cmd.AddCommand(commands...)
	return cmd
}

// unknownCommand rejects an unknown subcommand.
func unknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return asUsage(commandError{args[0]})
}

// rejectFlag reports an invalid flag, or the unknown command before it, whose flags are all unknown.
func rejectFlag(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasAvailableSubCommands() && len(args) > 0 {
		return unknownCommand(cmd, args)
	}
	return asUsage(flagError{err})
}

// exactly returns a validator that requires n arguments. wanted is the error message.
func exactly(n int, wanted string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != n {
			return usagef("%s", wanted)
		}
		return nil
	}
}

func noArgs(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return usagef("unexpected argument %q", args[0])
}
