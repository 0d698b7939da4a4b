package inservice

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/thirdparty"
)

var target harness.Target

func TestMain(m *testing.M) {
	if code, done := harness.Isolate(0); done {
		os.Exit(code)
	}
	os.Exit(harness.Main(m, &target))
}

const (
	// subzone has the steered names of signed. unsigned has its own.
	subzone  = "lb.example.org"
	signed   = "example.org"
	unsigned = "example.net"

	// quickCheck changes no verdict during a stall of two seconds.
	quickCheck = "type=tcp; port=80; every=800ms; timeout=800ms; fall=3; rise=2; flaky=report"
	// patience covers a takeover, and BIND's delay behind a lost primary.
	patience = 150 * time.Second
)

// estate is one to three members, their outside secondaries, and web nodes in London and New York.
type estate struct {
	*harness.Fleet
	t       *testing.T
	outside []*harness.Machine
	// domains lists the zones with the setting, which the outside secondaries transfer.
	domains []string
	// lon and nyc are nodes of www, and the two choices of the failovers. spare is a second node in New York.
	lon, nyc, spare string
	stops           map[string]func() // of the running nodes
}

// newEstate writes the files, and starts the nodes. check has the tags of the health check.
func newEstate(t *testing.T, members int, check string) *estate {
	e := &estate{Fleet: harness.NewFleetOf(t, target, subzone, members, ""), t: t, stops: map[string]func(){}}
	e.lon, e.nyc, e.spare = e.addNode(11, 1), e.addNode(12, 1), e.addNode(12, 2)
	e.start(e.lon, e.nyc, e.spare)
	if members == 1 {
		e.Clone.Set("fleet:", fmt.Sprintf("listen: [%q]", e.Members[0].Addr+":53"))
	}
	e.Clone.Set("probe-allow: [10.0.0.0/8]", "transfer: {allow: [10.0.0.0/8]}",
		fmt.Sprintf(`zone: {"*": {alias: in-service, dnssec: on}, %s: {dnssec: off}, %s: {alias: inherit}}`, unsigned, subzone))
	var servers []string
	for _, m := range e.Members {
		servers = append(servers, fmt.Sprintf("%[1]s. NS %[2]s.%[1]s.\n%[2]s.%[1]s. A %[3]s", subzone, m.Name, m.Addr))
	}
	e.Clone.Write(e.ZoneFile, "$TTL 30\n@ SOA ns1 hostmaster 1 3600 600 1209600 60\n"+strings.Join(servers, "\n")+"\n"+e.declare(check))
	e.addDomain(signed, "@ ALIAS www.lb", "www CNAME www.lb", "imap ALIAS box.lb", "app ALIAS auto.lb", "canary ALIAS pool.lb",
		"$TTL 30", strings.Join(servers, "\n"))
	e.addDomain(unsigned, "@ ALIAS www", "imap ALIAS box", "app ALIAS auto", "canary ALIAS pool", "$TTL 30", e.declare(check))
	return e
}

func (e *estate) declare(check string) string {
	return strings.NewReplacer("LON", e.lon, "NYC", e.nyc, "SPARE", e.spare, "CHECK", check, "NET", fmt.Sprint("10.", e.Network)).Replace(`
lon._site TXT "v=site1; net=NET.11.0/24"
nyc._site TXT "v=site1; net=NET.12.0/24"
web._check TXT "v=check2; CHECK"
www A LON
www A NYC
www._steer TXT "v=steer2; check=web"
box A LON
box A NYC
box._steer TXT "v=steer2; policy=failover; order=lon,nyc; failover=manual; check=web"
auto A LON
auto A NYC
auto._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web"
pool A LON
pool A SPARE
pool._steer TXT "v=steer2; pick=weighted; weight=0@SPARE; check=web"
`)
}

func fileOf(zone string) string { return "zones/" + zone + ".zone" }

func (e *estate) addDomain(zone string, records ...string) {
	e.domains = append(e.domains, zone)
	e.Clone.Append(fileOf(zone), "$TTL 3600", "@ SOA ns.provider.example. hostmaster 1 3600 600 1209600 60", "@ NS ns.provider.example.")
	e.Clone.Append(fileOf(zone), records...)
}

func (e *estate) addNode(site, host int) string {
	harness.MustRun(e.t, "ip", "address", "add", e.Address(site, host)+"/32", "dev", "lo")
	return e.Address(site, host)
}

func (e *estate) start(nodes ...string) {
	for _, node := range nodes {
		e.stops[node] = e.ServeWeb(node)
	}
}

func (e *estate) stop(nodes ...string) {
	for _, node := range nodes {
		e.stops[node]()
		delete(e.stops, node)
	}
}

