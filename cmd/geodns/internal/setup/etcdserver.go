//go:build linux

package setup

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/cluster/builtinetcd"
	"geodns/internal/cluster/builtinetcd/embedded"
)

// AddEtcdServer adds the command with which the server starts its built-in etcd. It is not for people.
func AddEtcdServer(fleet *cobra.Command) {
	fleet.AddCommand(&cobra.Command{
		Use: builtinetcd.Command[1], Short: "Run the built-in etcd", Hidden: true, Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			err := embedded.Run(cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr())
			if err != nil {
				term.Notef(cmd.ErrOrStderr(), "%s\n", err.Error()) // the server quotes this line
			}
			return cli.FailedIf(err != nil, nil)
		},
	})
}
