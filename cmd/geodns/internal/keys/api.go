package keys

import (
	"fmt"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/base/problem"
	"geodns/internal/config"
)

// NewAPI returns the command geodns api.
func NewAPI() *cobra.Command {
	return cli.NewGroup("api", "Create tokens for commands over the network", &cobra.Command{
		Use:   "token NAME",
		Short: "Print a new API token, and its entry for api.tokens in geodns.yaml",
		Long: `Print a new token on the first line, and then its entry for geodns.yaml, which holds only
its hash. The token is not stored anywhere. --token-file reads the first line of a file.`,
		Example: "  (umask 077; geodns api token deploy | tee token)",
		Args:    cli.ExactArgs(1, "specify a name for the token, such as deploy"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := config.CheckTokenName(args[0]); err != nil {
				return cli.AsUsage(err)
			}
			text, hash := config.NewToken()
			steps := problem.AnyWorkflow.Apply("Add this to api.tokens in geodns.yaml, list what it may drain,")
			_, err := fmt.Fprintf(cmd.OutOrStdout(), "%s\n\n%s:\n"+
				"    %s: {sha256: %q, drain: [], drain-for: 2h}\n", text, steps, args[0], hash)
			return err
		},
	})
}
