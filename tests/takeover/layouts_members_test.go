package takeover

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/needs"
)

// These are the zone of the manual's example, and its file in a member's directory.
const (
	manualZone     = "example.org."
	manualZoneFile = "zones/example.org.zone"
)

// manualInit matches the command geodns init with its continuation lines, and captures the arguments.
var manualInit = regexp.MustCompile(`(?m)^geodns (init (?:.*\\\n)*.*)`)

// rentedFleet is three name servers without etcd, set up by "Without git" in docs/servers.md.
type rentedFleet struct {
	internet
	binary  string
	members []*member
	web     webSite
}

// member is a name server of a rentedFleet.
type member struct {
	*host
	f         *rentedFleet
	name, dir string
	uplink    uplink
	control   *control.Client
	group     int // the server's process group, or 0
}

// newRentedFleet prepares the machines, and installs nothing.
func newRentedFleet(t *testing.T, uplinks [3]uplink) *rentedFleet {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has fleet.servers")
	}
	harness.NeedsNamespaces(t)
	needs.Programs(t, "nft")
	f := &rentedFleet{internet: internet{t, int(networks.Add(1)%250 + 1)}}
	var err error
	f.binary, err = filepath.Abs(target.Binary)
	f.must(cmp.Or(err, harness.NoteSources("../..")))
	dir, err := os.MkdirTemp("", "layout") // Unix socket paths must be short
	f.must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	f.web = f.startWebSite(slices.Contains(uplinks[:], onlyIPv6))
	for i, kind := range uplinks {
		name := fmt.Sprint("ns", i+1)
		m := &member{host: f.connect(i+1, kind), f: f, name: name, dir: filepath.Join(dir, name), uplink: kind}
		m.control = control.NewClient(m.path("control.sock"))
		m.control.Timeout = patience
		f.members = append(f.members, m)
		f.awaitRoutes(m.host, f.web)
		t.Cleanup(func() {
			m.kill()
			log, _ := os.ReadFile(m.logFile())
			if harness.CheckLog(t, name, string(log)); t.Failed() {
				t.Logf("log of %s:\n%s", name, tail(string(log), 30))
			}
		})
	}
	return f
}

func (f *rentedFleet) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// initArguments returns the manual's arguments for geodns init, with the addresses of this fleet.
func (f *rentedFleet) initArguments() []string {
	page, err := os.ReadFile("../../docs/servers.md")
	f.must(err)
	_, section, _ := strings.Cut(string(page), "# Without git\n")
	match := manualInit.FindStringSubmatch(section)
	if match == nil {
		f.Fatal(`"Without git" in docs/servers.md has no geodns init, want one`)
	}
	join := func(addrs []netip.Addr, separator string) string {
		return strings.Join(lists.Map(addrs, netip.Addr.String), separator)
	}
	return strings.Fields(strings.NewReplacer(
		"\\\n", " ",
		"192.0.2.10", join(f.web.public, " "),
		"192.0.2.53", join(f.members[0].public, ","),
		"198.51.100.53", join(f.members[1].public, ","),
		"203.0.113.53", join(f.members[2].public, ","),
	).Replace(match[1]))
}

// install runs geodns init on ns1, allows dynamic updates, and copies the directory to the other members.
func (f *rentedFleet) install() {
	ns1 := f.members[0]
	_, err := ns1.run(append(f.initArguments(), "--dir", ns1.dir)...)
	f.must(err)
	harness.WriteTinyDatabase(f, ns1.path("world.mmdb")) // the built-in data would dominate the startup time
	config := strings.Replace(ns1.read("geodns.yaml"), "{dnssec: on}", "{dnssec: on, updates: [{key: "+keyName+"}]}", 1)
	ns1.write("geodns.yaml", config+fmt.Sprintf(`workers: 1
geo: {database: world.mmdb}
dnssec: {resolver: off}
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
`, keyName, secret))
	for _, m := range f.members[1:] {
		harness.MustRun(f, "cp", "-a", ns1.dir, m.dir)
	}
	for _, m := range f.members {
		if m.uplink == withAnycast {
			m.extend("geodns.yaml", fmt.Sprintf(`listen: ["%s:53", "%s:53"]`, f.anycast(), m.public[0]))
		}
	}
}

