package keys

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fleetkey"
	"geodns/internal/tools/seal"
)

// NewSeal returns the command geodns seal.
func NewSeal() *cobra.Command {
	return &cobra.Command{
		Use:   "seal FILE...",
		Short: "Encrypt secret files for the servers, so that they can go into git",
		Long: `Seal writes FILE.age, which only the fleet's key opens. Commit that file, and name
it in geodns.yaml in place of FILE. An older FILE.age is replaced.

Sealing needs no secret. It reads the public keys from fleet.recipients, in the
directory of FILE or above it.`,
		Example: "  geodns seal chat.secret",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("specify the files to seal")
			}
			return nil
		},
		RunE: runSeal,
	}
}

func runSeal(cmd *cobra.Command, files []string) (result error) {
	w := term.NewPrinter(cmd.OutOrStdout())
	for _, file := range files {
		written, warnings, err := seal.File(file)
		if err != nil {
			result = cli.PrintFileError(cmd.ErrOrStderr(), fmt.Errorf("%s: %w", cmd.CommandPath(), err))
			continue
		}
		w.Printf("wrote %s; commit it, and name it in geodns.yaml\n", written)
		cli.WarnOfEach(cmd, warnings)
	}
	return cli.FailedIf(result != nil, w.Err)
}

// NewUnseal returns the command geodns unseal.
func NewUnseal() *cobra.Command {
	var keyFile string
	cmd := &cobra.Command{
		Use:   "unseal FILE",
		Short: "Print the secret in a sealed file",
		Long: `Unseal prints the secret exactly as it was sealed, and writes no file. It needs the fleet's
key, and looks for fleet.key in the directory of FILE and above it.`,
		Example: "  geodns unseal acme.key.age",
		Args:    cli.ExactArgs(1, "specify one sealed file, such as acme.key.age"),
		RunE: func(cmd *cobra.Command, args []string) error {
			secret, err := seal.Unseal(args[0], keyFile)
			if err == nil {
				_, err = cmd.OutOrStdout().Write(secret)
			}
			return err
		},
	}
	cmd.Flags().StringVar(&keyFile, "key-file", "", "read the fleet's key from this `FILE`")
	return cmd
}

func newFleetPublic() *cobra.Command {
	return &cobra.Command{
		Use:   "public",
		Short: "Write fleet.recipients from fleet.key, and print the deploy keys",
		Long: `Run this in your clone, beside geodns.yaml and fleet.key, and commit the result.

It writes fleet.recipients, and seals the .age files again for the keys that are
now in fleet.key. It needs no plain file for that. It prints one deploy key for
each key, and all other text on standard error.

It changes nothing if fleet.key has none of the keys in fleet.recipients. The
exit code is 1 then, and also if a sealed file cannot be opened.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			p, err := seal.Publish()
			if err != nil {
				return err
			}
			stderr := cmd.ErrOrStderr()
			term.Notef(stderr, "wrote %s; commit it\n", fleetkey.RecipientsFile)
			for _, file := range p.Resealed {
				term.Notef(stderr, "sealed %s again; commit it\n", file)
			}
			term.Notef(stderr, "Give each of these deploy keys read-only access to the repository:\n")
			w := term.NewPrinter(cmd.OutOrStdout())
			for _, key := range p.DeployKeys {
				w.Printf("%s\n", key)
			}
			adviseRotation(stderr, p)
			cli.WarnOfEach(cmd, p.Warnings)
			for _, err := range p.Unopened {
				term.Notef(stderr, "%s: %s\n", cmd.CommandPath(), err.Error())
			}
			return cli.FailedIf(len(p.Unopened) > 0, w.Err)
		},
	}
}

// adviseRotation says what an old key still gives access to.
func adviseRotation(stderr io.Writer, p seal.Publication) {
	when := "now"
	switch {
	case len(p.DeployKeys) > 1:
		when = "after you have removed that key" // until then, it would open the new secrets too
		term.Notef(stderr, "They are in the order of fleet.key. When you remove the old key, run this again, and revoke its deploy key.\n")
	case p.Retired:
		term.Notef(stderr, "A key was removed. Revoke its deploy key: any geodns-deploy key of the repository but the one above.\n")
	default:
		return
	}
	if len(p.Sealed) == 0 {
		return
	}
	term.Notef(stderr, "The old key still opens these files in git's history. If it was stolen, replace their secrets %s:\n", when)
	for _, file := range p.Sealed {
		term.Notef(stderr, "  %s\n", file)
	}
}
