package setup

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/humanize"
	"geodns/internal/base/osfile"
	"geodns/internal/config"
	"geodns/internal/tools/starter"
)

// runInit chooses among the jobs of geodns init, by what is there already.
func runInit(cmd *cobra.Command, s *starter.Setup, namesZone bool) error {
	c, err := findConfiguration(s, namesZone)
	if err != nil {
		return err
	}
	if c != nil {
		if err := s.ReadConfigured(c); err != nil {
			return err
		}
		if err := s.RefuseSecondFile(); err != nil {
			return err
		}
	}
	hasFile := s.FindOwnFile() != ""
	isOnlyAboutZone := len(s.Servers) == 0 && !s.Listen.IsValid()
	hasFleet := c != nil && c.Fleet.Listed()
	switch {
	case hasFleet && isOnlyAboutZone && namesZone && !hasFile:
		return addDomain(cmd, s, c)
	case s.Main != "":
		return cli.Usagef("--main is only for a new domain, in a directory whose configuration has fleet.servers; omit it")
	case c == nil:
		if err := s.FindZones(); err != nil {
			return err
		}
	case hasFile && (isOnlyAboutZone || s.IsConfiguredBy(c)):
		return addFailover(cmd, s, c)
	case s.System && !s.Git, s.Git && !hasFleet && !s.Sign:
		s.Configured = true
	default:
		return refuseConfigured(s, c)
	}
	return writeFirstFiles(cmd, s)
}

// findConfiguration chooses s.Dir, and returns the configuration that is there, or nil.
func findConfiguration(s *starter.Setup, namesZone bool) (*config.Config, error) {
	system := filepath.Dir(cli.DefaultConfig)
	isDefault := s.Dir == "" && !s.Git
	if isDefault {
		s.Dir = "ns1"
		if os.Geteuid() == 0 {
			s.Dir = system
		}
		if namesZone {
			s.Dir = cmp.Or(findOwnDirectory(s), s.Dir)
		}
	}
	s.Dir = cmp.Or(s.Dir, ".")
	c, err := readConfiguration(s.Dir, s.Git)
	absolute, _ := filepath.Abs(s.Dir) // only compared
	s.System = absolute == system && (isDefault || (c != nil && c.Fleet.Listed()))
	if s.System && err == nil {
		err = starter.RefuseJoined(s.Dir)
	}
	return c, err
}

// findOwnDirectory returns the current directory if it has a fleet or the named zone, or its parent if this is that one's
// zones directory. It returns "" if the default in s.Dir is meant.
func findOwnDirectory(s *starter.Setup) string {
	if c, err := readConfiguration(".", false); err != nil || (c != nil && c.Fleet.Listed()) {
		return "."
	}
	if !s.HasFileIn(".") {
		return ""
	}
	if c, _ := readConfiguration("..", false); c != nil && osfile.Inside(c.Zones, ".") {
		return ".."
	}
	// A file that was copied to the server's own directory is served from there.
	_, noConfiguration := os.Stat("geodns.yaml")
	if noConfiguration != nil && s.HasFileIn(s.Dir) {
		return ""
	}
	return "."
}

// readConfiguration returns nil if dir has no valid configuration. A mistake in that of a fleet is an error, because
// it must not lead to a new single server.
func readConfiguration(dir string, isFleet bool) (*config.Config, error) {
	file := filepath.Join(dir, "geodns.yaml")
	data, err := os.ReadFile(file)
	if err != nil {
		return nil, nil
	}
	c, err := config.Parse(file, data)
	if err == nil {
		return c, nil
	}
	if _, noRecipients := os.Stat(filepath.Join(dir, fleetkey.RecipientsFile)); isFleet || noRecipients == nil {
		return nil, err
	}
	return nil, nil
}

func refuseConfigured(s *starter.Setup, c *config.Config) error {
	remedy := "choose another directory with --dir"
	switch {
	case len(s.Servers) > 0 && c.Fleet.Listed():
		remedy = "to add a domain, omit --server; to change the name servers, edit fleet.servers in that file"
	case s.Git:
		remedy = "omit --dnssec, and turn signing on in that file, as in docs/dnssec.md"
	}
	return fmt.Errorf("%s already exists, so nothing was written; %s", s.ConfigFile(), remedy)
}

// writeFirstFiles writes a configuration and a zone, except for those that are there. Then the existing zones get failover.
func writeFirstFiles(cmd *cobra.Command, s *starter.Setup) (err error) {
	if s.Git && len(s.Servers) == 0 {
		return cli.Usagef("--git needs a --server for each name server, such as --server ns1=192.0.2.53@lon")
	}
	start := firstStart{Setup: s, existing: s.ListExisting(), hadZone: s.FindOwnFile() != ""}
	mayBeRunning := s.Configured && !s.Git
	mayChangeZones := start.hadZone || !mayBeRunning // a running server's zones change only if the command names one
	adopts := mayChangeZones && len(s.Web) > 0 && start.existing != nil
	if s.Git {
		start.deployKey, err = s.WriteClone()
	} else if err = s.Write(); err == nil {
		if err := s.Ignore(); err != nil {
			term.Notef(cmd.ErrOrStderr(), "warning: %s\n", err.Error())
		}
	}
	if err != nil {
		return err
	}

	w := term.NewPrinter(cmd.OutOrStdout())
	start.printFiles(w)
	var a starter.Adoption
	if adopts {
		if a, err = s.AddFailover(); err == nil {
			printAdoption(w, s, &a)
		}
	}
	start.printSteps(w) // even after an error, because a second run prints no steps
	printWithheldCount(w, &a)
	printUnserved(w, s)
	return cmp.Or(err, w.Err)
}

// addFailover gives the zones of an existing configuration the policies that they lack.
func addFailover(cmd *cobra.Command, s *starter.Setup, c *config.Config) error {
	if len(s.Web) == 0 {
		return fmt.Errorf("%s already exists and has the zone %s, so nothing was written; "+
			"to give your zones failover, list the web servers, as in: geodns init %[2]s 192.0.2.10 198.51.100.10", s.FindOwnFile(), s.Zone)
	}
	if s.Sign && !c.Signs(s.Zone+".") {
		return fmt.Errorf(`--dnssec does not change an existing zone, so nothing was written; under "zone" in %s, add %s`,
			s.ConfigFile(), s.SigningEntry())
	}
	a, err := s.AddFailover()
	if err != nil {
		return err
	}
	w := term.NewPrinter(cmd.OutOrStdout())
	if a.Added == nil {
		w.Printf("found nothing to add, so no file was changed\n")
	}
	printAdoption(w, s, &a)
	if a.Added != nil && s.InClone() {
		w.Printf("\nTo serve the change%s, run: git add . && git commit -m 'Add failover' && git push\n", inDirectory(s))
	}
	printUnserved(w, s)
	return w.Err
}

func addDomain(cmd *cobra.Command, s *starter.Setup, fleet *config.Config) error {
	s.Git = !s.System && s.InClone()
	domain, err := s.AddDomain(fleet)
	if err != nil {
		return err
	}
	if len(domain.Broken) > 0 {
		term.Notef(cmd.ErrOrStderr(), "warning: skipped the zone files with errors: %s; to see the errors, run geodns check --no-secrets --config %s\n",
			humanize.List(domain.Broken, humanize.MaxListed), s.ConfigFile())
	}
	return printDomainSteps(cmd.OutOrStdout(), s, domain)
}
