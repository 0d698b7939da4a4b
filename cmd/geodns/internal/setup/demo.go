//go:build linux

package setup

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/daemon"
	"geodns/internal/daemon/process"
	"geodns/internal/tools/demo"
)

// NewDemo returns the command geodns demo.
func NewDemo(version string) *cobra.Command {
	o := demo.Options{Program: os.Args[0]}
	cmd := &cobra.Command{
		Use:   "demo",
		Short: "Run a demo cluster on this machine",
		Long: `Demo runs three name servers and six nodes for web and mail at three sites, all on loopback
addresses, and prints a tour of things to try. It needs neither root nor a configuration, and
every run starts from the same state. Its files are in ~/.cache/geodns-demo.

Commands such as status and explain reach the demo only if you give them its control socket:

  geodns status --socket ~/.cache/geodns-demo/control.sock

After make run, or with --here or --samples, the socket is run/control.sock. Step 4 of the tour
shows the path in use.`,
		Args: cli.RejectCommand, SuggestionsMinimumDistance: 2,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Port == 0 || o.Port > demo.MaxPort {
				return cli.Usagef("--port must be between 1 and %d", demo.MaxPort)
			}
			o.Stdout, o.Stderr = cmd.OutOrStdout(), cmd.ErrOrStderr()
			serve := func(ctx context.Context, s demo.Server) error { return serveDemo(ctx, s, version) }
			return demo.Run(cmd.Context(), o, serve)
		},
	}
	flags := cmd.Flags()
	flags.Uint16Var(&o.Port, "port", 5353,
		"the demo's base `PORT`. The status page and the mail servers use PORT+2700, the web servers PORT+2701, and DNS PORT itself")
	flags.BoolVar(&o.Here, "here", false, "keep the demo's files in ./run (used by make run)")
	flags.BoolVar(&o.Samples, "samples", false, "also serve the sample zones in ./zones, and keep files in ./run (used by make samples)")
	flags.BoolVar(&o.Traffic, "traffic", true, "send sample queries over loopback to populate the status page")
	cmd.AddCommand(newDemoSwitch("stop", "Stop", false), newDemoSwitch("start", "Start", true),
		newDemoBlind("blind", "Simulate a broken link from one demo name server to nodes", true),
		newDemoBlind("unblind", "Let a demo name server reach nodes again", false))
	return cmd
}

// serveDemo runs one of the demo's name servers. Unlike "geodns serve", it exits on SIGHUP, so closing the
// terminal stops it.
func serveDemo(ctx context.Context, s demo.Server, version string) error {
	if !signal.Ignored(syscall.SIGHUP) {
		var stop func()
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	log := process.NewLogQueue(s.Log)
	defer log.Flush()
	return daemon.Run(ctx, daemon.Options{
		Config: s.Config, Prepare: s.Prepare, Ready: s.Ready, Stderr: log, Embedded: s.Embedded, Version: version,
	})
}

func newDemoSwitch(name, verb string, up bool) *cobra.Command {
	return &cobra.Command{
		Use:   name + " NODE|SITE",
		Short: verb + " demo nodes and wait for geodns to detect the change",
		Args:  cli.ExactArgs(1, "specify one node or site, such as tyo1 or tyo"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return demo.Switch(cmd.Context(), args[0], up, cmd.OutOrStdout())
		},
	}
}

func newDemoBlind(name, short string, blind bool) *cobra.Command {
	return &cobra.Command{
		Use:   name + " SERVER NODE|SITE",
		Short: short,
		Args:  cli.ExactArgs(2, "specify a name server and a node or site, such as ns1 tyo"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return demo.Blind(cmd.Context(), args[0], args[1], blind, cmd.OutOrStdout())
		},
	}
}
