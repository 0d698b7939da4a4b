package traffic

import (
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/cmd/geodns/internal/zones"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

// NewPromote returns the command geodns promote.
func NewPromote() *cobra.Command {
	var r cli.Remote
	var o control.PromoteRequest
	cmd := &cobra.Command{
		Use:   "promote",
		Short: "Make this server the primary name server",
		Long: `Promote makes this server the primary of the servers in "fleet.servers". Run it to choose
the first primary, to replace a lost primary, or before you switch the primary off.

If the primary is running, it hands over, and no acknowledged update is lost. Otherwise
this server takes the newest copy of each zone from the servers that it hears. The former
primary becomes a secondary by itself when it returns, and exports any changes that only
it has. If other servers hear the primary but this one does not, --force is required.`,
		Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !o.DryRun {
				plan, err := r.Server.Promote(cmd.Context(), control.PromoteRequest{DryRun: true, Force: true, NewEtcd: o.NewEtcd})
				if err != nil {
					return err
				}
				if len(plan.Keyless) > 0 && plan.Kind != "none" {
					term.Notef(cmd.ErrOrStderr(), "warning: %s\n", keylessText(plan.Keyless))
				}
			}
			res, err := r.Server.Promote(cmd.Context(), o)
			if err == nil && !o.DryRun && res.Refused == "" && len(res.Held) > 0 {
				settleHeldFiles(cmd, &r, &res)
			}
			return cli.FailedIf(res.Refused != "", r.Show(cmd, res, err, func(w *term.Printer) {
				founds := o.NewEtcd && res.Refused == ""
				if !founds || res.Kind != "none" {
					promotionText(w, cmd.ErrOrStderr(), &res)
				}
				switch {
				case founds && o.DryRun:
					w.Printf("a new etcd would replace the lost one\n")
				case founds:
					w.Printf("a new etcd is starting; geodns status shows when automatic takeover is ready again\n")
					if len(res.Unheard) > 0 {
						w.Printf("next, rebuild the lost servers (%s) with geodns join, or remove them from fleet.servers\n",
							strings.Join(res.Unheard, ", "))
					}
				}
			}))
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flags().BoolVar(&o.Force, "force", false,
		"skip the safety checks, at the risk of losing dynamic updates. "+
			"For example, --force promotes this server even if the old primary is still running but unreachable from here")
	cmd.Flags().BoolVar(&o.NewEtcd, "new-etcd", false,
		"also replace the built-in etcd by a new one. Use it only if most of the servers that run etcd are permanently lost, "+
			"or have lost their disks. Run it on the primary, if there is one")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "only show what would happen")
	return cmd
}

// settleHeldFiles drops from a promotion's result the files that can be loaded at once. The server holds each file that
// differs, because it does not run git, and so cannot tell a newer one from a stale one.
func settleHeldFiles(cmd *cobra.Command, r *cli.Remote, p *control.Promotion) {
	status, err := r.Server.Status(cmd.Context(), false)
	if err != nil || !filepath.IsAbs(status.Config) || !zones.LoadPulledFiles(cmd, status.Config) {
		return
	}
	// Only the server knows what is left, because the timer's pull may have been quicker.
	p.Held = slices.DeleteFunc(p.Held, func(f control.HeldFile) bool {
		z, err := r.Server.Zone(cmd.Context(), f.Zone)
		return err == nil && z.Held == nil && !f.Broken
	})
}

func keylessText(zones []string) string {
	return "this server lacks the signing keys of " + humanize.List(zones, humanize.MaxListed) + ": as the primary it answers for them, " +
		"but cannot change them or renew their signatures; promote a signer instead, set \"signer: true\" for this server " +
		"while a signer runs, or use geodns dnssec import"
}

func promotionText(w *term.Printer, stderr io.Writer, p *control.Promotion) {
	if p.Refused != "" {
		term.Notef(stderr, "refused (no changes made): %s; use --force to go ahead anyway\n", p.Refused)
		return
	}
	w.Printf("%s\n", promotionHeadline(p))
	if p.Kind == "none" {
		return
	}
	line := func(format string, args ...any) { w.Remark(term.Yellow, fmt.Sprintf(format, args...)) }
	if p.DryRun && p.Alone && p.Kind == "takeover" {
		line("first check the site of %s from outside: if only the link is cut, there will be two primaries", p.Former)
	}
	printMoves(w, p)
	printLocalDrains(w, p)
	if len(p.Unheard) > 0 && p.Kind == "takeover" {
		line("not heard: %s; a server that returns saves its unreplicated changes in a file", strings.Join(p.Unheard, ", "))
	} else if len(p.Unheard) > 0 {
		w.Printf("%s will get the zones after joining; a server whose geodns has newer zones keeps them\n", humanize.Join(p.Unheard, "and"))
	}
	for _, c := range term.FirstOf(p.Taken, humanize.MaxListed) {
		w.Printf("  %s: the newest copy, serial %d, comes from %s\n", c.Zone, c.Serial, c.From)
	}
	if more := len(p.Taken) - humanize.MaxListed; more > 0 {
		w.Printf("  %s come from other servers\n", humanize.Count(more, "more zone"))
	}
	if len(p.Unraised) > 0 {
		line("the serial cannot be raised for %s; a secondary outside fleet.servers that has a later one needs a full transfer",
			humanize.List(p.Unraised, humanize.MaxListed))
	}
	if len(p.Keyless) > 0 && p.DryRun {
		line("%s", keylessText(p.Keyless))
	}
	configChangeText(w, &p.Config, p.Former)
	if p.FormerKeyless {
		line("%s lacks signing keys, so its drains, undrains and failbacks in those zones do not carry over; repeat them here", p.Former)
	}
	for i := range term.FirstOf(p.Held, humanize.MaxListed) {
		heldText(w, &p.Held[i])
	}
	if more := len(p.Held) - humanize.MaxListed; more > 0 {
		line("%s not loaded; see geodns status", humanize.Count(more, "more file"))
	}
	if len(p.Fileless) > 0 {
		line("served without a file: %s; update the checkout", humanize.List(p.Fileless, humanize.MaxListed))
	}
}

func printMoves(w *term.Printer, p *control.Promotion) {
	verb := "moves"
	if p.DryRun {
		verb = "would move"
	}
	for _, m := range term.FirstOf(p.Moves, humanize.MaxListed) {
		w.Remark(term.Yellow, fmt.Sprintf("%s %s from %s to %s, because %[3]s is not up as seen from here", m.Name, verb, m.From, m.To))
	}
	w.More(len(p.Moves)-humanize.MaxListed, "failovers")
}

func printLocalDrains(w *term.Printer, p *control.Promotion) {
	if p.LocalDrainCommand == "" {
		return
	}
	verb := "stay"
	if p.DryRun {
		verb = "would stay"
	}
	names := humanize.List(p.LocalDrains, humanize.MaxListed)
	w.Remark(term.Yellow, fmt.Sprintf("this server's local drains %s local: %s; to apply one to all servers, run %s", verb, names, p.LocalDrainCommand))
}

func promotionHeadline(p *control.Promotion) string {
	if p.Kind == "none" {
		return p.Primary + " is already the primary"
	}
	text := p.Primary + " is the primary now"
	if p.DryRun {
		text = "not changed; " + p.Primary + " would be the primary"
	}
	switch p.Kind {
	case "switchover":
		return text + ", handed over by " + p.Former
	case "takeover":
		return text + ", in place of " + p.Former
	}
	return text
}

// heldText says why a file is not loaded, and how it differs from the zone.
func heldText(w *term.Printer, f *control.HeldFile) {
	why, remedy := "it differs from the file that the former primary loaded",
		"if that server refused the same edit, correct the file; otherwise run geodns pull, or without git, update an older checkout; "+
			"if it is newer, accept the file with geodns zone reload "+f.Zone
	switch {
	case f.Broken:
		why, remedy = "it has errors", "run geodns check"
	case f.Unlisted:
		why = "this server got no copy of " + f.Zone + " from the former primary"
	case f.OnlyAdds:
		remedy += ", which may then keep records that git has removed"
	}
	w.Remark(term.Yellow, fmt.Sprintf("%s is not loaded: %s; %s", f.File, why, remedy))
	removed := f.OnlyServedAll - f.Kept
	listed := min(removed, len(f.OnlyServed))
	term.PrintRecords(w, "only in the file", f.OnlyInFile, f.OnlyInFileAll, "")
	term.PrintRecords(w, "only served", f.OnlyServed[:listed], removed, "")
	term.PrintRecords(w, "only served", f.OnlyServed[listed:], f.Kept, " (kept if you accept the file)")
}

// configChangeText says which settings change with the primary.
func configChangeText(w *term.Printer, c *control.ConfigChange, former string) {
	switch c.Match {
	case control.MatchUnknown:
		w.Remark(term.Yellow, "the configuration of "+former+" is unknown; check that this server has the same tokens, keys and grants")
	case control.MatchDiffers:
		w.Remark(term.Yellow, fmt.Sprintf("the configuration in force here differs from that of %s in %s; "+
			"if this one is older, update geodns.yaml and the key files, and run geodns reload (with git, geodns pull brings geodns.yaml)",
			former, strings.Join(c.Differing, ", ")))
	}
	if len(c.Revived) > 0 {
		revived := humanize.List(c.Revived, humanize.MaxListed)
		w.Remark(term.Red, fmt.Sprintf("this server accepts what %s had revoked or never had: %s", former, revived))
	}
	if c.Unreloaded {
		w.Remark(term.Yellow, "the configuration file here was changed but not reloaded; run geodns reload")
	}
}
