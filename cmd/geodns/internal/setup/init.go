package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/cmd/geodns/internal/term"
	"geodns/internal/base/fleetkey"
	"geodns/internal/base/humanize"
	"geodns/internal/config"
	"geodns/internal/control"
	"geodns/internal/dns/idn"
	"geodns/internal/tools/starter"
)

// NewInit returns the command geodns init.
func NewInit() *cobra.Command {
	s := starter.Setup{Zone: "example.org"}
	var listen string
	var servers []string
	cmd := &cobra.Command{
		Use:   "init [ZONE [ADDRESS...]]",
		Short: "Create a starter configuration and zone",
		Long: `Init writes a commented configuration and a zone (default: example.org) in which www points
to the healthy web servers among the given addresses (default: this machine). It never
overwrites a file. Beside a new configuration it puts geodns.schema.json, with which
editors complete and check that file. It adds patterns for keys to an existing .gitignore.

With --git and --server, it writes into your git clone: the current directory, or --dir.
The files are for servers that have the package, and this repository as /etc/geodns. It
prints their deploy key and the next steps. See docs/guide/servers.md.

To try geodns on one name, make that name the zone, as in www.example.org. Init then steers
the zone's own name, and prints the records to enter at your present DNS provider. If a
CNAME will lead visitors into the zone, add --host. See docs/guide/one-name.md.

When run as root without --git or --dir, it writes to /etc/geodns and configures the server to
listen on this machine's address, port 53. If a configuration is already there, such as the
package's, it only adds the zone. With --dir or as another user, all files go in one
directory, and the server listens on 127.0.0.1:5301.

With --server, it writes one configuration for all name servers, their key, and their NS
and address records. If /etc/geodns has a configuration, the new one is geodns.yaml.new.

If the directory already has a configuration with fleet.servers, geodns init ZONE adds a
domain to that fleet. The zone gets the name servers and mail servers of the first zone,
and without addresses also its web servers. If most zones get their web servers from one
$INCLUDE, the new zone includes that file instead. To sign the zone, init may add an entry
to the configuration. See docs/guide/domains.md and docs/many-domains.md.`,
		Example: `  geodns init example.org 192.0.2.10 198.51.100.10 --dnssec --git \
      --server ns1=192.0.2.53,2001:db8:1::53@lon \
      --server ns2=198.51.100.53,2001:db8:2::53@nyc \
      --server ns3=203.0.113.53@fra
  geodns init shop.example
  geodns init gslb.example.net 192.0.2.10 198.51.100.10 --host www.example.net`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseSetup(&s, args, servers, listen); err != nil {
				return cli.AsUsage(err)
			}
			if len(args) > 0 && len(servers) == 0 && listen == "" {
				if fleet, err := findFleet(&s); err != nil {
					return err
				} else if fleet != nil {
					return addDomain(cmd.OutOrStdout(), cmd.ErrOrStderr(), &s, fleet)
				}
			}
			if s.Git {
				return initClone(cmd.OutOrStdout(), &s)
			}
			if s.System = s.Dir == "" && os.Geteuid() == 0; s.System {
				s.Dir = filepath.Dir(cli.DefaultConfig)
				if err := starter.RefuseJoined(s.Dir); err != nil {
					return err
				}
				s.Configured = servesDirectory(cli.DefaultConfig, filepath.Dir(s.ZoneFile()))
			} else if s.Dir == "" {
				s.Dir = "ns1"
			}
			if err := s.Write(); err != nil {
				return err
			}
			if err := s.Ignore(); err != nil {
				term.Notef(cmd.ErrOrStderr(), "warning: %s\n", err.Error())
			}
			return printNextSteps(cmd.OutOrStdout(), &s)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&s.Dir, "dir", "", "the `DIRECTORY` for all files; default: ./ns1, or /etc/geodns if run as root, or the current directory with --git")
	flags.BoolVar(&s.Git, "git", false, "write into your git clone, for servers that pull from it; see docs/guide/servers.md")
	flags.StringVar(&listen, "listen", "",
		"make the name server listen on this `ADDRESS:PORT`")
	flags.StringArrayVar(&servers, "server", nil,
		"add a name server. Write `SERVER` as NAME=ADDRESS@SITE. For example, ns1=192.0.2.53@fra is the server ns1 "+
			"in a location that you call fra. A server with IPv4 and IPv6 is ns1=192.0.2.53,2001:db8::53@fra. Repeat the flag for each name server")
	flags.BoolVar(&s.Sign, "dnssec", false, "sign the zone")
	flags.StringVar(&s.WebHost, "host", "", "the `NAME` that visitors and probes ask for, if a CNAME leads from it into the zone")
	flags.Uint16Var(&s.WebPort, "web-port", 80,
		"the `PORT` for the health check of your web servers. List the web servers after the zone, as in: geodns init "+
			"example.org 192.0.2.10 --web-port 8080")
	return cmd
}

func initClone(out io.Writer, s *starter.Setup) error {
	if len(s.Servers) == 0 {
		return cli.Usagef("--git needs a --server for each name server, such as --server ns1=192.0.2.53@fra; " +
			"to add a domain instead, run geodns init ZONE in a clone whose geodns.yaml has fleet.servers")
	}
	s.Dir = cmp.Or(s.Dir, ".")
	deployKey, err := s.WriteClone()
	if err != nil {
		return err
	}
	return printCloneSteps(out, s, deployKey)
}

