package main

import (
	"fmt"

	"geodns/internal/config"

	"github.com/spf13/cobra"
)

func newFleet() *cobra.Command {
	return newGroup("fleet", "Create or replace the fleet's key, and show its public keys", &cobra.Command{
		Use:   "keygen",
		Short: "Print a new key for fleet.key-file",
		Long: `Print a new key for fleet.key-file. All servers of a fleet need the same key.

To replace the key of a running fleet, use geodns fleet rotate.`,
		Example: "  (umask 077; geodns fleet keygen > fleet.key)",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(cmd.OutOrStdout(), config.NewFleetKey())
			return err
		},
	}, newFleetPublic(), newFleetRotate())
}
