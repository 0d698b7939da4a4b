package setup

import (
	"cmp"
	"io"
	"net/netip"
	"path/filepath"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/tools/starter"
)

// printCloneSteps prints the way from the new files in a clone to a running fleet, as docs/guide/servers.md has it.
func printCloneSteps(out io.Writer, s *starter.Setup, deployKey string) error {
	w := term.NewPrinter(out)
	w.Printf("wrote %s, %s, %s, fleet.recipients, fleet.key and .gitignore\n", s.ConfigFile(), s.ZoneFile(), s.ExpectFile())
	number := 0
	step := func(what string, lines ...string) {
		number++
		w.Printf("\n%d. %s\n", number, what)
		for _, line := range lines {
			w.Printf("     %s\n", line)
		}
	}
	step("Add this deploy key to the repository. It must be read-only, because anyone who can push controls the servers.", deployKey)

	first := s.Servers[0]
	step("Open these ports.")
	w.Printf("     for everyone:         %d for UDP and TCP\n", first.Address.Port())
	if port := first.Fleet.Port(); s.TakesOver() {
		w.Printf("     between the servers:  %d for UDP and TCP, and %d and %d for TCP\n",
			port, port+config.EtcdPeerOffset, port+config.EtcdClientOffset)
	} else if len(s.Servers) > 1 {
		w.Printf("     between the servers:  %d for UDP and TCP\n", port)
	}

	step("Push the files"+inDirectory(s)+".", pushCommand(s))
	step("Copy the package to each server, and install it there.", "apt-get update && apt-get install -y git ./geodns_*.deb")

	remote, ssh := s.Remote()
	login := func(x starter.Server) string { return "ssh root@" + x.Address.Addr().String() + " " }
	join := "Make each server a member."
	if remote == "" {
		join += " Replace URL with the repository's SSH address."
	} else if !ssh {
		join += " The deploy key works only with SSH, so use the repository's SSH address, or a token as in docs/secrets.md."
	}
	step(join, lists.Map(s.Servers, func(x starter.Server) string {
		return login(x) + "geodns join " + cmp.Or(remote, "URL") + " < fleet.key"
	})...)
	if !s.TakesOver() {
		step("Choose the primary. Automatic takeover would need servers at three sites.", login(first)+"geodns promote")
	}
	step("Keep fleet.key in a password manager. It controls all zones, it is not in git, and you need it to rebuild a server.")
	printProbedName(w, s)
	printProviderSteps(w, s)
	return w.Err
}

// printDomainSteps prints what a further zone of a fleet got, and the way to serve it, as docs/guide/domains.md has it.
func printDomainSteps(out io.Writer, s *starter.Setup, d starter.Domain) error {
	w := term.NewPrinter(out)
	step := func(what, how string) { w.Printf("%-22s %s\n", what+":", how) }
	w.Printf("wrote %s and %s\n", s.ZoneFile(), s.ExpectFile())
	if d.Edited {
		w.Printf("added %q to %s\n", s.SigningEntry(), s.ConfigFile())
	}
	switch {
	case s.Include != nil:
		file := filepath.Join(filepath.Dir(s.ZoneFile()), s.Include.Path)
		step("web servers", "those in "+file)
		if s.Include.HasMX {
			step("mail servers", "those in "+file)
		}
	case len(s.Aliases) > 0:
		step("web servers", "those of "+d.Shared)
	default:
		step("web servers", strings.Join(lists.Map(s.Web, netip.Addr.String), ", "))
	}
	if len(s.Mail) > 0 {
		step("mail servers", "those of "+d.First)
	}
	if d.Unsigned {
		step("to sign the zone", `under "zone" in `+s.ConfigFile()+", add "+s.SigningEntry())
	}
	if d.Parent != nil {
		step("delegate it", "add these lines to "+d.Parent.File+", before you serve it")
		for _, record := range s.Delegation() {
			w.Printf("%s\n", record) // not indented, because that has a meaning in a zone file
		}
		if s.WebName() == s.Zone {
			step("in that file", "delete any other records and the policy of "+s.Zone)
		}
	}
	if len(s.Children) > 0 { // the domain exists already, and its secondaries would ignore serial 1
		step("to keep a secondary", "write a higher serial than it has into the SOA record; see docs/keep-your-name-servers.md")
	}
	if s.InClone() {
		step("serve it"+inDirectory(s), pushCommand(s))
	} else {
		step("serve it", "copy the changes to the other servers, and run geodns reload on each")
	}
	if d.Parent == nil && !s.IsSubdomain() {
		step("for the registrar", strings.Join(d.NameServers, ", "))
	}
	switch {
	case !d.Signed && !d.Unsigned:
	case d.Parent == nil:
		step("for the DS record", "geodns dnssec status "+s.Zone+", on a server")
	case d.Parent.Signed:
		step("for the DS record", "nothing to do, because geodns adds it to "+d.Parent.Name)
	default:
		step("for the DS record", "sign "+d.Parent.Name+" too; until then, resolvers cannot validate "+s.Zone)
	}
	printProbedName(w, s)
	if d.Parent == nil {
		printProviderSteps(w, s)
	}
	return w.Err
}

// printProbedName mentions --host for a subdomain. A web server answers an unknown name with its default site, which
// stays up when the application fails.
func printProbedName(w *term.Printer, s *starter.Setup) {
	if !s.IsSubdomain() || s.WebHost != "" || len(s.Aliases) > 0 {
		return
	}
	w.Printf("\nThe probes ask your web servers for %s. If visitors use another name through a CNAME,\n", s.WebName())
	w.Printf("add \"host=NAME.\" with the final dot to the record web._check, as geodns init --host NAME does.\n")
}

// printProviderSteps prints the records for a subdomain's parent, as docs/guide/one-name.md has them.
func printProviderSteps(w *term.Printer, s *starter.Setup) {
	if !s.IsSubdomain() {
		return
	}
	w.Printf("\nWhen your name servers answer from outside on port 53, enter these records at your present DNS provider:\n")
	for _, record := range s.Delegation() {
		w.Printf("%s\n", record)
	}
	if s.WebName() == s.Zone {
		w.Printf("Then delete the provider's other records for %s.\n", s.Zone)
	}
	if record := s.VisitorsCNAME(); record != "" {
		w.Printf("Once %s resolves, replace the records of %s with this one:\n", s.WebName(), s.WebHost)
		w.Printf("%s\n", record)
	}
	w.Printf("First read docs/guide/one-name.md about DNSSEC, certificates and the way back.\n")
}

func pushCommand(s *starter.Setup) string {
	return "git add . && git commit -m 'Serve " + s.Zone + "' && git push"
}

// inDirectory says where to run git, unless that is the current directory.
func inDirectory(s *starter.Setup) string {
	if filepath.Clean(s.Dir) == "." {
		return ""
	}
	return ", in " + s.Dir
}
