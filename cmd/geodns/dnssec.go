package main

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/bulkinput"
	"geodns/internal/base/humanize"
	"geodns/internal/base/problem"
	"geodns/internal/control"
)

func newDNSSEC() *cobra.Command {
	return newGroup("dnssec", "Show and manage the keys of signed zones",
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
	var r remote
	var forced bool
	cmd := &cobra.Command{
		Use: name + " ZONE", Short: short, Long: long,
		Args: exactly(1, "specify one zone; see geodns dnssec status"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := r.server.KeyCommand(cmd.Context(), name, args[0], forced)
			return r.show(cmd, s, err, func(w *printer) {
				if name != "ds" {
					signingsText(w, []control.Signing{s}, time.Now())
					return
				}
				if s.State == control.KeysRollPublish || s.State == control.KeysRollAlgorithm {
					cmd.PrintErrln("This is the old key's DS. The new one follows when geodns dnssec status shows roll-ds.")
				}
				w.printf("%s\n", cleanLines(strings.Join(s.DS, "\n")))
			})
		},
	}
	r.flags(cmd, reloadTimeout)
	if name == "ds" {
		r.followPrimary(cmd)
	}
	if force != "" {
		cmd.Flags().BoolVar(&forced, "force", false, force)
	}
	return cmd
}

func newDNSSECRoll() *cobra.Command {
	var r remote
	var o control.RollRequest
	cmd := &cobra.Command{
		Use:   "roll ZONE",
		Short: "Replace a zone's key",
		Long: `Roll publishes a new key beside the old one. The server takes the further steps when they are
safe, and geodns dnssec status shows when to replace the DS at the registrar.`,
		Args: exactly(1, "specify one zone; see geodns dnssec status"),
		RunE: func(cmd *cobra.Command, args []string) error {
			s, err := r.server.RollKeys(cmd.Context(), args[0], o)
			return r.show(cmd, s, err, func(w *printer) { signingsText(w, []control.Signing{s}, time.Now()) })
		},
	}
	r.flags(cmd, reloadTimeout)
	cmd.Flags().StringVar(&o.Algorithm, "algorithm", "", "change to the algorithm `NAME`, such as ecdsap256sha256 or ed25519")
	return cmd
}

func newDNSSECStatus() *cobra.Command {
	var r remote
	cmd := &cobra.Command{
		Use:   "status [ZONE...]",
		Short: "Show each zone's DNSSEC state and its next step",
		Long: `Status shows the DNSSEC state of all zones that are signed or have keys. For zones that you
name, the server first asks their name servers and parent again.`,
		RunE: func(cmd *cobra.Command, names []string) (err error) {
			list := make([]control.Signing, len(names))
			if len(names) == 0 {
				list, err = r.server.Signings(cmd.Context())
			}
			for i := 0; i < len(names) && err == nil; i++ {
				list[i], err = r.server.Signing(cmd.Context(), names[i])
			}
			return r.show(cmd, list, err, func(w *printer) { signingsText(w, list, time.Now()) })
		},
	}
	r.flags(cmd, readTimeout)
	r.followPrimary(cmd)
	return cmd
}

func signingsText(w *printer, list []control.Signing, now time.Time) {
	if len(list) == 0 {
		w.printf("no zone is signed; %s\n", problem.AnyWorkflow.Apply(`set "dnssec: on" for a zone in the "zone" section`))
	}
	moment := func(t time.Time) string {
		return t.UTC().Format("2006-01-02 15:04 UTC") + " (in " + humanize.Age(t.Sub(now)) + ")"
	}
	line := func(label string, texts ...string) {
		for _, text := range texts {
			if text != "" {
				w.printf("  %-11s %s\n", label, text)
			}
		}
	}
	for i, s := range list {
		if i > 0 {
			w.printf("\n")
		}
		state := string(s.State)
		if s.SignedBy != "" {
			state = "signed by the primary; for its keys and DS, run this command on " + s.SignedBy
		}
		w.printf("%s: %s\n", s.Zone, w.paint(bold, state))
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
			w.remark(red, text)
		}
	}
}

// signingLine adds the totals to the server's status.
func signingLine(w *printer, sum *control.SigningSummary, now time.Time) {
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
	w.printf("DNSSEC\t%s\n", text)
}

func newDNSSECImport() *cobra.Command {
	var r remote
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
				return usagef("specify key files, such as Kexample.org.+013+12345.*, or a directory")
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
				s, failure := r.server.ImportKeys(cmd.Context(), o)
				err = errors.Join(err, failure)
				if failure == nil {
					list = append(list, s)
				}
			}
			if len(list) == 0 {
				return err
			}
			return errors.Join(r.show(cmd, list, nil, func(w *printer) { signingsText(w, list, time.Now()) }), err)
		},
	}
	r.flags(cmd, reloadTimeout)
	cmd.Flags().BoolVar(&o.Force, "force", false, "import even if the parent's DS record is for another key")
	cmd.Flags().StringVar(&o.Zone, "zone", "", "the `ZONE` that the keys belong to; needed for a private key without its .key file")
	cmd.Flags().BoolVar(&o.OtherSigner, "other-signer", false,
		"take over a signed zone whose private keys you lack; FILE must hold the zone's DNSKEY records")
	return cmd
}

