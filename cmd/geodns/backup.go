package main

import (
	"github.com/spf13/cobra"

	"geodns/internal/operate/backup"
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
holds secrets, so only its owner can read it. To restore it, stop the server, set its directories
aside, and run tar -C / -xf FILE.`,
		Args: exactly(1, "expected the name of the file to write"),
		RunE: func(cmd *cobra.Command, args []string) error {
			n, err := backup.Write(cmd.Context(), args[0], r.config, r.server)
			return r.show(cmd, backupResult{args[0], n}, err, func(w *printer) {
				w.printf("saved %d files and directories in %s; keep it secret\n", n, args[0])
			})
		},
	}
	r.flags(cmd, reloadTimeout)
	return cmd
}
