package review

import (
	"os"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/analyze/check"
	"geodns/internal/analyze/offline"
)

// This file decides which configuration geodns check reads, and how strictly.

const cloneConfig = "geodns.yaml"

// chooseConfig returns the configuration to check if there are no arguments.
func (f *checkFlags) chooseConfig(cmd *cobra.Command) offline.Source {
	flagged := offline.Source{Path: f.config, NoSecrets: f.noSecrets, Etcd: f.etcd, Machine: f.machine(cmd)}
	// A clone must not pass in place of a server's missing configuration.
	isForServer := cmd.Flags().Changed("user") || f.etcd
	own, found := offline.FindNearestConfig()
	if isForServer || cmd.Flags().Changed("config") || !found || isSameFile(f.config, own) {
		return flagged
	}
	if offline.IsUnused(f.config) {
		return f.describeConfig(cmd, own)
	}
	if f.output == "text" && !f.quiet {
		term.Notef(cmd.ErrOrStderr(), "note: checking %s; for this directory, run geodns check %s\n", f.config, own)
	}
	return flagged
}

// describeConfig returns how to check a configuration that --config does not name. Only a server has all secrets.
func (f *checkFlags) describeConfig(cmd *cobra.Command, path string) offline.Source {
	if cmd.Flags().Changed("user") || isSameFile(path, f.config) {
		return offline.Source{Path: path, NoSecrets: f.noSecrets, Machine: f.machine(cmd)}
	}
	return offline.Source{Path: path, NoSecrets: true, Machine: offline.Elsewhere}
}

// machine returns what the flags show about this machine.
func (f *checkFlags) machine(cmd *cobra.Command) offline.Machine {
	switch {
	case f.noSecrets:
		return offline.Elsewhere
	case cmd.Flags().Changed("user"):
		return offline.TheServer
	case f.config == cli.DefaultConfig:
		return offline.Installed
	}
	return offline.Possible
}

// isConfigFile reports whether an argument is a configuration. A valid zone file is none, whatever its name.
func isConfigFile(path string, o check.Options) bool {
	if !cli.HasYAMLSuffix(path) || o.Origin != nil || !isFile(path) {
		return false
	}
	asZone, err := offline.Check("", []string{path}, o)
	return err != nil || asZone.Errors() > 0
}

func isFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

func isSameFile(path, other string) bool {
	a, errA := os.Stat(path)
	b, errB := os.Stat(other)
	return errA == nil && errB == nil && os.SameFile(a, b)
}
