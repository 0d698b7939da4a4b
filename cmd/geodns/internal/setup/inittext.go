package setup

import (
	"cmp"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/humanize"
	"geodns/internal/base/lists"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/tools/starter"
)

// firstStart prints the way from a first configuration to running servers.
type firstStart struct {
	*starter.Setup
	// existing names the zones that were there, and hadZone is true if the command names one of them.
	existing  []string
	hadZone   bool
	deployKey string
}

func (s *firstStart) printFiles(w *term.Printer) {
	var files []string
	extends := s.Git && s.Configured
	if file := s.NewConfigFile(); file != "" && !extends {
		files = append(files, file)
	}
	if len(s.Servers) > 0 {
		files = append(files, s.KeyFile())
	}
	if !s.hadZone {
		files = append(files, s.ZoneFile())
	}
	if s.Git && !s.hadZone {
		files = append(files, s.ExpectFile())
	}
	if s.NewConfigFile() == "" {
		w.Printf("wrote %s, and left %s unchanged\n", s.ZoneFile(), s.ConfigFile())
		return
	}
	w.Printf("wrote %s\n", humanize.Join(files, "and"))
	if extends {
		w.Printf("added your name servers to %s; they all use that file, so delete any store and control in it, check its listen, "+
			"and run geodns seal on any secret that it names\n", s.ConfigFile())
	}
	if s.Git {
		w.Printf("only fleet.key is secret; fleet.recipients is its public half, and geodns.schema.json helps editors with geodns.yaml\n")
	}
	if s.existing == nil || s.Configured {
		return
	}
	w.Printf("found %s, which anyone may query: %s\n", humanize.Count(len(s.existing), "zone"), humanize.List(s.existing, humanize.MaxListed))
	if others := s.ListOtherNameServers(); others != nil {
		w.Printf("your NS records name %s; any of those that is not a --server machine will get no changes and no failover, "+
			"so replace it, or see docs/keep-your-name-servers.md\n", humanize.List(others, namedZones))
	}
	if len(s.Web) == 0 {
		w.Printf("for failover, list your web servers, as in: geodns init %s 192.0.2.10 198.51.100.10\n", s.Zone)
	}
}

func (s *firstStart) printSteps(w *term.Printer) {
	if s.existing != nil && !s.Git {
		w.Printf("\n")
	}
	switch {
	case s.Git:
		s.printCloneSteps(w)
	case len(s.Servers) > 0:
		serversSteps(w, s.Setup)
	default:
		printSingleServerSteps(w, s.Setup)
	}
	if !s.hadZone {
		printProbedName(w, s.Setup)
		printProviderSteps(w, s.Setup)
	}
}

// printCloneSteps prints the way from the new files in a clone to a running fleet, as docs/setup.md has it.
func (s *firstStart) printCloneSteps(w *term.Printer) {
	number := 0
	step := func(what string, lines ...string) {
		number++
		w.Printf("\n%d. %s\n", number, what)
		for _, line := range lines {
			w.Printf("     %s\n", line)
		}
	}
	remote, ssh := s.Remote()
	step("Let the servers read the repository.", fleetkey.DeployInstructions(remote, s.deployKey)...)

	first := s.Servers[0]
	step("Open these ports.")
	w.Printf("     for everyone:         %d for UDP and TCP\n", first.Address.Port())
	if port := first.Fleet.Port(); s.TakesOver() {
		w.Printf("     between the servers:  %d for UDP and TCP, and %d and %d for TCP\n",
			port, port+config.EtcdPeerOffset, port+config.EtcdClientOffset)
	} else if len(s.Servers) > 1 {
		w.Printf("     between the servers:  %d for UDP and TCP\n", port)
	}

	w.Printf("     from the servers:     %d of your web servers, and 25 of your mail servers\n", s.WebPort)

	if s.existing != nil {
		step("Compare the files with your present name server.", "geodns diff @"+s.FindOldServer())
	}
	step("Push the files"+inDirectory(s.Setup)+".", pushCommand(s.Setup))

	login := func(x starter.Server) string { return "ssh root@" + x.Address.Addr().String() + " " }
	commands := lists.Map(s.Servers, func(x starter.Server) string {
		return login(x) + "geodns join " + cmp.Or(remote, "URL") + " < fleet.key"
	})
	join := "Start the servers, one at a time. On each, first stop any other name server, and install the package with " +
		"apt-get update && apt-get install -y git ./geodns.deb."
	if !s.TakesOver() { // a server answers only once there is a primary, so the next machine must keep its old server until then
		commands = slices.Insert(commands, 1, login(first)+"geodns promote")
	}
	if remote == "" {
		join += " Replace URL with the repository's SSH address."
	} else if !ssh {
		join += " The deploy key works only with SSH, so use the repository's SSH address, or a token as in docs/secrets.md."
	}
	step(join, commands...)
	step("Keep fleet.key in a password manager. It controls all zones, it is not in git, and you need it to rebuild a server.")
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
		step("mail servers", "those of "+d.Main)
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
	printAdded(w, d.Added)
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

func printSingleServerSteps(w *term.Printer, s *starter.Setup) {
	serve := []string{"serve"}
	if !s.System {
		serve = append(serve, "--config", s.ConfigFile())
	}
	if s.Configured {
		w.Printf("in that file, add your public addresses to \"listen\"\n")
		if s.Sign {
			w.Printf("to sign the zone, also add this entry under \"zone\": %s\n", s.SigningEntry())
		}
		w.Printf("then run: geodns check --user geodns && systemctl restart geodns && geodns status\n")
		return
	}
	w.Printf("start the server:  %s\n", control.CLI{Program: os.Args[0]}.Command(serve...))
	w.Printf("query it:          dig @%s -p %d %s\n", s.Address(), s.Listen.Port(), s.WebName())
	w.Printf("watch it:          http://%s/\n", s.HTTP())
}

// serversSteps prints the way from the new files to a fleet with a primary.
func serversSteps(w *term.Printer, s *starter.Setup) {
	step := func(what, how string) { w.Printf("%-22s %s\n", what+":", how) }
	command := func(args ...string) string {
		if !s.System {
			args = append(args, "--config", s.ConfigFile())
		}
		return control.CLI{Program: os.Args[0]}.Command(args...)
	}
	first := s.Servers[0]
	step("keep out of git", s.KeyFile())
	if s.Configured {
		step("use the new file", "mv -b "+s.NewConfigFile()+" "+s.ConfigFile())
	}
	if len(s.Servers) > 1 {
		step("between the servers", fmt.Sprintf("open ports %d and %d for UDP and TCP", first.Address.Port(), first.Fleet.Port()))
		there := s.Dir
		if filepath.Clean(there) == "." { // rsync would take that for the home directory
			there, _ = filepath.Abs(there)
		}
		step("copy to the others", "rsync -a "+s.Dir+"/ HOST:"+there+"/")
	}
	if s.Configured {
		step("start each server", "systemctl restart geodns")
	} else {
		step("start each server", command("serve")+" --name NAME")
	}
	step("on one of them", command("promote"))
	step("query it", fmt.Sprintf("dig @%s -p %d %s", first.Address.Addr(), first.Address.Port(), s.WebName()))
	if s.Sign && !s.IsSubdomain() {
		step("for the registrar", command("dnssec", "status"))
	}
}
