// Package starter owns the first configuration and zone that geodns init writes, the failover that it gives existing
// zone files, and new key files.
//
// It writes all its new files or none, and changes no existing line. It only adds lines to zone files and .gitignore,
// and a fleet or the entry that signs a further zone to geodns.yaml.
package starter

import (
	"cmp"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"geodns/internal/base/atomicfile"
	"geodns/internal/base/egress"
	"geodns/internal/base/lists"
	"geodns/internal/base/localaddr"
	"geodns/internal/change/zonedir"
	"geodns/internal/config"
	"geodns/internal/dns/zone"
)

//go:embed *.tmpl
var templates embed.FS

// Schema is the JSON Schema of geodns.yaml. TestJSONSchema in package config generates it.
//
//go:embed geodns.schema.json
var Schema string

// Setup describes a first name server.
type Setup struct {
	Dir  string
	Zone string // a host name, without the final dot
	// System selects port 53 and the system's directories, rather than loopback and Dir.
	System bool
	// Configured is true if Dir has a configuration. With Servers, the new one is written beside it, or with Git, it gets a fleet.
	Configured bool
	// Listen and Web default to this machine.
	Listen  netip.AddrPort
	Web     []netip.Addr
	WebPort uint16
	// WebHost is the name that probes ask for, or "" for the steered name.
	WebHost string
	// Main names the zone whose servers a further zone shares, or is "" for the zone of the name servers.
	Main string
	// Servers, if any, replace Listen.
	Servers []Server
	Sign    bool
	// Git is true if Dir is the operator's clone, which the servers have as /etc/geodns.
	Git bool
	// Aliases, if any, replace Web.
	Aliases  []Alias
	Expected []Expectation
	Children []Child
	// Include, if any, replaces Web and Mail.
	Include *Include
	// Mail holds the types and data of the apex's mail records.
	Mail []string
	// MailPolicy is the steering record for the MX records in Mail, or "".
	MailPolicy string

	// Folder is the path from Dir of the zone files that were there, or "". Detect is true if their names or subfolders
	// need zone-files: detect.
	Folder string
	Detect bool

	existing  []zonedir.Result        // the zone files that were there
	layout    zonedir.Layout          // by which they were found
	includers map[string][]*zone.Zone // the fleet's zones, by the files that they include
	broken    []zonedir.Result        // the fleet's zone files that have errors

	isFurther    bool        // the zone is added to a fleet that exists
	servesParent bool        // the fleet has a zone above this one
	zones        string      // the directory of the zone files, if it is not the default
	settings     config.Zone // what an existing configuration says about the zone
}

// Expectation requires that a name has records of a type.
type Expectation struct{ Name, Type string }

// ChooseClient returns the beginning of each expectation: a client that the zone answers.
func (s *Setup) ChooseClient() string {
	switch {
	case !s.settings.Private:
		return "world"
	case len(s.settings.QueryAllow) == 0:
		return "# ADDRESS" // the zone answers nobody yet
	}
	return s.settings.QueryAllow[0].Addr().String()
}

// ConfigFile returns the path of the configuration.
func (s *Setup) ConfigFile() string { return filepath.Join(s.Dir, "geodns.yaml") }

// NewConfigFile returns where Write puts the configuration, or "" if it writes none.
func (s *Setup) NewConfigFile() string {
	switch {
	case !s.Configured:
		return s.ConfigFile()
	case len(s.Servers) > 0:
		return s.ConfigFile() + ".new"
	}
	return ""
}

// ZoneFile returns the path of the zone.
func (s *Setup) ZoneFile() string { return filepath.Join(s.zonesDirectory(), s.Zone+zonedir.Suffix) }

// ExpectFile returns the path of the zone's expectations.
func (s *Setup) ExpectFile() string {
	return filepath.Join(s.zonesDirectory(), s.Zone+zonedir.ExpectSuffix)
}

func (s *Setup) zonesDirectory() string { return cmp.Or(s.zones, filepath.Join(s.Dir, defaultFolder)) }

// QuoteFolder returns the value of the key zones, or "" if the default will do.
func (s *Setup) QuoteFolder() string {
	if s.Folder == "" || s.Folder == defaultFolder {
		return ""
	}
	return strconv.Quote(s.Folder)
}

// Address returns an address at which the name server can be queried.
func (s *Setup) Address() netip.Addr {
	if a := s.Listen.Addr(); !a.IsUnspecified() {
		return a
	}
	return machineAddress(s.Listen.Addr().Is6())
}

// HTTP returns the address of the status page. Servers on different high ports get different ones.
func (s *Setup) HTTP() string {
	return fmt.Sprint("127.0.0.1:", derivedPort(s.Listen.Port(), 2700, defaultHTTPPort))
}

const defaultHTTPPort = 8053

// NeedsHTTP reports whether the status page is not at its default address.
func (s *Setup) NeedsHTTP() bool {
	return !strings.HasSuffix(s.HTTP(), fmt.Sprint(":", defaultHTTPPort))
}

