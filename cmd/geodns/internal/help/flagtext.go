package help

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// DescribeFlag returns a flag's name and description for the man pages and docs/reference.md.
func DescribeFlag(f *pflag.Flag) (name, usage string) {
	value, usage := pflag.UnquoteUsage(f)
	name = strings.TrimSpace("--" + f.Name + " " + value)
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "false", "0", "0s", "[]"}, f.DefValue) {
		usage += " (default: " + f.DefValue + ")"
	}
	return name, usage
}
