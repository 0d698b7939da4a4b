package voting

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
)

const (
	origin   = "fleet.example."
	zoneFile = "zones/" + origin + "zone"
)

// server is a name server.
type server struct {
	*harness.Machine
	w        *world
	site     int
	alone    bool // its configuration has no fleet
	ownZone  bool // it is a primary
	control  *control.Client
	settings string   // added to geodns.yaml
	flags    []string // added to geodns serve
}

// add prepares a server at a site. The first one is the primary of the others.
func (w *world) add(site int) *server {
	n := len(w.servers)
	s := &server{Machine: harness.NewMachine(w.T, fmt.Sprint("ns", n), target.Binary), w: w, site: site}
	s.Addr = fmt.Sprintf("%s.%d", w.prefix(site), 10+n)
	s.control = control.NewClient(s.Socket)
	s.control.Timeout = patience
	w.servers = append(w.servers, s)
	// Loading the built-in geolocation data would dominate the startup time.
	harness.WriteTinyDatabase(w.T, s.Path("world.mmdb"))
	s.Write("fleet.key", keys(0))
	s.InstallBinary(target.Binary)
	if n == 0 {
		s.serve(w.zone())
	}
	return s
}

// keys returns a key file with the keys of the given generations.
func keys(generations ...int) (text string) {
	for _, n := range generations {
		text += base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", n)) + "\n"
	}
	return text
}

// configure writes the configuration. Every server joins only the first one, and learns of the rest.
func (s *server) configure() {
	first := s.w.servers[0]
	text := fmt.Sprintf(`listen: ["%s:53"]
http: ""
workers: 1
zones: zones
store: geodns.db
control: socket
geo: {database: world.mmdb}
identity: {id-server: %s}
site: s%d
probe-allow: [10.0.0.0/8]
keys: [{name: key., algorithm: hmac-sha256, secret: %q}]
`, s.Addr, s.Name, s.site, strings.TrimSpace(keys(-1)))
	if !s.alone {
		text += fmt.Sprintf("fleet: {listen: \"%s:7946\", join: [\"%s:7946\"], key-file: fleet.key}\n", s.Addr, first.Addr)
	}
	switch {
	case s == first:
		text += "transfer:\n  allow: [\"key:key.\"]\n  decisions: [key.]\n  notify:\n"
		for _, other := range s.w.servers[1:] {
			if !other.ownZone {
				text += fmt.Sprintf("    - {to: \"%s:53\", key: key.}\n", other.Addr)
			}
		}
	case !s.ownZone:
		text += fmt.Sprintf("secondary: [{zone: %s, primaries: [\"%s:53\"], key: key.}]\n", origin, first.Addr)
	}
	s.Write("geodns.yaml", text+s.settings)
}

// serve gives the server a zone file of its own.
func (s *server) serve(zone string) {
	s.ownZone = true
	s.Write(zoneFile, zone)
}

// start returns when the server answers queries.
func (s *server) start(flags ...string) {
	s.configure()
	s.Site = s.w.sites[s.site]
	s.Start(slices.Concat(s.flags, flags)...)
}

// run runs a command against the server. An error includes its output.
func (s *server) run(args ...string) error {
	_, err := s.Run(args...)
	return err
}

func (s *server) status() (control.Status, error) {
	return s.control.Status(context.Background(), false)
}

// hears returns an error unless the server hears exactly n servers, counting itself.
func (s *server) hears(n int) error {
	status, err := s.status()
	if err != nil || status.Fleet == nil {
		return cmp.Or(err, unless(false, "it has no fleet"))
	}
	return unless(status.Fleet.Heard == n, status.Fleet.Servers)
}

// exchange returns the sorted addresses in the response to a query.
func (s *server) exchange(m *dns.Msg) (string, error) {
	client := dns.Client{Timeout: 10 * time.Second}
	r, _, err := client.Exchange(m, s.Addr+":53")
	if err != nil {
		return "", err
	}
	var list []string
	for _, rr := range r.Answer {
		list = append(list, dns.Field(rr, 1))
	}
	slices.Sort(list)
	return strings.Join(list, " "), nil
}

func question(name string) *dns.Msg { return new(dns.Msg).SetQuestion(name+"."+origin, dns.TypeA) }

func (s *server) expect(name, want string) error {
	got, err := s.exchange(question(name))
	return cmp.Or(err, unless(got == want, fmt.Sprintf("%s is %q, want %q", name, got, want)))
}
