package help

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
)

// NewCompletion returns the command geodns completion.
func NewCompletion() *cobra.Command {
	return &cobra.Command{
		Use:   "completion bash|zsh|fish",
		Short: "Print a shell completion script",
		Long: `Completion prints a script that completes commands and flags. The deb and rpm packages
install these scripts. Without a package, add one line to your shell's startup file:

  source <(geodns completion bash)    # needs bash-completion
  source <(geodns completion zsh)     # after compinit
  geodns completion fish | source

Sites, nodes, zones and steered names are completed too, if you may ask the running server.
If the command needs --socket, --config or --server to find it, type that flag first.`,
		Args:      cli.ExactArgs(1, "expected one shell: bash, zsh or fish"),
		ValidArgs: []string{"bash", "zsh", "fish"},
		RunE: func(cmd *cobra.Command, args []string) error {
			root, out := cmd.Root(), cmd.OutOrStdout()
			switch args[0] {
			case "bash":
				return root.GenBashCompletionV2(out, true)
			case "zsh":
				return root.GenZshCompletion(out)
			case "fish":
				return root.GenFishCompletion(out, true)
			}
			return cli.Usagef("unknown shell %q: expected bash, zsh or fish", args[0])
		},
	}
}
