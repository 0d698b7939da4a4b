package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/control"
)

const peersHelp = `With --peers it shows the status of each notified secondary instead: how many zones are
in sync or behind, the current lag, and recent propagation times. The server polls their
SOA records after each change until they catch up, and every few minutes otherwise. With
geodns secondaries it compares the records too, by a digest. The exit code is 1 if they
differ, or if a secondary has been behind, unresponsive or ahead of this server for more
than a minute. With fleet.servers, it first shows which members could take over now.`

// showPeers prints the sync status of the secondaries.
func showPeers(cmd *cobra.Command, r *cli.Remote, all bool) error {
	p, err := r.Server.Peers(cmd.Context(), all)
	return cli.FailedIf(peersLate(&p, time.Now()), r.Show(cmd, p, err, func(w *term.Printer) { peersText(w, &p, time.Now()) }))
}

// peersLate reports whether any secondary has different records, or has been out of sync or unresponsive
// for longer than the grace period.
func peersLate(p *control.Peers, now time.Time) bool {
	for _, one := range p.Peers {
		lagging := one.LagSeconds > control.PeerGracePeriod.Seconds()
		silent := !one.Silent.IsZero() && now.Sub(one.Silent) > control.PeerGracePeriod
		if one.Differs > 0 || lagging || silent {
			return true
		}
		for _, z := range one.List {
			if z.State == control.PeerAhead && now.Sub(z.Since) > control.PeerGracePeriod {
				return true
			}
		}
	}
	return false
}

func peersText(w *term.Printer, p *control.Peers, now time.Time) {
	membersText(w, p.Members)
	if len(p.Peers) == 0 && p.PrimarySilent {
		w.Printf("only the primary monitors zone transfers, and %s is not heard; see geodns status\n", p.Primary)
		return
	}
	if len(p.Peers) == 0 && p.Primary != "" {
		w.Printf("only the primary monitors zone transfers; for those, run this command on %s\n", p.Primary)
		return
	}
	if len(p.Peers) == 0 {
		w.Printf("no secondaries are configured in transfer.notify\n")
		return
	}
	term.PrintGrid(w, "SECONDARY\tZONES\tIN SYNC\tBEHIND\tLAG\tLAST TOOK\tP50\tP99\tSTATE", p.Peers, func(one *control.Peer) {
		lag, took, p50, p99 := "-", "-", "-", "-"
		if one.LagSeconds > 0 {
			lag = secondsText(one.LagSeconds)
		}
		if c := &one.Convergence; !c.At.IsZero() {
			took = fmt.Sprintf("%s, %s ago", secondsText(c.Seconds), humanize.Age(now.Sub(c.At)))
			p50, p99 = secondsText(c.P50), secondsText(c.P99)
		}
		w.Printf("%s\t%d\t%d\t%d\t%s\t%s\t%s\t%s\t%s\n", one.Label(), one.Zones, one.InSync, one.Behind,
			lag, took, p50, p99, peerText(w, one, now))
	})
	for i := range p.Peers {
		peerList(w, &p.Peers[i], now)
	}
	catalog := ""
	if slices.ContainsFunc(p.Peers, func(one control.Peer) bool { return one.Name != "" }) {
		catalog = ", including the catalog of fleet.servers"
	}
	w.Printf("\n%s monitored%s; each is polled at least every %s\n", copiesText(p.Pairs), catalog,
		term.FormatSeconds(p.SweepSeconds))
}

func copiesText(n int) string {
	if n == 1 {
		return "1 copy is"
	}
	return fmt.Sprintf("%d copies are", n)
}

func secondsText(s float64) string {
	if s < 60 {
		return fmt.Sprintf("%.1fs", s)
	}
	return humanize.Age(time.Duration(s * float64(time.Second)))
}

// peerText returns the STATE column for a secondary.
func peerText(w *term.Printer, p *control.Peer, now time.Time) term.Styled {
	switch {
	case !p.Silent.IsZero():
		return w.Paint(term.Red, "unresponsive for "+humanize.Age(now.Sub(p.Silent)))
	case p.Differs > 0:
		return w.Paint(term.Red, "differs")
	case p.LagSeconds > control.PeerGracePeriod.Seconds():
		return w.Paint(term.Red, "behind")
	case p.Behind > 0:
		return w.Paint(term.Yellow, "behind")
	case p.Ahead > 0:
		return w.Paint(term.Yellow, fmt.Sprintf("%d ahead", p.Ahead))
	case p.Unknown > 0:
		return w.Paint(term.Yellow, fmt.Sprintf("%d not known yet", p.Unknown))
	case p.Error != "":
		return w.Paint(term.Yellow, "bad responses")
	case p.SerialOnly > 0:
		return w.Paint(term.Green, "in sync (only serials compared)")
	}
	return w.Paint(term.Green, "in sync")
}

// peerList prints the zones that are out of sync on a secondary.
func peerList(w *term.Printer, p *control.Peer, now time.Time) {
	if p.ListAll == 0 && p.Silent.IsZero() {
		return
	}
	w.Printf("\n%s:\n", p.Label())
	if !p.Silent.IsZero() {
		w.Remark(term.Red, p.Error)
	}
	for _, z := range p.List {
		code := term.Yellow
		waiting := z.State == control.PeerBehind || z.State == control.PeerMissing
		overdue := waiting && now.Sub(z.Since) > control.PeerGracePeriod
		if z.State == control.PeerDiffers || overdue {
			code = term.Red
		}
		w.Remark(code, peerZoneText(&z, now))
	}
	w.More(p.ListAll-len(p.List), "zones; --all lists them")
}

// peerZoneText describes a zone's state on a secondary.
func peerZoneText(z *control.PeerZone, now time.Time) string {
	has := "serial unknown"
	if z.Serial != nil {
		has = fmt.Sprintf("secondary has serial %d", *z.Serial)
	}
	text := z.Zone + ": "
	switch z.State {
	case control.PeerMissing:
		text += fmt.Sprintf("missing for %s", humanize.Age(now.Sub(z.Since)))
	case control.PeerBehind:
		text += fmt.Sprintf("%s, ours is %d; behind for %s", has, z.Ours, humanize.Age(now.Sub(z.Since)))
	case control.PeerDiffers:
		text += fmt.Sprintf("differs: both have serial %d, but not the same records; %s", z.Ours, z.Repair())
	case control.PeerAhead:
		text += fmt.Sprintf("%s, ours is %d; ahead for %s. The secondary will not transfer the zone until our serial is higher. "+
			"Unless it was promoted to primary, save its version with dig AXFR +ednsopt=65300, copy what you need into the zone file, "+
			"then raise the serial here to %d or more, or force a full transfer on the secondary",
			has, z.Ours, humanize.Age(now.Sub(z.Since)), *cmp.Or(z.Serial, &z.Ours)+1)
	default:
		text += has
	}
	if z.Error != "" {
		text += "; " + z.Error
	}
	return text
}
