package keys

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

// NewDNSSEC returns the command geodns dnssec.
func NewDNSSEC() *cobra.Command {
	return cli.NewGroup("dnssec", "Show and manage the keys of signed zones",
		newDNSSECStatus(),
		newKeyCommand("ds", "Print the DS record to submit to the registrar",
			`This command prints the DS record for the parent zone. It fails until all name servers serve the signed
zone and older answers have expired from caches, because an early DS makes validating
resolvers reject the zone. With -o json it also prints the DNSKEY, which some registrars want.`,
			"print the DS even before all name servers and caches have the signed zone; safe only if the zone is not delegated yet"),
		newDNSSECRoll(), newDNSSECImport(), newDNSSECExport(),
		newKeyCommand("off", "Stop signing a zone", `This command asks the parent to remove the DS (RFC 8078), and stops signing once it has
expired from caches.

Set "dnssec: off" for the zone and apply that first. To cancel, set "dnssec: on" again.`,
			"stop signing at once; validating resolvers reject the zone until its DS is gone from the parent and their caches"),
		newKeyCommand("confirm", "Continue a DNSSEC change that is stuck because geodns cannot query the parent or a name server",
			`Confirm lets a zone move to its next DNSSEC state although the server cannot query a name server
or the parent. Check them with dig first. The wait for caches still applies.

If the zone is blocked, or its transfers are withheld, because a name server has or may have
other keys, confirm replaces those keys.`,
			"ignore the parent's DS record, and sign the zone anyway. Use this flag for an internal zone that has the same "+
				"name as a signed public zone. Resolvers that validate with the public DS record will reject the internal zone"),
		newKeyCommand("resign", "Resume signing, which geodns pauses when the system clock jumps",
			`Signing pauses when the clock jumps, since a wrong clock would produce invalid signatures.
Resign confirms that the clock is right, and renews the signatures that are due.`, ""))
}

