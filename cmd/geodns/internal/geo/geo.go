package geo

import (
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
)

// NewGeo returns the command geodns geo.
func NewGeo() *cobra.Command {
	return cli.NewGroup("geo", "Look up address locations and build location databases",
		newGeoLookup(), newGeoReport(), newGeoBuild(), newGeoUpdate(), newGeoWhois())
}

func parseAddresses(args []string) (addrs []netip.Addr, err error) {
	for _, arg := range args {
		a, err := netip.ParseAddr(arg)
		if err != nil || a.Zone() != "" {
			return nil, fmt.Errorf("%q is not an IP address (examples: 192.0.2.1, 2001:db8::1)", arg)
		}
		addrs = append(addrs, a)
	}
	return addrs, nil
}

// geoConfig loads a configuration for its geo settings. Other files that it refers to need not exist.
func geoConfig(path string, required bool) (*config.Config, error) {
	data, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist) && !required:
		return config.Default(), nil
	case errors.Is(err, fs.ErrNotExist):
		return nil, config.NotFound(path)
	case err != nil:
		return nil, config.Errors{{
			File: path, Message: fmt.Sprintf("cannot read the file: %v; specify a different file with --config", osfile.WithoutPath(err)),
		}}
	}
	return config.Parse(path, data)
}