func (s *Setup) setDefaults() {
	switch {
	case len(s.Servers) > 0 && s.Servers[0].Address.IsValid():
		s.Listen = s.Servers[0].Address
	case s.Listen.IsValid():
	case s.System:
		// 0.0.0.0:53 would clash with a local resolver, such as systemd-resolved.
		s.Listen = netip.AddrPortFrom(machineAddress(false), 53)
	default:
		s.Listen = netip.MustParseAddrPort("127.0.0.1:5301") // 5353 is the demo's
	}
	if len(s.Web) == 0 && s.FindOwnFile() == "" {
		s.Web = []netip.Addr{s.Address()}
	}
}

// SpecialNodes returns the servers that need an entry in probe-allow, such as those of the manual's examples.
func (s *Setup) SpecialNodes() (special []netip.Addr) {
	guard := egress.ForOwnNodes()
	for _, a := range slices.Concat(s.Web, s.listNodes()) {
		if guard.Check(a) != nil {
			special = lists.AppendNew(special, a)
		}
	}
	return special
}

// expectWeb expects the steered name to keep each address family that it has.
func (s *Setup) expectWeb() {
	if slices.ContainsFunc(s.Web, netip.Addr.Is4) {
		s.Expected = append(s.Expected, Expectation{s.WebLabel(), "A"})
	}
	if slices.ContainsFunc(s.Web, netip.Addr.Is6) {
		s.Expected = append(s.Expected, Expectation{s.WebLabel(), "AAAA"})
	}
}

// Write fills in the defaults and creates the files.
func (s *Setup) Write() error {
	s.setDefaults()
	var files []file
	if path := s.NewConfigFile(); path != "" {
		files = append(files, file{path, 0o644, s.render("config.tmpl")})
	}
	if s.FindOwnFile() == "" {
		files = append(files, file{s.ZoneFile(), 0o644, s.render("zone.tmpl")})
	}
	if len(s.Servers) > 0 {
		files = append(files, file{s.KeyFile(), 0o600, secretFile(config.NewFleetKey()+"\n", s.System)})
	}
	return createAll(append(files, s.companions()...))
}

// companions returns the files that go with a new configuration, unless they exist.
func (s *Setup) companions() (files []file) {
	schema := filepath.Join(s.Dir, "geodns.schema.json") // the first line of each configuration names it
	if _, err := os.Lstat(schema); err != nil && s.NewConfigFile() != "" {
		files = append(files, file{schema, 0o644, writeSchema})
	}
	// A fleet's files go into git, which would drop the directory with the last zone file.
	placeholder := filepath.Join(filepath.Dir(s.ZoneFile()), ".gitkeep")
	if _, err := os.Lstat(placeholder); err != nil && len(s.Servers) > 0 && s.existing == nil {
		files = append(files, file{placeholder, 0o644, func(*os.File) error { return nil }})
	}
	return files
}

// createAll creates all files or none.
func createAll(files []file) error {
	for i, f := range files {
		if err := f.create(); err != nil {
			for _, written := range files[:i] {
				err = errors.Join(err, os.Remove(written.path))
			}
			return err
		}
	}
	return nil
}

type file struct {
	path string
	mode os.FileMode
	fill func(*os.File) error
}

func (s *Setup) render(name string) func(*os.File) error {
	return func(f *os.File) error { return s.execute(f, name) }
}

func (s *Setup) execute(w io.Writer, name string) error {
	return template.Must(template.ParseFS(templates, "*.tmpl")).ExecuteTemplate(w, name, s)
}

func writeSchema(f *os.File) error {
	_, err := f.WriteString(Schema)
	return err
}

func (f file) create() error {
	path := f.path
	if to, err := os.Readlink(filepath.Dir(path)); err == nil {
		return fmt.Errorf("%s is a symbolic link to %q, so nothing was written; remove the link, or choose another directory with --dir",
			filepath.Dir(path), to)
	}
	err := os.MkdirAll(filepath.Dir(path), 0o755)
	if err == nil {
		err = atomicfile.CreateAs(path, f.mode, f.fill)
	}
	switch {
	case errors.Is(err, fs.ErrExist):
		return fmt.Errorf("%s already exists, so nothing was written; choose another directory with --dir", path)
	case err != nil:
		return fmt.Errorf("cannot write %s: %w; choose another directory with --dir", path, err)
	}
	return nil
}

// machineAddress returns this machine's first public address of one family, or else its first
// private one, or else loopback.
func machineAddress(six bool) netip.Addr {
	best := netip.MustParseAddr("127.0.0.1")
	if six {
		best = netip.IPv6Loopback()
	}
	for _, a := range localaddr.Addresses() {
		usable := a.IsGlobalUnicast() && a.Is6() == six
		better := best.IsLoopback() || (best.IsPrivate() && !a.IsPrivate())
		if usable && better {
			best = a
		}
	}
	return best
}