// launch starts the members, with ns1 as the primary, and then an outside secondary of each kind.
func (e *estate) launch(kinds ...harness.Kind) {
	var notify []string
	for i, kind := range kinds {
		e.outside = append(e.outside, e.NewMachine(4+i))
		e.outside[i].Name = string(kind)
		notify = append(notify, fmt.Sprintf("{to: %q}", e.outside[i].Addr))
	}
	peers := "transfer: {notify: [" + strings.Join(notify, ", ") + "]}"
	e.Clone.Replace("geodns.yaml", "dnssec: on}", "dnssec: on, "+peers+"}")
	e.Clone.Replace("geodns.yaml", "{alias: inherit}", "{alias: inherit, transfer: {notify: []}}")
	e.Push()
	e.Install(e.Members...)
	for _, m := range e.Members {
		m.Launch()
	}
	for _, m := range e.Members {
		m.AwaitStart()
	}
	e.makePrimary(e.Members[0])
	for _, zone := range e.domains {
		e.await(func() error { return expect(e.Members[0], zone, e.lon, e.nyc) })
	}
	for i, kind := range kinds {
		e.outside[i].LaunchServer(e.configure(kind, e.outside[i]))
	}
	e.awaitAll("", e.lon, e.nyc)
	if len(e.Members) > 1 { // a successor needs the keys
		e.Members[0].MustRun("status", "--wait-safe=2m")
	}
}

func (e *estate) makePrimary(m *harness.Machine) {
	if len(e.Members) == 3 && len(e.Running()) == 3 {
		e.AwaitProtected()
	}
	if len(e.Members) > 1 {
		e.await(func() error { _, err := m.Run("promote"); return err }) // it must first hear the others, or find them silent
		e.AwaitPrimary()
	}
	if len(e.Running()) == 3 {
		e.AwaitProtected()
	}
}

// configure returns a secondary of all domains, which knows each member as a primary.
func (e *estate) configure(kind harness.Kind, m *harness.Machine) thirdparty.Server {
	var names, addresses []string
	var remotes, requests, zones string
	for _, member := range e.Members {
		names = append(names, member.Name)
		addresses = append(addresses, member.Addr)
		remotes += fmt.Sprintf("  - id: %s\n    address: %s\n", member.Name, member.Addr)
		requests += fmt.Sprintf(" request-xfr: %s NOKEY\n allow-notify: %[1]s NOKEY\n", member.Addr)
	}
	for _, zone := range e.domains {
		zones += map[harness.Kind]string{
			harness.BIND: fmt.Sprintf("zone %q { type secondary; primaries { %s; }; };\n", zone, strings.Join(addresses, "; ")),
			harness.NSD:  "zone:\n name: " + zone + "\n" + requests,
			harness.Knot: fmt.Sprintf("  - domain: %s\n    storage: %s\n    master: [%s]\n    acl: members\n", zone, m.Dir, strings.Join(names, ", ")),
		}[kind]
	}
	listen := []string{m.Addr}
	switch kind {
	case harness.BIND:
		return thirdparty.BIND{Dir: m.Dir, Listen: listen, Options: "notify no; try-tcp-refresh no;", Config: zones}
	case harness.NSD:
		return thirdparty.NSD{Dir: m.Dir, Listen: listen, Config: zones}
	}
	acl := "acl:\n  - id: members\n    address: 10.0.0.0/8\n    action: notify\n"
	return thirdparty.Knot{Dir: m.Dir, Listen: listen, Config: "remote:\n" + remotes + acl + "zone:\n" + zones}
}

// commit pushes the clone's changes, and lets the running members pull them.
func (e *estate) commit() {
	e.t.Helper()
	e.Push()
	e.Pull()
}

func (e *estate) await(check func() error) {
	e.t.Helper()
	if err := harness.Retry(patience, 50*time.Millisecond, check); err != nil {
		e.t.Fatal(err)
	}
}

// awaitAll waits until all running servers give a label, such as "imap.", exactly some addresses in both domains.
func (e *estate) awaitAll(label string, want ...string) {
	e.t.Helper()
	e.awaitOn(slices.Concat(e.Running(), e.outside), label, want...)
}

func (e *estate) awaitOn(servers []*harness.Machine, label string, want ...string) {
	e.t.Helper()
	for _, m := range servers {
		for _, zone := range []string{signed, unsigned} {
			e.await(func() error { return expect(m, label+zone, want...) })
		}
	}
}

func ask(m *harness.Machine, name string, t uint16) ([]dns.RR, error) {
	r, _, err := new(dns.Client).Exchange(new(dns.Msg).SetQuestion(name+".", t).SetEdns0(1232, true), m.Addr+":53")
	if err != nil {
		return nil, err
	}
	return r.Answer, nil
}