// maxKeyFile is far above the 3.3 KB of the largest RSA key.
const maxKeyFile = 64 << 10

// readKeyFiles reads both files of each key that paths refer to, grouped by the zone in their names.
func readKeyFiles(paths []string) (map[string][]control.KeyFile, error) {
	var names []string
	for _, path := range paths {
		entries, notDir := os.ReadDir(path)
		for _, e := range entries {
			if name, ok := control.KeyName(e.Name()); ok && strings.HasPrefix(name, "K") {
				names = append(names, filepath.Join(path, name))
			}
		}
		// dnssec-keygen prints the name without a suffix, and a shell pattern may match other files.
		name, ok := control.KeyName(path)
		if _, err := os.Stat(path); notDir != nil && (ok || err != nil) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	if len(names) == 0 {
		return nil,
			errors.New("no key files found; expected pairs such as Kexample.org.+013+12345.key and Kexample.org.+013+12345.private; " +
				"for a private key alone, add --zone")
	}
	zones := map[string][]control.KeyFile{}
	for _, name := range slices.Compact(names) {
		prefix, _, _ := strings.Cut(strings.ToLower(filepath.Base(name)), "+")
		for _, path := range []string{name + ".key", name + ".private"} {
			f, err := readKeyFile(path)
			if errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("%w; a key needs both its .key and its .private file, or else --zone", err)
			} else if err != nil {
				return nil, err
			}
			zones[prefix] = append(zones[prefix], f)
		}
	}
	return zones, nil
}

// readAnyFiles reads the named files, and the keys in the named directories, as one group.
func readAnyFiles(paths []string) (map[string][]control.KeyFile, error) {
	var files []control.KeyFile
	for _, path := range paths {
		entries, notDir := os.ReadDir(path)
		var names []string
		if notDir != nil && !strings.HasSuffix(path, ".state") { // a shell pattern also matches BIND's state file
			names = []string{path}
		}
		for _, e := range entries {
			if _, ok := control.KeyName(e.Name()); ok || strings.HasSuffix(e.Name(), ".pem") {
				names = append(names, filepath.Join(path, e.Name()))
			}
		}
		for _, name := range names {
			f, err := readKeyFile(name)
			if err != nil {
				return nil, err
			}
			files = append(files, f)
		}
	}
	return map[string][]control.KeyFile{"": files}, nil
}

func readKeyFile(path string) (control.KeyFile, error) {
	if info, err := os.Stat(path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxKeyFile) {
		return control.KeyFile{}, fmt.Errorf("%s is not a key file", path)
	}
	text, err := os.ReadFile(path)
	return control.KeyFile{Name: path, Text: string(bulkinput.Decode(text))}, err
}

func newDNSSECExport() *cobra.Command {
	var r remote
	cmd := &cobra.Command{
		Use:   "export ZONE DIRECTORY",
		Short: "Write a zone's private keys to a directory",
		Long: `Export writes the keys that sign a zone as BIND's key files, for a backup, or for another
server that signs the zone. It requires root or the server's user. Export again after each geodns dnssec
roll, and keep the files out of git.

Each key has a .private, a .key and a .state file. BIND's dnssec-policy needs all three, or it
drops the key. To move a zone to BIND or Knot, follow docs/moving-away.md.`,
		Args: exactly(2, "specify a zone and the directory to write to"),
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := r.server.ExportKeys(cmd.Context(), args[0])
			if err == nil {
				err = os.MkdirAll(args[1], 0o700)
			}
			var paths []string
			if err == nil {
				paths, err = writeKeyFiles(args[1], files)
			}
			return r.show(cmd, paths, err, func(w *printer) { w.printf("%s\n", cleanLines(strings.Join(paths, "\n"))) })
		},
	}
	r.flags(cmd, readTimeout)
	return cmd
}

// writeKeyFiles writes exported keys, and returns the paths of their files.
func writeKeyFiles(dir string, files []control.KeyFile) (paths []string, err error) {
	for _, f := range files {
		path, err := writeKeyFile(dir, f)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
		if f.BINDState == "" {
			continue
		}
		// An existing state is kept, since BIND may have taken the key over and advanced it.
		name, _ := control.KeyName(path)
		state := name + ".state"
		if err := atomicfile.CreateAs(state, 0o600, atomicfile.Bytes([]byte(f.BINDState))); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		paths = append(paths, state)
	}
	return paths, nil
}

// writeKeyFile writes a file from the server, which must not be able to choose its place or replace
// another key.
func writeKeyFile(dir string, f control.KeyFile) (string, error) {
	if _, ok := control.KeyName(f.Name); !ok || f.Name[0] != 'K' || f.Name != humanize.Text(filepath.Base(f.Name)) {
		return "", fmt.Errorf("the server sent the invalid file name %q", f.Name)
	}
	path := filepath.Join(dir, f.Name)
	switch have, err := os.ReadFile(path); {
	case errors.Is(err, fs.ErrNotExist):
		return path, atomicfile.Secret(path, atomicfile.Bytes([]byte(f.Text)))
	case err != nil, string(have) == f.Text:
		return path, err
	}
	return "", fmt.Errorf("%s exists and differs; export to another directory", path)
}
