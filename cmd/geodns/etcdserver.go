//go:build linux

package main

import (
	"github.com/spf13/cobra"

	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/cluster/builtinetcd/embedded"
)

// addEtcdServer adds the command with which the server starts its built-in etcd. It is not for people.
func addEtcdServer(fleet *cobra.Command) {
	fleet.AddCommand(&cobra.Command{
		Use: builtinetcd.Command[1], Short: "Run the built-in etcd", Hidden: true, Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := embedded.Run(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
			if err != nil {
				notef(cmd.ErrOrStderr(), "%s\n", err.Error()) // the server quotes this line
			}
			return failedIf(err != nil, nil)
		},
	})
}
