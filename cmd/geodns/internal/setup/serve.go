//go:build linux

package setup

import (
	"fmt"
	"net/netip"
	"os"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/config"
	"geodns/internal/daemon"
	"geodns/internal/daemon/process"
)

// NewServe returns the command geodns serve.
func NewServe(version string) *cobra.Command {
	o := daemon.Options{Version: version}
	var listen []string
	var http, fleetAddress string
	cmd := &cobra.Command{
		Use:   "serve",
		Short: "Run the server",
		Args:  cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Terminal = term.IsTerminal(cmd.ErrOrStderr())
			o.Stderr = process.QueueStderr(cmd.ErrOrStderr())
			cmd.SetErr(o.Stderr) // run adds the final error, and flushes the queue
			if err := parseListen(&o, listen, http); err != nil {
				return cli.AsUsage(err)
			}
			if cmd.Flags().Changed("fleet-address") {
				a, err := netip.ParseAddr(fleetAddress)
				if err != nil || a.IsUnspecified() {
					return cli.Usagef("--fleet-address %q is invalid: expected this server's own address without a port, such as 192.0.2.53",
						fleetAddress)
				}
				o.Adjust = func(c *config.Config) { moveFleet(c, a.Unmap()) }
			}
			o.Command = append([]string{cli.FindBinary()}, os.Args[1:]...)
			return daemon.Run(cmd.Context(), o)
		},
	}
	cmd.Flags().StringVar(&o.Config, "config", cli.DefaultConfig, "the configuration `FILE`")
	cmd.Flags().StringVar(&o.Name, "name", "",
		"run as the server with this `NAME` in the configuration's fleet.servers list. By default, geodns searches the list "+
			"for the value of identity.id-server, then for the host name, and then for an address of this machine. "+
			"If none is listed, it asks the other servers, and remembers the result")
	cmd.Flags().StringArrayVar(&listen, "listen", nil, "listen on this `ADDRESS:PORT` instead of the configured addresses; may be repeated")
	cmd.Flags().StringVar(&http, "http", "",
		"serve the HTTP endpoints, such as /metrics and /readyz, on this `ADDRESS:PORT` instead of the configured address")
	cmd.Flags().StringVar(&fleetAddress, "fleet-address", "",
		"replace the address in fleet.listen with this `ADDRESS`, for example in a pod whose address changes")
	return cmd
}

// moveFleet applies --fleet-address.
func moveFleet(c *config.Config, a netip.Addr) {
	if !c.Fleet.Enabled() {
		c.Warnings = append(c.Warnings, config.Error{
			File: "--fleet-address", Message: "has no effect without fleet.listen; configure a fleet, or remove the flag",
		})
		return
	}
	c.Fleet.Listen = netip.AddrPortFrom(a, c.Fleet.Listen.Port())
}

// parseListen parses the --listen and --http flags into o.
func parseListen(o *daemon.Options, listen []string, http string) (err error) {
	if http != "" {
		if o.HTTP, err = netip.ParseAddrPort(http); err != nil {
			return fmt.Errorf("--http %q is invalid: expected ADDRESS:PORT, such as 127.0.0.1:8053", http)
		}
	}
	for _, text := range listen {
		at, err := netip.ParseAddrPort(config.AddMissingPort(text, config.DNSPort))
		if err != nil {
			return fmt.Errorf("--listen %q is invalid: expected ADDRESS:PORT, such as 127.0.0.1:53 or [::1]:53", text)
		}
		o.Listen = append(o.Listen, at)
	}
	return nil
}