func addDomain(out, errOut io.Writer, s *starter.Setup, fleet *config.Config) error {
	s.Git = !s.System && s.InClone()
	domain, err := s.AddDomain(fleet)
	if err != nil {
		return err
	}
	if len(domain.Broken) > 0 {
		term.Notef(errOut, "warning: skipped the zone files with errors: %s; to see the errors, run geodns check --no-secrets --config %s\n",
			humanize.List(domain.Broken, humanize.MaxListed), s.ConfigFile())
	}
	return printDomainSteps(out, s, domain)
}

// findFleet returns the configuration of the fleet that a new zone is for, or nil. It points s to that fleet's directory.
func findFleet(s *starter.Setup) (*config.Config, error) {
	system := filepath.Dir(cli.DefaultConfig)
	dirs := []string{cmp.Or(s.Dir, ".")}
	if s.Dir == "" && !s.Git && os.Geteuid() == 0 {
		dirs = append(dirs, system)
	}
	for _, dir := range dirs {
		file := filepath.Join(dir, "geodns.yaml")
		data, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		c, err := config.Parse(file, data)
		if err == nil && len(c.Fleet.Servers) > 0 {
			absolute, _ := filepath.Abs(dir) // only compared
			s.System = absolute == system
			s.Dir = dir
			return c, nil
		}
		// A mistake in a fleet's configuration must not lead to a new single server.
		_, noRecipients := os.Stat(filepath.Join(dir, fleetkey.RecipientsFile))
		if err != nil && (s.Git || noRecipients == nil) {
			return nil, err
		}
	}
	return nil, nil
}

// servesDirectory reports whether file is a valid configuration whose zones are in dir.
func servesDirectory(file, dir string) bool {
	data, err := os.ReadFile(file)
	if err != nil {
		return false
	}
	c, err := config.Parse(file, data)
	return err == nil && c.Zones == dir
}

// isHostName allows only 200 characters, to leave room in subdomains, temporary file names and TXT strings.
func isHostName(name string) bool {
	const rest = `([a-z0-9-]{0,61}[a-z0-9])?`
	return len(name) <= 200 && regexp.MustCompile(`^([a-z0-9]`+rest+`\.)*[a-z]`+rest+`$`).MatchString(name)
}

// normalizeHost returns a name as clients ask for it, in lower case and without the final dot.
func normalizeHost(text string) string {
	return strings.ToLower(idn.ToASCII(strings.TrimSuffix(text, ".")))
}

func parseSetup(s *starter.Setup, args, servers []string, listen string) (err error) {
	if len(args) > 0 {
		s.Zone = normalizeHost(args[0])
		args = args[1:]
	}
	if !isHostName(s.Zone) {
		return fmt.Errorf("%q is not a valid zone name: expected a domain name such as example.org (at most 200 characters)", s.Zone)
	}
	if given := s.WebHost; given != "" {
		s.WebHost = normalizeHost(given)
		if !isHostName(s.WebHost) || !strings.Contains(s.WebHost, ".") {
			return fmt.Errorf("--host %q is invalid: expected a full host name such as www.example.org (at most 200 characters)", given)
		}
	}
	for _, text := range args {
		a, _ := netip.ParseAddr(text)
		if !starter.IsHost(a) {
			return fmt.Errorf("%q is not a valid web server address: expected a unicast IP address, such as 192.0.2.10", text)
		}
		if !slices.Contains(s.Web, a) {
			s.Web = append(s.Web, a)
		}
	}
	if s.WebPort == 0 {
		return fmt.Errorf("--web-port %d is invalid: expected 1 to 65535", s.WebPort)
	}
	for _, text := range servers {
		if err := s.AddServer(text); err != nil {
			return err
		}
	}
	if len(servers) > 0 && listen != "" {
		return errors.New("--listen is not valid with --server; add the port there, as in ns1=127.0.0.1:5301@fra")
	}
	s.Listen, err = netip.ParseAddrPort(config.AddMissingPort(listen, config.DNSPort))
	if listen != "" && (err != nil || s.Listen.Port() == 0 || !starter.IsHost(s.Address())) {
		return fmt.Errorf("--listen %q is invalid: expected ADDRESS:PORT, such as 127.0.0.1:53 or [::1]:53", listen)
	}
	return nil
}

func printNextSteps(out io.Writer, s *starter.Setup) error {
	w := term.NewPrinter(out)
	if len(s.Servers) > 0 {
		serversSteps(w, s)
	} else {
		printSingleServerSteps(w, s)
	}
	printProbedName(w, s)
	printProviderSteps(w, s)
	return w.Err
}

func printSingleServerSteps(w *term.Printer, s *starter.Setup) {
	serve := []string{"serve"}
	if !s.System {
		serve = append(serve, "--config", s.ConfigFile())
	}
	if s.Configured {
		w.Printf("wrote %s, and left %s unchanged\n", s.ZoneFile(), s.ConfigFile())
		w.Printf("in that file, add your public addresses to \"listen\"\n")
		if s.Sign {
			w.Printf("to sign the zone, also add this entry under \"zone\": %s\n", s.SigningEntry())
		}
		w.Printf("then run: geodns check --user geodns && systemctl restart geodns && geodns status\n")
		return
	}
	w.Printf("wrote %s and %s\n", s.ConfigFile(), s.ZoneFile())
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
	w.Printf("wrote %s, %s and %s\n", s.NewConfigFile(), s.KeyFile(), s.ZoneFile())
	step("keep out of git", s.KeyFile())
	if s.Configured {
		step("use the new file", "mv -b "+s.NewConfigFile()+" "+s.ConfigFile())
	}
	if len(s.Servers) > 1 {
		step("between the servers", fmt.Sprintf("open ports %d and %d for UDP and TCP", first.Address.Port(), first.Fleet.Port()))
		step("copy to the others", "rsync -a "+s.Dir+"/ HOST:"+s.Dir+"/")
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
