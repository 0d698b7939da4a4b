package main

import (
	"cmp"
	"fmt"
	"runtime"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/geo/builtin"
	"geodns/internal/geo/towns"
)

// version is the release's number, which stands only here; packaging/version reads this line. After
// the release is tagged, the Makefile appends the number of later commits (-ldflags -X).
var version = "2.0.0"

// commit is set by the Makefile in a git checkout. Only the linker writes these two variables.
var commit string

// features names what this build can do. Scripts test for these words, so they are only added.
func features() []string {
	return []string{
		"udp", "tcp", "edns", "tls", "ecs", "cookies", "rrl", "tsig", "transfer", "catalog", "update",
		"zonemd", "presigned-dnssec", "steering", "health-checks", "upgrade",
		"signing", "maps", "fleet", "dnstap", "proxy", "xdp",
		"alias", "api", "promote", "query-allow",
	}
}

// credits returns the attributions required by the licences of the embedded data. See NOTICE for
// details.
func credits(world builtin.Info) []string {
	return []string{
		fmt.Sprintf("%s of %s (%s), https://db-ip.com and https://location.ipfire.org/", world.Source, term.FormatDay(world.Date), world.Licence),
		fmt.Sprintf("%s (%s), https://www.geonames.org/", towns.Source(), towns.Licence),
		"subdivisions from Unicode CLDR (Unicode-DFS-2016)",
	}
}

func newVersion() *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Print the version and build information",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cli.CheckOutput(output); err != nil {
				return err
			}
			world, err := builtin.Metadata()
			if err != nil {
				return err
			}
			out, platform := cmd.OutOrStdout(), runtime.GOOS+"/"+runtime.GOARCH
			info, _ := debug.ReadBuildInfo()
			built := commitOf(commit, info)
			if output == "json" {
				return term.PrintJSON(out, struct {
					Version  string   `json:"version"`
					Commit   string   `json:"commit"`
					Go       string   `json:"go"`
					Platform string   `json:"platform"`
					Features []string `json:"features"`
					Data     []string `json:"data"`
				}{version, built, runtime.Version(), platform, features(), credits(world)})
			}
			_, err = fmt.Fprintf(out, "geodns %s\n%s %s\nfeatures: %s\ndata: %s\ncommit: %s\n", version, runtime.Version(), platform,
				strings.Join(features(), " "), strings.Join(credits(world), "\ndata: "), cmp.Or(built, "unknown"))
			return err
		},
	}
	cli.AddOutputFlag(cmd, &output)
	return cmd
}

// commitOf returns stamp if it is set, otherwise the revision that go build recorded in info, which
// may be nil. A build from a tarball has neither.
func commitOf(stamp string, info *debug.BuildInfo) string {
	if stamp != "" || info == nil {
		return stamp
	}
	revision, dirty := "", ""
	for _, s := range info.Settings {
		switch {
		case s.Key == "vcs.revision":
			revision = s.Value[:min(len(s.Value), 12)]
		case s.Key == "vcs.modified" && s.Value == "true":
			dirty = "-dirty"
		}
	}
	return revision + dirty
}
