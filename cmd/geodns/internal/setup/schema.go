package setup

import (
	"io"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/tools/starter"
)

// NewSchema returns the command geodns schema.
func NewSchema() *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print the JSON Schema of geodns.yaml",
		Long: `Schema prints the JSON Schema with which editors complete and check geodns.yaml. Save it
beside that file, and again after an upgrade. Editors that use yaml-language-server find it
through this comment in geodns.yaml, which geodns init writes:

  # yaml-language-server: $schema=geodns.schema.json

The schema checks each key on its own. Run geodns check for the remaining rules.`,
		Example: "  geodns schema > geodns.schema.json",
		Args:    cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			_, err := io.WriteString(cmd.OutOrStdout(), starter.Schema)
			return err
		},
	}
}
