//go:build !linux

package cli

import (
	"errors"

	"github.com/spf13/cobra"
)

// NewLinuxOnly returns the placeholder of a command that macOS and Windows lack.
func NewLinuxOnly(name, short string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short + " (Linux only)", DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("this command needs Linux; only serve, demo, join and pull are unavailable on this system")
		},
	}
}

// AddUserFlag adds nothing, because only Linux has the service's user.
func AddUserFlag(*cobra.Command) {}