// lookUp returns a name's sorted addresses. Their TTL must be at most the policy's, and those in the zone signed must be validly signed.
func lookUp(m *harness.Machine, name string) (addresses []string, err error) {
	answer, err := ask(m, name, dns.TypeA)
	var set []dns.RR
	for _, rr := range answer {
		if a, ok := rr.(*dns.A); ok {
			set = append(set, a)
			addresses = append(addresses, a.A.String())
		}
		if rr.Header().Ttl > 30 {
			return nil, fmt.Errorf("%s gives %s, want a TTL of at most 30", m, rr)
		}
	}
	slices.Sort(addresses)
	if err != nil || set == nil || !strings.HasSuffix(name, signed) {
		return addresses, err
	}
	keys, err := ask(m, signed, dns.TypeDNSKEY)
	signature, isSigned := answer[len(answer)-1].(*dns.RRSIG)
	verifies := func(rr dns.RR) bool { key, ok := rr.(*dns.DNSKEY); return ok && signature.Verify(key, set) == nil }
	if err == nil && (!isSigned || !slices.ContainsFunc(keys, verifies)) {
		err = fmt.Errorf("%s gives %v, want a valid signature", m, answer)
	}
	return addresses, err
}

func expect(m *harness.Machine, name string, want ...string) error {
	got, err := lookUp(m, name)
	if want = slices.Sorted(slices.Values(want)); err == nil && !slices.Equal(got, want) {
		err = fmt.Errorf("%s gives %q for %s, want %q", m, got, name, want)
	}
	return err
}

// listSerials returns the versions that a server has stored of a zone.
func (e *estate) listSerials(m *harness.Machine, zone string) (serials []uint32) {
	e.t.Helper()
	var h control.History
	if err := json.Unmarshal([]byte(m.MustRun("zone", "history", zone, "--local", "-n", "1000", "-o", "json")), &h); err != nil {
		e.t.Fatal(err)
	}
	for _, v := range h.Versions {
		serials = append(serials, v.Serial)
	}
	return serials
}

// watchVersions returns a function that fails the test if a version that m has stored since gives one of some addresses to a label.
func (e *estate) watchVersions(m *harness.Machine, zones ...string) (forbid func(label string, addresses ...string)) {
	known := map[string][]uint32{}
	for _, zone := range zones {
		known[zone] = e.listSerials(m, zone)
	}
	return func(label string, addresses ...string) {
		e.t.Helper()
		for zone, old := range known {
			for _, serial := range e.listSerials(m, zone) {
				if slices.Contains(old, serial) {
					continue
				}
				got := e.readVersion(m, zone, serial, label+zone+".")
				if got == nil || slices.ContainsFunc(addresses, func(a string) bool { return slices.Contains(got, a) }) {
					e.t.Errorf("version %d of %s gives %q to %s, want addresses other than %q", serial, zone, got, label+zone, addresses)
				}
			}
		}
	}
}

func (e *estate) readVersion(m *harness.Machine, zone string, serial uint32, name string) (addresses []string) {
	e.t.Helper()
	parser := dns.NewZoneParser(strings.NewReader(m.MustRun("zone", "export", zone, "--all", "--serial", fmt.Sprint(serial))), zone+".", "")
	for rr, ok := parser.Next(); ok; rr, ok = parser.Next() {
		if a, isAddress := rr.(*dns.A); isAddress && a.Hdr.Name == name {
			addresses = append(addresses, a.A.String())
		}
	}
	if err := parser.Err(); err != nil {
		e.t.Fatal(err)
	}
	return addresses
}

// editTargets changes the steered names in both zones that have them.
func (e *estate) editTargets(from, to string) {
	e.Clone.Replace(e.ZoneFile, from, to)
	e.Clone.Replace(fileOf(unsigned), from, to)
}

func (e *estate) switchMailboxes(m *harness.Machine, site string) {
	e.t.Helper()
	m.MustRun("failback", "box."+subzone, "--to", site)
	m.MustRun("failback", "box."+unsigned, "--to", site)
}

// requireText fails the test unless the output of a command has all parts.
func requireText(t *testing.T, command, got string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), part) {
			t.Errorf("%s printed:\n%s\nwant %q", command, got, part)
		}
	}
}

func describeResult(out string, err error) string { return cmp.Or(out, fmt.Sprint(err)) }

func readStatus(m *harness.Machine) (s control.Status, err error) {
	body, err := m.Get("status")
	return s, cmp.Or(err, json.Unmarshal(body, &s))
}
