//go:build !linux

package zones

import (
	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
)

// NewPull returns a placeholder, because pulling needs Linux.
func NewPull() *cobra.Command {
	return cli.NewLinuxOnly("pull", "Fetch, check and apply the newest git commit")
}

// LoadPulledFiles loads nothing, because only Linux has geodns pull.
func LoadPulledFiles(*cobra.Command, string) bool { return false }
