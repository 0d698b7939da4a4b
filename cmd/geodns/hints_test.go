package main

import (
	"encoding/json"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/help"
)

func TestFirstGuessesLeadOn(t *testing.T) {
	for want, guesses := range map[string]string{
		"geodns drain SITE":         "failover,failover --to nyc,node drain web1,cordon web1,disable server web1,drain node web1,drain --node web1",
		"geodns undrain SITE":       "uncordon web1,node enable web1,maintenance off web1,drain cancel web1",
		"geodns zone rollback NAME": "rollback,rollout undo",
		"geodns check [":            "validate,config check,config test,configtest,checkconf,zone-check,zone validate,-t,serve --check",
		"journalctl -u geodns":      "logs,logs -f",
		"geodns history":            "logs,get events,incidents,uptime,outages",
		"geodns explain NAME":       "status www.example.org,query www.example.org,explain www --type A",
		"geodns status --long":      "status web1,nodes,drains,get nodes -o wide,show stat,list,undrain --all,drain --list",
		"geodns status --peers":     "peers,fleet status",
		"geodns zone status":        "zones,zone list,list-all-zones,zonestatus,status example.org,status --zone example.org",
		"geodns zone reload NAME":   "reload example.org,zone-reload,reload --zone example.org",
		"geodns reload":             "reconfig,-s reload,apply -f x,record add,reload-zones",
		"geodns diff":               "reload --dry-run,plan",
		"geodns serve":              "start,-c geodns.yaml",
		"systemctl stop geodns":     "stop,server stop,-s quit",
		"--output json":             "status --json,--json status,check --format=json",
		"--client ADDRESS":          "explain www --from DE,explain www --client-ip 192.0.2.1",
		"--config FILE":             "serve -c x,serve -config x,check --confg x",
		"--for":                     "drain web1 --duration 2h,drain web1 2h",
		"--version":                 "-V,-version",
		"plan, run, stop":           "drill start,drill lon",
		"did you mean version?":     "ver",
		"did you mean reload?":      "relaod --force,zone relaod",
	} {
		for line := range strings.SplitSeq(guesses, ",") {
			if out := geodns.Expect(t, line, cli.ExitUsage, regexp.QuoteMeta(want)); out != "" {
				t.Errorf("geodns %s prints %q to standard output, want nothing", line, out)
			}
		}
	}
	geodns.Expect(t, "check config", cli.ExitFailure, `geodns check \[`)
	geodns.Expect(t, "drain list --socket absent", cli.ExitFailure, "geodns status --long")
}

func TestHintsKeepErrorsInJSON(t *testing.T) {
	var out strings.Builder
	run([]string{"status", "web1", "-o", "json"}, &out, &out)
	var got struct{ Error string }
	if err := json.Unmarshal([]byte(out.String()), &got); err != nil || !strings.Contains(got.Error, "status --long") {
		t.Errorf("got %q (%v), want one JSON object with the hint", &out, err)
	}
}

func TestLeadsNameRealCommandsAndFlags(t *testing.T) {
	for _, l := range help.Leads {
		words := strings.Fields(l.Command)
		if words[0] != "geodns" && l.Purpose != "" {
			continue
		}
		cmd, rest, err := newRoot().Find(words[1:])
		cmd.InitDefaultHelpFlag()
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err == nil && l.Purpose != "" {
			err = cmd.ValidateArgs(cmd.Flags().Args())
		}
		if err != nil || (l.Purpose == "" && cmd.CommandPath() != l.Command) {
			t.Errorf("the lead to %q finds %s (%v), want a valid command line", l.Command, cmd.CommandPath(), err)
		}
	}
	for _, l := range help.FlagLeads {
		if !slices.ContainsFunc(runnableBelow(newRoot()), func(cmd *cobra.Command) bool { return cmd.Flag(l.Flag) != nil }) {
			t.Errorf("no command has --%s, want a real flag for %q", l.Flag, l.Guesses)
		}
	}
}

func TestMissingServerMentionsRunningDemo(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	if err := os.Mkdir("run", 0o700); err != nil {
		t.Fatal(err)
	}
	demo, err := net.ListenUnix("unix", &net.UnixAddr{Name: "run/demo.sock"})
	if err != nil {
		t.Fatal(err)
	}
	const line = "drain lon --for 2h --socket absent"
	geodns.Expect(t, line, cli.ExitFailure, "A demo is running", " drain lon --for 2h --socket run/control.sock\n")
	demo.SetUnlinkOnClose(false) // as after a crash
	demo.Close()
	geodns.Expect(t, line, cli.ExitFailure, `^geodns drain: cannot find the control socket.*\n$`)
}
