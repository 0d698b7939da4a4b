package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"geodns/internal/control"
)

// followPrimary makes cmd act on the primary if the server has fleet.relay-commands, and adds --local. Call it
// once cmd has its RunE.
func (r *remote) followPrimary(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&r.local, "local", false, "act on this server only, even if fleet.relay-commands would pass the command to the primary")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if r.local {
			return run(cmd, args)
		}
		r.server.FollowPrimary(func(primary string, refused bool) {
			errorIsJSON := refused && r.output == "json" // scripts parse all of standard error then
			if primary != r.primary && !errorIsJSON {
				notef(cmd.ErrOrStderr(), "passed to the primary, %s\n", primary)
			}
			r.primary = primary
		})
		err := run(cmd, args)
		switch failure, ok := errors.AsType[*control.RelayError](err); {
		case !ok || failure.MayBeDone:
			return err
		case r.onlyOnPrimary:
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		return fmt.Errorf("%w\nNothing was changed. To act on this server only, run: %s", err, localForm(cmd, args))
	}
}

// localForm returns the command line that was given, with --local.
func localForm(cmd *cobra.Command, args []string) string {
	return formatCommand(cmd.Root().Name(), cmd, args, append(repeatFlags(cmd), "--local"))
}

// repeatFlags returns the flags that were given, without the omitted ones.
func repeatFlags(cmd *cobra.Command, omitted ...string) (flags []string) {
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

// formatCommand returns a command line that can be pasted into a shell.
func formatCommand(program string, cmd *cobra.Command, args, flags []string) string {
	path := strings.Fields(cmd.CommandPath())
	words := slices.Concat(path[1:], args, flags)
	if slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "-") }) {
		words = slices.Concat(path[1:], flags, []string{"--"}, args)
	}
	return control.CLI{Program: program}.Command(words...)
}
