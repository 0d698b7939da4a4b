//go:build !linux

package setup

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
)

// NewServe returns a placeholder, because the server needs Linux.
func NewServe(string) *cobra.Command { return cli.NewLinuxOnly("serve", "Run the server") }

// NewDemo returns a placeholder, because the demo needs Linux.
func NewDemo(string) *cobra.Command {
	return cli.NewLinuxOnly("demo", "Run a demo cluster on this machine")
}

// NewJoin returns a placeholder, because a member needs Linux.
func NewJoin() *cobra.Command {
	return cli.NewLinuxOnly("join", "Make this machine a member of a fleet")
}

// AddEtcdServer adds nothing, because only a server starts the built-in etcd.
func AddEtcdServer(*cobra.Command) {}
