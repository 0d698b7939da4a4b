package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/config"
)

// NewFleet returns the command geodns fleet.
func NewFleet() *cobra.Command {
	return cli.NewGroup("fleet", "Create or replace the fleet's key, and show its public keys", &cobra.Command{
		Use:   "keygen",
		Short: "Print a new key for fleet.key-file",
		Long: `Print a new key for fleet.key-file. All servers of a fleet need the same key.

To replace the key of a running fleet, use geodns fleet rotate.`,
		Example: "  (umask 077; geodns fleet keygen > fleet.key)",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), config.NewFleetKey())
			return err
		},
	}, newFleetPublic(), newFleetRotate())
}
