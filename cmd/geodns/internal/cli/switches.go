package cli

import (
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// showPlainSwitches makes the help print --force, as the manual does, where pflag would print --force[=true|false].
func showPlainSwitches(root *cobra.Command) {
	plain := strings.NewReplacer(
		"{{.LocalFlags.", "{{(plainSwitches .LocalFlags).",
		"{{.InheritedFlags.", "{{(plainSwitches .InheritedFlags).",
	)
	addTemplateFunc()
	root.SetUsageTemplate(plain.Replace(root.UsageTemplate()))
}

// addTemplateFunc runs once, because cobra keeps these functions in a global map without a lock.
var addTemplateFunc = sync.OnceFunc(func() { cobra.AddTemplateFunc("plainSwitches", withPlainSwitches) })

// withPlainSwitches returns a copy of flags for printing. Cutting the printed text would leave the columns misaligned.
func withPlainSwitches(flags *pflag.FlagSet) *pflag.FlagSet {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	plain.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = struct{ pflag.Value }{f.Value} // hides the method IsBoolFlag
		}
		plain.AddFlag(&shown)
	})
	return plain
}
