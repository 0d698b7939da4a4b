package cli

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"github.com/spf13/cobra"
)

// Execute runs a command line, and returns the command that it has selected. It leaves the error for Report to print.
func Execute(root *cobra.Command, args []string, stdout, stderr io.Writer) (*cobra.Command, error) {
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(rejectFlag)
	showPlainSwitches(root)
	root.SetArgs(args)
	root.SetOut(stdout)
	root.SetErr(stderr)
	return root.ExecuteC()
}

// FindBinary returns the path that this program was started from. It keeps symbolic links, so that
// changing one selects the binary for the next upgrade.
func FindBinary() string {
	if path, err := exec.LookPath(os.Args[0]); err == nil {
		if path, err = filepath.Abs(path); err == nil {
			return path
		}
	}
	resolved, _ := os.Executable()
	return resolved
}

// NewGroup returns a command that only groups subcommands.
func NewGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	names := lists.Map(commands, (*cobra.Command).Name)
	cmd := &cobra.Command{
		Use: use, Short: short, Args: RejectCommand, SuggestionsMinimumDistance: 2,
		RunE: func(*cobra.Command, []string) error { return Usagef("missing command: %s", humanize.Join(names, "or")) },
	}
	cmd.AddCommand(commands...)
	return cmd
}
