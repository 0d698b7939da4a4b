package help

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/control"
)

// This file chooses the hints below an error. A guess is never carried out, so exit codes do not depend on hints.

const hintWidth = 80

// FindHints returns what to try after a command line has failed with err.
func FindHints(cmd *cobra.Command, line []string, err error) []string {
	if err == nil {
		return nil
	}
	args := cmd.Flags().Args()
	if invalid, ok := errors.AsType[cli.FlagError](cli.FindUsageCause(err)); ok {
		return hintAtFlag(cmd, line, invalid)
	}
	switch {
	case errors.As(err, new(control.StoppedError)):
		return append(hintAtKeywords(cmd, args), hintAtDemo(cmd, args)...)
	case len(args) == 0:
		return nil
	case cmd.HasAvailableSubCommands():
		return hintAtCommand(cmd, args)
	case cmd.ValidateArgs(args) != nil:
		return append(newGuess(cmd, args).suggest(byVerb), describeUsage(cmd)...)
	}
	return hintAtKeywords(cmd, args)
}

// CorrectTypo adds the closest match to the error for an unknown command. It returns other errors unchanged.
func CorrectTypo(parent *cobra.Command, err error) error {
	unknown, ok := errors.AsType[cli.CommandError](cli.FindUsageCause(err))
	if !ok {
		return err
	}
	if near := correctCommand(parent, unknown.Name); near != "" {
		return cli.Usagef("%w, did you mean %s?", unknown, near)
	}
	return err
}

// hintAtCommand returns the hints for an unknown command.
func hintAtCommand(parent *cobra.Command, args []string) []string {
	if correctCommand(parent, args[0]) != "" {
		return nil
	}
	g := newGuess(parent, args)
	if parent.HasParent() {
		return append(g.suggest(byCommand), describeUsage(parent)...)
	}
	hints := g.suggest(byNoun)
	if hints == nil && g.hasOneOf(showVerbs) {
		return newGuess(parent, []string{"node", "zone"}).suggest(byNoun)
	}
	if hints == nil && g.hasOneOf(editVerbs) {
		return newGuess(parent, []string{"edit"}).suggest(byVerb)
	}
	return hints
}

// hintAtKeywords returns the hints for words that a command took for names, as in "drain list" and "check config".
func hintAtKeywords(cmd *cobra.Command, args []string) []string {
	g := newGuess(cmd, nil)
	for _, arg := range args {
		if _, err := os.Stat(arg); errors.Is(err, fs.ErrNotExist) {
			g.addWord(arg) // not split, because "all-in-one" is a fine name for a node
		}
	}
	return g.suggest(byPair)
}

// hintAtDemo returns the command line for a running demo, if there is one.
func hintAtDemo(cmd *cobra.Command, args []string) []string {
	socket := findDemoSocket()
	if socket == "" || cmd.Flag("socket") == nil {
		return nil
	}
	flags := append(cli.RepeatFlags(cmd, "config", "socket"), "--socket", socket)
	return []string{formatHint("A demo is running. To send the command to the demo", cli.FormatCommand(os.Args[0], cmd, args, flags))}
}

// hintAtFlag returns the hints for an unknown flag.
func hintAtFlag(cmd *cobra.Command, line []string, invalid cli.FlagError) []string {
	unknown, ok := errors.AsType[*pflag.NotExistError](invalid)
	if !ok {
		return nil
	}
	name := unknown.GetSpecifiedName()
	if letters := unknown.GetSpecifiedShortnames(); letters != "" { // as in -config
		name, _, _ = strings.Cut(letters, "=")
	}
	if flags := correctFlag(cmd, strings.ToLower(name)); flags != nil {
		return []string{"Did you mean " + humanize.Join(flags, "or") + "?"}
	}
	if !cmd.HasParent() {
		return hintAtRootFlag(cmd, line, name)
	}
	return append(newGuess(cmd, []string{name}).suggest(byCommand), describeUsage(cmd)...)
}

// hintAtRootFlag returns the hints for a flag without a command. Cobra takes the command in "--json status" for a value.
func hintAtRootFlag(root *cobra.Command, line []string, name string) []string {
	for _, cmd := range root.Commands() {
		if flags := correctFlag(cmd, name); flags != nil && len(name) > 1 && slices.Contains(line, cmd.Name()) {
			return []string{"Did you mean " + cmd.CommandPath() + " " + flags[0] + "?"}
		}
	}
	return newGuess(root, line).suggest(byNoun)
}

// correctFlag returns the flags of cmd that mean the same as name, or are spelled like it.
func correctFlag(cmd *cobra.Command, name string) (flags []string) {
	for _, l := range FlagLeads {
		if f := cmd.Flag(l.Flag); f != nil && slices.Contains(strings.Fields(l.Guesses), name) {
			flags = append(flags, formatFlag(f, l.value))
		}
	}
	if flags != nil {
		return flags
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		isPart := strings.HasPrefix(f.Name, name) || strings.HasPrefix(name, f.Name+"-")
		isTypo := humanize.Distance(f.Name, name) <= min(2, len(name)/4)
		if !f.Hidden && (isPart || isTypo) {
			flags = append(flags, formatFlag(f, ""))
		}
	})
	return flags
}

// formatFlag returns a flag with a value, or else with the placeholder from its help.
func formatFlag(f *pflag.Flag, value string) string {
	if f.NoOptDefVal != "" {
		return "--" + f.Name
	}
	placeholder, _ := pflag.UnquoteUsage(f)
	return "--" + f.Name + " " + cmp.Or(value, strings.ToUpper(placeholder))
}

// describeUsage lists the subcommands of cmd, or else its arguments and flags.
func describeUsage(cmd *cobra.Command) []string {
	if cmd.HasAvailableSubCommands() {
		names := lists.Map(listSubcommands(cmd), (*cobra.Command).Name)
		return []string{formatList("Commands of "+cmd.CommandPath(), names)}
	}
	var flags []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			flags = append(flags, "--"+f.Name)
		}
	})
	return []string{formatHint("Usage", cmd.UseLine()), formatList("Flags", flags)}
}

func formatHint(purpose, command string) string {
	return wrapProse(purpose+":", hintWidth) + "\n  " + command
}

func formatList(title string, items []string) string {
	const indent = "  "
	return formatHint(title, strings.Join(term.BreakLines(strings.Join(items, ", "), hintWidth-len(indent)), "\n"+indent))
}
