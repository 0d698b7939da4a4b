package main

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"

	"geodns/internal/config"

	"github.com/spf13/cobra"
)

func newFleet() *cobra.Command {
	return newGroup("fleet", "Set up name servers that vote on node health", &cobra.Command{
		Use:   "keygen",
		Short: "Print a new key for fleet.key-file",
		Long: `Print a new key for fleet.key-file. All servers of a fleet need the same key.

To rotate it, edit the file and reload every server three times: add the new key
as the second line, move it to the first line, then remove the old key.`,
		Example: "  (umask 077; geodns fleet keygen > fleet.key)",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			key := make([]byte, config.FleetKeySize)
			_, _ = rand.Read(key) // it never fails
			_, err := fmt.Fprintln(cmd.OutOrStdout(), base64.StdEncoding.EncodeToString(key))
			return err
		},
	})
}
