package main

import (
	"bytes"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
)

func TestRemoteUsage(t *testing.T) {
	tests := []struct {
		args string
		code int
		want string
	}{
		{"status now", cli.ExitUsage, "geodns status: unexpected argument \"now\""},
		{"status -o yaml --socket /none", cli.ExitUsage, "expected text or json"},
		{"zone", cli.ExitUsage, "geodns zone: missing command"},
		{"zone stauts", cli.ExitUsage, "did you mean status?"},
		{"zone reload", cli.ExitUsage, "specify one zone"},
		{"zone reload a b", cli.ExitUsage, "specify one zone"},
		{"zone history", cli.ExitUsage, "specify one zone"},
		{"zone history a. -n 0", cli.ExitUsage, "expected a number from 1 to 100000"},
		{"zone history a. --diff x", cli.ExitUsage, "--diff \"x\" is not a valid serial"},
		{"zone export a. --serial -1", cli.ExitUsage, "--serial \"-1\" is not a valid serial"},
		{"zone export a. --write --all", cli.ExitUsage, "cannot be combined with"},
		{"zone export a. --stripped --all", cli.ExitUsage, "--all cannot be combined"},
		{"zone export a. -o json", cli.ExitUsage, "cannot export a zone as JSON"},
		{"zone rollback a.", cli.ExitUsage, "specify one zone and a serial"},
		{"zone rollback a. 4294967296", cli.ExitUsage, "is not a valid serial"},
		{"zone retransfer", cli.ExitUsage, "specify one zone"},
		{"zone notify a b", cli.ExitUsage, "specify one zone"},
		{"zone rollback a. 7 --socket /nowhere/s", cli.ExitFailure, "cannot find the control socket"},
		{"reload --socket /nowhere/s", cli.ExitFailure, "cannot find the control socket /nowhere/s; start the server"},
		{"zone status --socket /nowhere/s", cli.ExitFailure, "cannot find the control socket"},
	}
	for _, tt := range tests {
		var stdout, stderr bytes.Buffer
		code := run(strings.Fields(tt.args), &stdout, &stderr)
		if code != tt.code || !strings.Contains(stderr.String(), tt.want) || stdout.Len() > 0 {
			t.Errorf("geodns %s: code %d, %q; want %d, %s", tt.args, code, &stderr, tt.code, tt.want)
		}
	}
}
