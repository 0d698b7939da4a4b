package main

import (
	"github.com/spf13/cobra"

	"geodns/internal/operate/migrate"
	"geodns/internal/operate/migrate/route53"
)

func newImportRoute53() *cobra.Command {
	var healthChecks string
	cmd := newImportKind("route53", "FILE", "Convert the output of aws route53 list-resource-record-sets", func(im *migrate.Import) error {
		return route53.Read(im, healthChecks)
	})
	cmd.Flags().StringVar(&healthChecks, "health-checks", "", "a `FILE` with the output of aws route53 list-health-checks")
	return cmd
}
