package keys

import (
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/osfile"
	"geodns/internal/tools/starter"
)

// NewTSIG returns the command geodns tsig.
func NewTSIG() *cobra.Command {
	return cli.NewGroup("tsig", "Create keys for dynamic updates and zone transfers", &cobra.Command{
		Use:   "keygen NAME FILE",
		Short: "Write a new TSIG key to a file",
		Long: `Keygen writes a new hmac-sha256 key to FILE. geodns, nsupdate -k and BIND read that file as it
is. For certbot and other programs, copy the name, the algorithm and the secret from the file.

Keygen never overwrites a file, and only you can read the new one. If root creates the file
below /etc/geodns, the service's group geodns can read it too.`,
		Example: "  geodns tsig keygen acme.example acme.key\n  geodns seal acme.key    # if your servers pull from git",
		Args:    cli.ExactArgs(2, "specify the key's name and a new file, such as acme.example acme.key"),
		RunE:    runTSIGKeygen,
	})
}

func runTSIGKeygen(cmd *cobra.Command, args []string) error {
	name, err := starter.TSIGName(args[0])
	if err != nil {
		return cli.AsUsage(err)
	}
	file, err := filepath.Abs(args[1])
	if err != nil {
		return err
	}
	forService := os.Geteuid() == 0 && osfile.Inside(filepath.Dir(cli.DefaultConfig), file)
	if err := starter.WriteTSIGKey(file, name, forService); err != nil {
		return err
	}
	w := term.NewPrinter(cmd.OutOrStdout())
	w.Printf("wrote the key %s (%s) to %s\n", name, starter.TSIGAlgorithm, args[1])
	w.Printf("keep that file out of git, and add it to \"keys\" in geodns.yaml\n")
	return w.Err
}
