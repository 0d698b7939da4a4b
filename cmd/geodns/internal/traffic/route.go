package traffic

import (
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/control"
)

// NewRoute returns the command geodns route.
func NewRoute() *cobra.Command {
	o := control.RouteRequest{Out: true}
	out := routeCommand("out", "Make the HTTP check /routez fail, so that your load balancer or router avoids this server", &o)
	out.Long = `Out makes /routez fail, so that your routing daemon or load balancer sends clients to
other name servers. This server keeps answering. It stays out until geodns route in,
also after a restart.`
	out.Flags().BoolVar(&o.Force, "force", false, "proceed even if no other name server is ready for clients")
	in := routeCommand("in", `Undo the command "geodns route out", so that this server can get clients again`, &control.RouteRequest{})
	return cli.NewGroup("route", "Take this name server out of anycast or a load balancer", out, in)
}

func routeCommand(use, short string, o *control.RouteRequest) *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			res, err := r.Server.Route(cmd.Context(), *o)
			return r.Show(cmd, res, err, func(w *term.Printer) {
				if res.OK {
					w.Printf("/routez passes\n")
				} else {
					w.Printf("/routez fails: %s\n", strings.Join(res.Reasons, "; "))
				}
			})
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	return cmd
}
