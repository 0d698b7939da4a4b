package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"geodns/internal/tools/backup"
)

type backupResult struct {
	File    string `json:"file"`
	Entries int    `json:"entries"`
}

func newBackup() *cobra.Command {
	var r remote
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save the running server's store, keys, configuration and zone files",
		Long: `Backup writes a new tar archive, with every update that was acknowledged before it began. The archive
holds secrets, so only its owner can read it. If FILE is -, the archive goes to standard output.
To restore it, stop the server, set its directories aside, and run tar -C / -xf FILE.`,
		Args: exactly(1, "expected the name of the file to write, or - for standard output"),
		RunE: func(cmd *cobra.Command, args []string) error { return runBackup(cmd, &r, args[0]) },
	}
	r.flags(cmd, reloadTimeout)
	cmd.Flag("config").Usage = "the server's configuration `FILE`, if you do not use the default path. " +
		"Even with --socket, geodns reads this file to find your keys and zone files"
	return cmd
}

func runBackup(cmd *cobra.Command, r *remote, file string) error {
	// The server knows its configuration, but must not choose what root reads here, and writes at a restore.
	if _, err := os.Stat(r.config); errors.Is(err, fs.ErrNotExist) && !r.named {
		return fmt.Errorf("%s does not exist; specify the server's configuration with --config, since it names the files to save", r.config)
	}
	if file != "-" {
		saved, err := backup.Write(cmd.Context(), file, r.config, r.server)
		warnOfEach(cmd, saved.Warnings)
		return r.show(cmd, backupResult{file, saved.Entries}, err, func(w *printer) {
			w.printf("saved %d files and directories in %s; keep it secret\n", saved.Entries, file)
		})
	}
	switch {
	case r.output == "json":
		return usagef("-o json cannot be combined with -, since the archive goes to standard output; specify a file")
	case isTerminal(cmd.OutOrStdout()):
		return usagef("the archive is binary and holds secrets; redirect standard output, or specify a file")
	}
	saved, err := backup.Send(cmd.Context(), cmd.OutOrStdout(), r.config, r.server)
	warnOfEach(cmd, saved.Warnings)
	if err == nil {
		notef(cmd.ErrOrStderr(), "wrote %d files and directories to standard output; keep it secret\n", saved.Entries)
	}
	return err
}
