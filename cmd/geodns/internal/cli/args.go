package cli

import (
	"path/filepath"

	"github.com/spf13/cobra"
)

// HasYAMLSuffix reports whether a path ends in .yaml or .yml.
func HasYAMLSuffix(path string) bool {
	return filepath.Ext(path) == ".yaml" || filepath.Ext(path) == ".yml"
}

// RejectCommand rejects an unknown subcommand. help.CorrectTypo adds the closest match.
func RejectCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return AsUsage(CommandError{args[0]})
}

// rejectFlag reports an invalid flag, or the unknown command before it, whose flags are all unknown.
func rejectFlag(cmd *cobra.Command, err error) error {
	if args := cmd.Flags().Args(); cmd.HasAvailableSubCommands() && len(args) > 0 {
		return RejectCommand(cmd, args)
	}
	return AsUsage(FlagError{err})
}

// ExactArgs returns a validator that requires n arguments. wanted is the error message.
func ExactArgs(n int, wanted string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != n {
			return Usagef("%s", wanted)
		}
		return nil
	}
}

// NoArgs is the validator of a command that takes no arguments.
func NoArgs(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	return Usagef("unexpected argument %q", args[0])
}
