package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/tools/backup"
)

// BackupResult is the JSON output of geodns backup.
type BackupResult struct {
	File    string `json:"file"`
	Entries int    `json:"entries"`
}

// NewBackup returns the command geodns backup.
func NewBackup() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save the running server's store, keys, configuration and zone files",
		Long: `Backup writes a new tar archive, with every update that was acknowledged before it began. The archive
holds secrets, so only its owner can read it. If FILE is -, the archive goes to standard output.
To restore it, stop the server, set its directories aside, and run tar -C / -xf FILE.`,
		Args: cli.ExactArgs(1, "expected the name of the file to write, or - for standard output"),
		RunE: func(cmd *cobra.Command, args []string) error { return runBackup(cmd, &r, args[0]) },
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flag("config").Usage = "the server's configuration `FILE`, if you do not use the default path. " +
		"Even with --socket, geodns reads this file to find your keys and zone files"
	return cmd
}

func runBackup(cmd *cobra.Command, r *cli.Remote, file string) error {
	// The server knows its configuration, but must not choose what root reads here, and writes at a restore.
	if _, err := os.Stat(r.Config); errors.Is(err, fs.ErrNotExist) && !r.Named {
		return fmt.Errorf("%s does not exist; specify the server's configuration with --config, since it names the files to save", r.Config)
	}
	if file != "-" {
		saved, err := backup.Write(cmd.Context(), file, r.Config, r.Server)
		cli.WarnOfEach(cmd, saved.Warnings)
		return r.Show(cmd, BackupResult{file, saved.Entries}, err, func(w *term.Printer) {
			w.Printf("saved %d files and directories in %s; keep it secret\n", saved.Entries, file)
		})
	}
	switch {
	case r.Output == "json":
		return cli.Usagef("-o json cannot be combined with -, since the archive goes to standard output; specify a file")
	case term.IsTerminal(cmd.OutOrStdout()):
		return cli.Usagef("the archive is binary and holds secrets; redirect standard output, or specify a file")
	}
	saved, err := backup.Send(cmd.Context(), cmd.OutOrStdout(), r.Config, r.Server)
	cli.WarnOfEach(cmd, saved.Warnings)
	if err == nil {
		term.Notef(cmd.ErrOrStderr(), "wrote %d files and directories to standard output; keep it secret\n", saved.Entries)
	}
	return err
}