// newKeyCommand returns a command that applies to one zone. force describes its --force flag, if any.
func newKeyCommand(name, short, long, force string) *cobra.Command {
	var r cli.Remote
	var forced bool
	cmd := &cobra.Command{
		Use: name + " ZONE", Short: short, Long: long,
		Args: cli.ExactArgs(1, "specify one zone; see geodns dnssec status"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := r.Server.KeyCommand(cmd.Context(), name, args[0], forced)
			return r.Show(cmd, s, err, func(w *term.Printer) {
				if name != "ds" {
					signingsText(w, []control.Signing{s}, time.Now())
					return
				}
				if s.State == control.KeysRollPublish || s.State == control.KeysRollAlgorithm {
					cmd.PrintErrln("This is the old key's DS. The new one follows when geodns dnssec status shows roll-ds.")
				}
				w.Printf("%s\n", term.CleanLines(strings.Join(s.DS, "\n")))
			})
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	if name == "ds" {
		r.FollowPrimary(cmd)
	}
	if force != "" {
		cmd.Flags().BoolVar(&forced, "force", false, force)
	}
	return cmd
}

func newDNSSECRoll() *cobra.Command {
	var r cli.Remote
	var o control.RollRequest
	cmd := &cobra.Command{
		Use:   "roll ZONE",
		Short: "Replace a zone's key",
		Long: `Roll publishes a new key beside the old one. The server takes the further steps when they are
safe, and geodns dnssec status shows when to replace the DS at the registrar.`,
		Args: cli.ExactArgs(1, "specify one zone; see geodns dnssec status"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := r.Server.RollKeys(cmd.Context(), args[0], o)
			return r.Show(cmd, s, err, func(w *term.Printer) { signingsText(w, []control.Signing{s}, time.Now()) })
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flags().StringVar(&o.Algorithm, "algorithm", "", "change to the algorithm `NAME`, such as ecdsap256sha256 or ed25519")
	return cmd
}

func newDNSSECStatus() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "status [ZONE...]",
		Short: "Show each zone's DNSSEC state and its next step",
		Long: `Status shows the DNSSEC state of all zones that are signed or have keys. For zones that you
name, the server first asks their name servers and parent again.`,
		RunE: func(cmd *cobra.Command, names []string) (err error) {
			list := make([]control.Signing, len(names))
			if len(names) == 0 {
				list, err = r.Server.Signings(cmd.Context())
			}
			for i := 0; i < len(names) && err == nil; i++ {
				list[i], err = r.Server.Signing(cmd.Context(), names[i])
			}
			return r.Show(cmd, list, err, func(w *term.Printer) { signingsText(w, list, time.Now()) })
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	r.FollowPrimary(cmd)
	return cmd
}

func signingsText(w *term.Printer, list []control.Signing, now time.Time) {
	if len(list) == 0 {
		w.Printf("no zone is signed; %s\n", problem.AnyWorkflow.Apply(`set "dnssec: on" for a zone in the "zone" section`))
	}
	moment := func(t time.Time) string {
		return t.UTC().Format("2006-01-02 15:04 UTC") + " (in " + humanize.Age(t.Sub(now)) + ")"
	}
	line := func(label string, texts ...string) {
		for _, text := range texts {
			if text != "" {
				w.Printf("  %-11s %s\n", label, text)
			}
		}
	}
	for i, s := range list {
		if i > 0 {
			w.Printf("\n")
		}
		state := string(s.State)
		if s.SignedBy != "" {
			state = "signed by the primary; for its keys and DS, run this command on " + s.SignedBy
		}
		w.Printf("%s: %s\n", s.Zone, w.Paint(term.Bold, state))
		line("waits for", s.WaitsFor)
		if s.Until.After(now) {
			line("until", moment(s.Until))
		}
		line("to do", s.Todo)
		line("DS", s.DS...)
		if s.State == control.KeysMoveDS {
			line("DNSKEY", s.DNSKEY...)
		}
		if len(s.ParentDS) > 0 && !slices.Equal(s.ParentDS, s.DS) {
			line("parent has", s.ParentDS...)
		}
		for _, k := range s.Keys {
			line("key", fmt.Sprintf("%d, %s, %s", k.Tag, k.Algorithm, k.Role))
		}
		if s.Expires.After(now) {
			line("signatures", "valid until "+moment(s.Expires))
		}
		for _, text := range s.Problems {
			w.Remark(term.Red, text)
		}
	}
}

// PrintSigningTotals adds the totals to the server's status.
func PrintSigningTotals(w *term.Printer, sum *control.SigningSummary, now time.Time) {
	if sum == nil {
		return
	}
	atRest := []control.KeyPhase{control.KeysSecure, control.KeysElsewhere, control.KeysStandby, control.KeysOff}
	var states []string
	hasNextStep := false
	for _, p := range control.KeyPhases() {
		n := sum.States[p]
		if p == control.KeysElsewhere && sum.ByPrimary > 0 {
			n -= sum.ByPrimary
			states = append(states, humanize.Count(sum.ByPrimary, "zone")+" signed by the primary")
		}
		if n > 0 {
			states = append(states, humanize.Count(n, "zone")+" in state "+string(p))
			hasNextStep = hasNextStep || !slices.Contains(atRest, p)
		}
	}
	text := strings.Join(states, ", ")
	if sum.Expires.After(now) {
		text += "; signatures valid for " + humanize.Age(sum.Expires.Sub(now))
	}
	if hasNextStep {
		text += "; geodns dnssec status shows the next step"
	}
	w.Printf("DNSSEC\t%s\n", text)
}

func newDNSSECImport() *cobra.Command {
	var r cli.Remote
	var o control.ImportRequest
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: `Install keys from BIND, Knot or PowerDNS, or keys saved by "geodns dnssec export"`,
		Long: `Import copies keys to the server's key directory. Name the .key and .private files, or a
directory that holds them. Keys that BIND has marked inactive or deleted are left out. Knot's
PEM files and the output of pdnsutil export-zone-key do not name their zone, so add --zone.

Import a zone's keys before you set "dnssec: on" for it. On a secondary, they stay unused
until it is promoted.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cli.Usagef("specify key files, such as Kexample.org.+013+12345.*, or a directory")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			read := readKeyFiles
			if o.Zone != "" || o.OtherSigner {
				read = readAnyFiles
			}
			zones, err := read(args)
			if err != nil {
				return err
			}
			list := []control.Signing{}
			for _, prefix := range slices.Sorted(maps.Keys(zones)) {
				o.Files = zones[prefix]
				s, failure := r.Server.ImportKeys(cmd.Context(), o)
				err = errors.Join(err, failure)
				if failure == nil {
					list = append(list, s)
				}
			}
			if len(list) == 0 {
				return err
			}
			return errors.Join(r.Show(cmd, list, nil, func(w *term.Printer) { signingsText(w, list, time.Now()) }), err)
		},
	}
	r.Flags(cmd, cli.ReloadTimeout)
	cmd.Flags().BoolVar(&o.Force, "force", false, "import even if the parent's DS record is for another key")
	cmd.Flags().StringVar(&o.Zone, "zone", "", "the `ZONE` that the keys belong to; needed for a private key without its .key file")
	cmd.Flags().BoolVar(&o.OtherSigner, "other-signer", false,
		"take over a signed zone whose private keys you lack; FILE must hold the zone's DNSKEY records")
	return cmd
}

// maxKeyFile is far above the 3.3 KB of the largest RSA key.
const maxKeyFile = 64 << 10

func newDNSSECExport() *cobra.Command {
	var r cli.Remote
	cmd := &cobra.Command{
		Use:   "export ZONE DIRECTORY",
		Short: "Write a zone's private keys to a directory",
		Long: `Export writes the keys that sign a zone as BIND's key files, for a backup, or for another
server that signs the zone. It requires root or the server's user. Export again after each geodns dnssec
roll, and keep the files out of git.

Each key has a .private, a .key and a .state file. BIND's dnssec-policy needs all three, or it
drops the key. To move a zone to BIND or Knot, follow docs/moving-away.md.`,
		Args: cli.ExactArgs(2, "specify a zone and the directory to write to"),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := r.Server.ExportKeys(cmd.Context(), args[0])
			if err == nil {
				err = os.MkdirAll(args[1], 0o700)
			}
			var paths []string
			if err == nil {
				paths, err = writeKeyFiles(args[1], files)
			}
			return r.Show(cmd, paths, err, func(w *term.Printer) { w.Printf("%s\n", term.CleanLines(strings.Join(paths, "\n"))) })
		},
	}
	r.Flags(cmd, cli.ReadTimeout)
	return cmd
}
