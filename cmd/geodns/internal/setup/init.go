package setup

import (
	"errors"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"geodns/cmd/geodns/internal/cli"
	"geodns/internal/config"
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
		Short: "Set up name servers, with failover for your zone files or a new zone",
		Long: `Init writes a configuration for the zone files that are there, and gives them failover.
Name your main domain, and list the addresses of your web servers. Init appends a policy for
each name that has exactly those addresses, and for each MX set whose hosts are in your zones.
It prints what it has added, and the lines that it leaves to you. It changes no existing line,
so you can run it again after an edit. See docs/setup.md.

If ZONE (default: example.org) has no file, init writes one, in which www points to the
healthy web servers among the addresses (default: this machine).

With --git and --server, init writes into your git clone: the current directory, or --dir.
The files are for servers that have the package, and this repository as /etc/geodns. It
prints their deploy key and the next steps, and adds patterns for keys to .gitignore. If a
configuration is there, as after geodns import, init only adds the name servers to it.

Without --git, init writes into --dir, or into the current directory if that has the zone's
file, or else into ./ns1. The server then listens on 127.0.0.1:5301. As root, init writes to
/etc/geodns instead of ./ns1, for this machine's address and port 53. It keeps a configuration
that is there, such as the package's; with --server, the new one is geodns.yaml.new.

To try geodns on one name, make that name the zone, as in www.example.org. Init then steers
the zone's own name, and prints the records to enter at your present DNS provider. If a
CNAME will lead visitors into the zone, add --host. See docs/guide/one-name.md.

If the directory already has a configuration with fleet.servers, geodns init ZONE adds a new
domain to that fleet. The zone gets the name servers and mail servers of your main domain,
and without addresses also its web servers. If most zones get their web servers from one
$INCLUDE, the new zone includes that file instead. To sign the zone, init may add an entry
to the configuration. See docs/guide/domains.md and docs/many-domains.md.`,
		Example: `  geodns init example.org 192.0.2.10 198.51.100.10 --git \
      --server ns1=192.0.2.53@lon --server ns2=198.51.100.53@nyc
  geodns init shop.example
  geodns init gslb.example.net 192.0.2.10 198.51.100.10 --host www.example.net`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := parseSetup(&s, args, servers, listen); err != nil {
				return cli.AsUsage(err)
			}
			return runInit(cmd, &s, len(args) > 0)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&s.Dir, "dir", "", "the `DIRECTORY` for all files; default: the current directory with --git or if it has the zone's file, else ./ns1, or /etc/geodns for root")
	flags.BoolVar(&s.Git, "git", false, "write into your git clone, for servers that pull from it; see docs/setup.md")
	flags.StringVar(&listen, "listen", "",
		"make the name server listen on this `ADDRESS:PORT`")
	flags.StringArrayVar(&servers, "server", nil,
		"add a name server. Write `SERVER` as NAME=ADDRESS@SITE. For example, ns1=192.0.2.53@fra is the server ns1 "+
			"in a location that you call fra. A server with IPv4 and IPv6 is ns1=192.0.2.53,2001:db8::53@fra. Repeat the flag for each name server")
	flags.BoolVar(&s.Sign, "dnssec", false, "sign the zone")
	flags.StringVar(&s.WebHost, "host", "", "the `NAME` that visitors and probes ask for, if a CNAME leads from it into the zone")
	flags.StringVar(&s.Main, "main", "", "the `DOMAIN` whose servers a new domain shares; default: the one zone that has your name servers' addresses")
	flags.Uint16Var(&s.WebPort, "web-port", 80,
		"the `PORT` for the health check of your web servers. List the web servers after the zone, as in: geodns init "+
			"example.org 192.0.2.10 --web-port 8080")
	return cmd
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
	s.Main = normalizeHost(s.Main)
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
