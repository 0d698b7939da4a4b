package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// FollowPrimary makes cmd act on the primary if the server is a member of fleet.servers, and adds --local. Call it
// once cmd has its RunE.
func (r *Remote) FollowPrimary(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.Local, "local", false,
		"act on this server only, instead of passing the command to the primary of fleet.servers")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.Local {
			return run(cmd, args)
		}
		r.Server.FollowPrimary(func(primary string, refused bool) {
			errorIsJSON := refused && r.Output == "json" // scripts parse all of standard error then
			if primary != r.Primary && !errorIsJSON {
				term.Notef(cmd.ErrOrStderr(), "passed to the primary, %s\n", primary)
			}
			r.Primary = primary
		})
		err := run(cmd, args)
		switch failure, ok := errors.AsType[*control.RelayError](err); {
		case !ok || failure.MayBeDone:
			return err
		case r.OnlyOnPrimary:
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		return fmt.Errorf("%w\nNothing was changed. To act on this server only, run: %s", err, localForm(cmd, args))
	}
}

// localForm returns the command line that was given, with --local.
func localForm(cmd *cobra.Command, args []string) string {
	return FormatCommand(cmd.Root().Name(), cmd, args, append(RepeatFlags(cmd), "--local"))
}

// RepeatFlags returns the flags that were given, without the omitted ones.
func RepeatFlags(cmd *cobra.Command, omitted ...string) (flags []string) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if slices.Contains(omitted, f.Name) {
			return
		}
		values := []string{f.Value.String()}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			switch {
			case f.Value.Type() != "bool" && f.NoOptDefVal != "": // an optional value must be attached
				flags = append(flags, "--"+f.Name+"="+value)
			case f.Value.Type() != "bool":
				flags = append(flags, "--"+f.Name, value)
			case value == "true":
				flags = append(flags, "--"+f.Name)
			}
		}
	})
	return flags
}

// FormatCommand returns a command line that can be pasted into a shell.
func FormatCommand(program string, cmd *cobra.Command, args, flags []string) string {
	path := strings.Fields(cmd.CommandPath())
	words := slices.Concat(path[1:], args, flags)
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		words = slices.Concat(path[1:], flags, []string{"--"}, args)
	}
	return control.CLI{Program: program}.Command(words...)
}
