package primarybyetcd

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/base/lists"
	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/project"
)

// These are the zone of the manual's example, and its file in a member's directory.
const (
	manualZone     = "example.org."
	manualZoneFile = "zones/example.org.zone"
)

// manualInit matches the command geodns init with its continuation lines, and captures the arguments.
var manualInit = regexp.MustCompile(`(?m)^geodns (init (?:.*\\\n)*.*)`)

// rentedFleet is three name servers without etcd, set up by "Without git" in docs/unlisted.md.
type rentedFleet struct {
	internet
	members []*member
	web     webSite
}

// member is a name server of a rentedFleet.
type member struct {
	*host
	*harness.Machine
	f       *rentedFleet
	uplink  uplink
	control *control.Client
}

// newRentedFleet prepares the machines, and installs nothing.
func newRentedFleet(t *testing.T, uplinks [3]uplink) *rentedFleet {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has fleet.servers")
	}
	harness.NeedsNamespaces(t)
	needs.Programs(t, "nft")
	f := &rentedFleet{internet: internet{t, harness.NewNetwork()}}
	f.must(harness.NoteSources())
	f.web = f.startWebSite(slices.Contains(uplinks[:], onlyIPv6))
	for i, kind := range uplinks {
		m := &member{host: f.connect(i+1, kind), Machine: harness.NewMachine(t, fmt.Sprint("ns", i+1), target.Binary), f: f, uplink: kind}
		m.Site = m.site
		// The host name of a rented machine is not the member's name.
		m.Launcher = []string{"unshare", "--uts", "sh", "-c", `hostname "$0" && exec "$@"`, "rented-" + m.link}
		m.control = control.NewClient(m.Path("control.sock"))
		m.control.Timeout = patience
		f.members = append(f.members, m)
		f.awaitRoutes(m.host, f.web)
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
func (f *rentedFleet) initArguments() string {
	page, err := os.ReadFile(project.Path("docs/unlisted.md"))
	f.must(err)
	_, section, _ := strings.Cut(string(page), "# Without git\n")
	match := manualInit.FindStringSubmatch(section)
	if match == nil {
		f.Fatal(`"Without git" in docs/unlisted.md has no geodns init, want one`)
	}
	join := func(addrs []netip.Addr, separator string) string {
		return strings.Join(lists.Map(addrs, netip.Addr.String), separator)
	}
	return strings.NewReplacer(
		"\\\n", " ",
		"192.0.2.10", join(f.web.public, " "),
		"192.0.2.53", join(f.members[0].public, ","),
		"198.51.100.53", join(f.members[1].public, ","),
		"203.0.113.53", join(f.members[2].public, ","),
	).Replace(match[1])
}

// install runs geodns init on ns1, allows dynamic updates, and copies the directory to the other members.
func (f *rentedFleet) install() {
	ns1 := f.members[0]
	ns1.MustShell(fmt.Sprint("geodns ", f.initArguments(), " --dir ", ns1.Dir))
	harness.WriteTinyDatabase(f, ns1.Path("world.mmdb")) // the built-in data would dominate the startup time
	config := strings.Replace(ns1.Read("geodns.yaml"), "{dnssec: on}", "{dnssec: on, updates: [{key: "+keyName+"}]}", 1)
	ns1.Write("geodns.yaml", config+fmt.Sprintf(`workers: 1
geo: {database: world.mmdb}
dnssec: {resolver: off}
keys: [{name: %s, algorithm: hmac-sha256, secret: %q}]
`, keyName, secret))
	for _, m := range f.members[1:] {
		harness.MustRun(f, "cp", "-aT", ns1.Dir, m.Dir)
	}
	for _, m := range f.members {
		if m.uplink == withAnycast {
			m.Append("geodns.yaml", fmt.Sprintf(`listen: ["%s:53", "%s:53"]`, f.anycast(), m.public[0]))
		}
	}
}

// await repeats try until it succeeds. It gives up at once if a server has exited.
func (f *rentedFleet) await(what string, try func() error) {
	f.Helper()
	var exited *member
	err := harness.Retry(patience, 250*time.Millisecond, func() error {
		if i := slices.IndexFunc(f.members, (*member).HasExited); i >= 0 {
			exited = f.members[i]
			return nil
		}
		return try()
	})
	if exited != nil {
		f.Fatalf("%s exited while the test waited until %s", exited.Name, what)
	}
	if err != nil {
		f.Fatalf("timed out waiting until %s: %v", what, err)
	}
}

// awaitAll is await for each member. what continues a sentence that begins with the member's name.
func (f *rentedFleet) awaitAll(what string, try func(*member) error) {
	f.Helper()
	for _, m := range f.members {
		f.await(m.Name+" "+what, func() error { return try(m) })
	}
}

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
