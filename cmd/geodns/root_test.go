package main

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"testing"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/config"
)

func TestRun(t *testing.T) {
	tests := []struct {
		args   string
		code   int
		stdout string // expected prefix
		stderr string // expected error output
	}{
		{"", cli.ExitUsage, "", "Authoritative DNS server"},
		{"versoin", cli.ExitUsage, "", "geodns: unknown command \"versoin\", did you mean version?; see geodns --help\n"},
		{"flatten", cli.ExitUsage, "", "geodns: unknown command \"flatten\"; see geodns --help\n"},
		{"--colour", cli.ExitUsage, "", "geodns: unknown flag: --colour; see geodns --help\n"},
		{"version now", cli.ExitUsage, "", "geodns version: unexpected argument \"now\"; see geodns version --help\n"},
		{"version --json", cli.ExitUsage, "", "geodns version: unknown flag: --json; see geodns version --help\n"},
		{"version", cli.ExitOK, "geodns ", ""},
		{"--version", cli.ExitOK, "geodns ", ""},
		{"version -o json", cli.ExitOK, "{\n  \"version\": ", ""},
		{
			"version -o yaml", cli.ExitUsage, "",
			"geodns version: --output \"yaml\" is invalid: expected text or json; see geodns version --help\n",
		},
		// With -o json, errors are JSON too.
		{"geo lookup -o json --config x 1.2.3", cli.ExitUsage, "", "{\n  \"error\": \"geodns geo lookup: "},
		{"--help", cli.ExitOK, "Authoritative DNS server", ""},
		{"help version", cli.ExitOK, "Print the version", ""},
		{"completion fish", cli.ExitOK, "# fish completion for geodns", ""},
		{
			"completion csh", cli.ExitUsage, "",
			"geodns completion: unknown shell \"csh\": expected bash, zsh or fish; see geodns completion --help\n",
		},
	}
	for _, tt := range tests {
		var stdout, stderr bytes.Buffer
		code := run(strings.Fields(tt.args), &stdout, &stderr)
		if code != tt.code || !strings.HasPrefix(stdout.String(), tt.stdout) || !strings.HasPrefix(stderr.String(), tt.stderr) || tt.stderr == "" && stderr.Len() > 0 {
			t.Errorf("geodns %s: code %d, stdout %q, stderr %q; want %d, %q.., %q", tt.args, code, &stdout, &stderr, tt.code, tt.stdout, tt.stderr)
		}
		if tt.code != cli.ExitOK && stdout.Len() > 0 {
			t.Errorf("geodns %s: writes to stdout although it fails: %q", tt.args, &stdout)
		}
	}
}

// Scripts find the commands in the paragraph that begins with "Available Commands:".
func TestHelpListsAllCommandsInOneParagraph(t *testing.T) {
	var help strings.Builder
	run([]string{"--help"}, &help, &help)
	_, rest, _ := strings.Cut(help.String(), "Available Commands:")
	list, _, _ := strings.Cut(rest, "\n\n")
	for _, cmd := range newRoot().Commands() {
		if !cmd.Hidden && !strings.Contains(list, "\n  "+cmd.Name()+" ") {
			t.Errorf("the list of available commands is %q, want %s in it", list, cmd.Name())
		}
	}
}

func TestHelpListsEveryCommandUnderATitle(t *testing.T) {
	var help strings.Builder
	run([]string{"--help"}, &help, &help)
	// Cobra lists the commands that have no group under "Additional Commands".
	if text := help.String(); !strings.Contains(text, "Start here:\n  geodns demo ") || strings.Contains(text, "Additional Commands:") {
		t.Errorf("geodns --help printed:\n%s\nwant a place to start, and every command in a section", text)
	}
}

func TestReport(t *testing.T) {
	invalid := config.Errors{{File: "a", Line: 1, Column: 2, Message: "bad"}, {File: "a", Line: 3, Column: 4, Message: "worse"}}
	tests := []struct {
		err    error
		code   int
		stderr string
	}{
		{nil, 0, ""},
		{errors.New("no luck"), 1, "geodns serve: no luck\n"},
		{cli.ErrReported, 1, ""},
		{fmt.Errorf("zones: %w", cli.ErrReported), 1, ""},
		{cli.Usagef("what?"), 2, "geodns serve: what?; see geodns serve --help\n"},
		{invalid, 78, "a:1:2: bad\na:3:4: worse\n"},
		{fmt.Errorf("start: %w", invalid), 78, "a:1:2: bad\na:3:4: worse\n"},
	}
	serve, _, err := newRoot().Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range tests {
		var stderr bytes.Buffer
		code := cli.Report(&stderr, serve, tt.err)
		if code != tt.code || !strings.HasPrefix(stderr.String(), tt.stderr) || tt.stderr == "" && stderr.Len() > 0 {
			t.Errorf("Report(%v): code %d, %q; want %d, %q", tt.err, code, &stderr, tt.code, tt.stderr)
		}
	}
}

func TestVersionOutput(t *testing.T) {
	var stdout, stderr bytes.Buffer
	run([]string{"version"}, &stdout, &stderr)
	lines := strings.Split(strings.TrimSuffix(stdout.String(), "\n"), "\n")
	if len(lines) != 7 || !regexp.MustCompile(`^geodns [1-9]\d*\.\d+\.\d+$`).MatchString(lines[0]) ||
		!strings.Contains(lines[1], runtime.Version()) || !strings.HasPrefix(lines[2], "features: udp") {
		t.Fatalf("version prints %q", &stdout)
	}
	const credits = `data: DB-IP.*IPFire.*CC BY-SA 4.0.*https://db-ip.com.*\ndata: GeoNames.*CC BY 4.0`
	if !regexp.MustCompile(credits).MatchString(stdout.String()) {
		t.Errorf("version prints %q, want the credits %s", &stdout, credits)
	}
	for word := range strings.FieldsSeq("signing maps fleet dnstap proxy xdp alias api promote query-allow") {
		if !strings.Contains(lines[2]+" ", " "+word+" ") {
			t.Errorf("%q lacks %s", lines[2], word)
		}
	}
}

func TestCommitOf(t *testing.T) {
	vcs := func(revision, modified string) *debug.BuildInfo {
		return &debug.BuildInfo{Settings: []debug.BuildSetting{
			{Key: "vcs.revision", Value: revision}, {Key: "vcs.modified", Value: modified},
		}}
	}
	tests := []struct {
		stamp string
		info  *debug.BuildInfo
		want  string
	}{
		{"abc", vcs("def", ""), "abc"},
		{"", vcs("0123456789abcdef", "false"), "0123456789ab"},
		{"", vcs("short", "true"), "short-dirty"},
		{"", &debug.BuildInfo{}, ""},
		{"", nil, ""},
	}
	for _, tt := range tests {
		if got := commitOf(tt.stamp, tt.info); got != tt.want {
			t.Errorf("commitOf(%q, %+v) = %q, want %q", tt.stamp, tt.info, got, tt.want)
		}
	}
}

// Regression: every switch was shown as --force[=true|false].
func TestHelpShowsPlainSwitches(t *testing.T) {
	for commands := newRoot().Commands(); len(commands) > 0; commands = commands[1:] {
		commands = append(commands, commands[0].Commands()...)
		args := append(strings.Fields(commands[0].CommandPath())[1:], "--help")
		var text strings.Builder
		run(args, &text, &text)
		if got := text.String(); !strings.Contains(got, " --help  ") || strings.Contains(got, "=true") || strings.Contains(got, "(default false)") {
			t.Fatalf("geodns %v printed:\n%s\nwant switches without a value", args, got)
		}
	}
}