// await repeats try until it succeeds. It gives up at once if a server has exited.
func (f *rentedFleet) await(what string, try func() error) {
	f.Helper()
	var exited *member
	err := harness.Retry(patience, 250*time.Millisecond, func() error {
		if i := slices.IndexFunc(f.members, (*member).hasExited); i >= 0 {
			exited = f.members[i]
			return nil
		}
		return try()
	})
	if exited != nil {
		f.Fatalf("%s exited while the test waited until %s", exited.name, what)
	}
	if err != nil {
		f.Fatalf("timed out waiting until %s: %v", what, err)
	}
}

// awaitAll is await for each member. what continues a sentence that begins with the member's name.
func (f *rentedFleet) awaitAll(what string, try func(*member) error) {
	f.Helper()
	for _, m := range f.members {
		f.await(m.name+" "+what, func() error { return try(m) })
	}
}

func (m *member) path(name string) string { return filepath.Join(m.dir, name) }

// logFile is outside the directory that the members copy.
func (m *member) logFile() string { return m.dir + ".log" }

func (m *member) read(name string) string {
	text, err := os.ReadFile(m.path(name))
	m.f.must(err)
	return string(text)
}

// write replaces a file in one step, so that a running server never reads half of it.
func (m *member) write(name, text string) {
	draft := m.dir + ".draft"
	m.f.must(os.WriteFile(draft, []byte(text), 0o600))
	m.f.must(os.Rename(draft, m.path(name)))
}

func (m *member) extend(name, line string) { m.write(name, m.read(name)+line+"\n") }

// command returns the words that run geodns on the member's machine, whose host name is not the member's name.
func (m *member) command(args ...string) []string {
	named := []string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, "rented-" + m.link, m.f.binary}
	return slices.Concat(m.site.Enter(), named, args)
}

// run runs geodns. An error includes its output.
func (m *member) run(args ...string) (string, error) {
	words := m.command(args...)
	out, err := exec.Command(words[0], words[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("geodns %s on %s: %w: %s", strings.Join(args, " "), m.name, err, out)
	}
	return string(out), err
}

// geodns is like run, with the member's configuration.
func (m *member) geodns(args ...string) (string, error) {
	return m.run(append(args, "--config", m.path("geodns.yaml"))...)
}

func (m *member) start() {
	log, err := os.OpenFile(m.logFile(), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	m.f.must(err)
	defer log.Close()
	m.group = harness.StartGroup(m.f, m.dir, log, m.command("serve", "--config", m.path("geodns.yaml"))...)
}

func (m *member) kill() {
	harness.KillGroup(m.f, m.group)
	m.group = 0
}

func (m *member) hasExited() bool { return m.group != 0 && syscall.Kill(-m.group, 0) != nil }

// status returns what geodns status -o json prints. Polling with that command would cost too much.
func (m *member) status() (control.Status, error) { return m.control.Status(m.f.Context(), true) }

// query returns an authoritative response with signatures.
func query(network string, server netip.Addr, name string, t uint16) (*dns.Msg, error) {
	client := dns.Client{Net: network, Timeout: 5 * time.Second}
	r, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, t).SetEdns0(1232, true), netip.AddrPortFrom(server, 53).String())
	if err != nil {
		return nil, fmt.Errorf("%s %s over %s at %s: %w", name, dns.Type(t), network, server, err)
	}
	if r.Rcode != dns.RcodeSuccess || !r.Authoritative {
		return nil, fmt.Errorf("%s %s over %s at %s is %s, want an authoritative answer", name, dns.Type(t), network, server, dns.RcodeToString[r.Rcode])
	}
	return r, nil
}

// serves returns an error unless a name in the zone has exactly the wanted addresses on the member.
func (m *member) serves(label string, want ...netip.Addr) error {
	var got []netip.Addr
	for _, t := range []uint16{dns.TypeA, dns.TypeAAAA} {
		r, err := query("udp", m.public[0], label+"."+manualZone, t)
		if err != nil {
			return err
		}
		for _, rr := range r.Answer {
			if rr.Header().Rrtype == t {
				got = append(got, netip.MustParseAddr(dns.Field(rr, 1)))
			}
		}
	}
	slices.SortFunc(got, netip.Addr.Compare)
	want = slices.SortedFunc(slices.Values(want), netip.Addr.Compare)
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s has the addresses %v, want %v", label, got, want)
	}
	return nil
}
