//go:build !linux

package main

import (
	"errors"

	"github.com/spf13/cobra"
)

// These commands need Linux. The others also work on macOS and Windows.

func newServe(string) *cobra.Command { return linuxOnly("serve", "Run the server") }
func newDemo(string) *cobra.Command  { return linuxOnly("demo", "Run a demo cluster on this machine") }
func newJoin() *cobra.Command        { return linuxOnly("join", "Make this machine a member of a fleet") }
func newPull() *cobra.Command {
	return linuxOnly("pull", "Fetch, check and apply the newest git commit")
}

func addUserFlag(*cobra.Command)   {}
func addEtcdServer(*cobra.Command) {}

func linuxOnly(name, short string) *cobra.Command {
	return &cobra.Command{
		Use: name, Short: short + " (Linux only)", DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("this command needs Linux; only serve, demo, join and pull are unavailable on this system")
		},
	}
}

// loadPulledFiles loads nothing, because only Linux has geodns pull.
func loadPulledFiles(*cobra.Command, string) bool { return false }

// findDemoSocket finds nothing, because only Linux has geodns demo.
func findDemoSocket() string { return "" }
