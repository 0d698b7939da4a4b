package cli

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/spf13/cobra"
)

// Execute runs a command line, and returns the command that it has selected. Pass both results to Report.
func Execute(root *cobra.Command, args []string, stdout, stderr io.Writer) (*cobra.Command, error) {
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(rejectFlag)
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
