package aliases

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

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
	signed   = "example.org"
	unsigned = "example.net"
	// subzone has steered names for both domains. Only geodns serves it.
	subzone = "lb.example.org"

	// apology is the address in empty=.
	apology = "192.0.2.99"
	// timing changes no verdict during a stall of two seconds.
	timing = "every=800ms; timeout=800ms; fall=3; rise=2; flaky=report"
	// patience covers the end of a cascade. Late replies after a cut can start one, for an ALIAS or its target alone.
	patience = 5 * time.Minute
)

var (
	domains = []string{signed, unsigned}
	zones   = []string{signed, unsigned, subzone}
	sites   = []string{"lon", "nyc"}
)

// label is the first label of a steered name. Each zone has all of them.
type label string

const (
	roundRobin label = "pool"
	nearest    label = "near"
	withEmpty  label = "door"
	automatic  label = "auto"
	staying    label = "stay"
	manual     label = "box"
)

// labels ends with the manual failover.
var labels = []label{roundRobin, nearest, withEmpty, automatic, staying, manual}

var policies = map[label]string{
	roundRobin: "policy=all",
	nearest:    "policy=nearest; map=world",
	withEmpty:  "empty=" + apology,
	automatic:  "policy=failover; order=lon,nyc",
	staying:    "policy=failover; order=lon,nyc; failback=manual; lead=self",
	manual:     "policy=failover; order=lon,nyc; failover=manual",
}

// steered is a name with a policy.
type steered struct {
	label label
	zone  string
}

func (s steered) String() string { return string(s.label) + "." + s.zone }

type alias struct {
	name   string
	target steered
}

func (a alias) record() string { return fmt.Sprintf("%s. ALIAS %s.\n", a.name, a.target) }

// layout is what differs between estates.
type layout struct {
	members int
	outside []harness.Kind
	// bare has the targets of the two bare domains.
	bare [2]steered
	// web is probed by HTTP, under each name. The other labels share a TCP check.
	web label
	// setting is a part of each domain's entry in geodns.yaml, with a final comma.
	setting string
}

// estate is two or three members, their outside secondaries, and nodes in London and New York.
type estate struct {
	*harness.Fleet
	*watcher
	t       *testing.T
	outside []*harness.Machine
	// aliases begins with the two bare domains.
	aliases []alias
	// lon and nyc are nodes of all steered names. spare is a second node in New York, for those in withSpare.
	lon, nyc, spare string
	withSpare       map[label]bool
	clients         []string          // one that is nearest to each of sites
	stops           map[string]func() // of the running nodes
	drained         map[string]bool   // by site
	active          map[string]string // the site of each zone's manual failover
	disorder
}

// newEstate writes the files, and starts the nodes.
func newEstate(t *testing.T, l layout) *estate {
	e := &estate{
		Fleet: harness.NewFleetOf(t, target, subzone, l.members, ""), t: t, withSpare: map[label]bool{roundRobin: true, automatic: true},
		stops: map[string]func(){}, drained: map[string]bool{}, active: map[string]string{},
	}
	e.lon, e.nyc, e.spare = e.addAddress(11, 1), e.addAddress(12, 1), e.addAddress(12, 2)
	e.clients = []string{e.addAddress(21, 1), e.addAddress(22, 1)}
	e.watcher = newWatcher(t, e.clients[0])
	e.startNodes(e.lon, e.nyc, e.spare)

	var notify []string
	for i, kind := range l.outside {
		e.outside = append(e.outside, e.NewMachine(4+i))
		e.outside[i].Name = string(kind)
		notify = append(notify, fmt.Sprintf("{to: %q}", e.outside[i].Addr))
	}
	entry := l.setting + "transfer: {allow: [10.0.0.0/8], notify: [" + strings.Join(notify, ", ") + "]}"
	e.Clone.Set("probe-allow: [10.0.0.0/8]", fmt.Sprintf("zone: {%s: {dnssec: on, %s}, %s: {%[2]s}}", signed, entry, unsigned),
		"start-wait: 30s") // on a busy machine, a member must not start unheard
	for i, domain := range domains {
		e.aliases = append(e.aliases, alias{domain, l.bare[i]})
	}
	e.writeZones(l.web)
	return e
}

func fileOf(zone string) string { return "zones/" + zone + ".zone" }

func (e *estate) writeZones(web label) {
	var delegation string
	for _, m := range e.Members {
		delegation += fmt.Sprintf("%[1]s. NS %[2]s.%[1]s.\n%[2]s.%[1]s. A %[3]s\n", subzone, m.Name, m.Addr)
	}
	const provider = "@ NS ns.provider.example.\n"
	servers := map[string]string{signed: provider + delegation, unsigned: provider, subzone: delegation}
	for _, zone := range zones {
		e.active[zone] = "lon"
		e.Clone.Write(fileOf(zone), "$TTL 30\n@ SOA ns1."+subzone+". hostmaster 1 3600 600 1209600 60\n"+servers[zone]+e.declare(web))
	}
	for i, domain := range domains {
		e.Clone.Append(fileOf(domain), e.aliases[i].record())
		for _, l := range labels {
			e.addAlias(domain, "to-"+string(l), steered{l, domain})
			e.addAlias(domain, "far-"+string(l), steered{l, subzone})
		}
	}
}

// declare returns the steered names of a zone.
func (e *estate) declare(web label) string {
	text := fmt.Sprintf(`lon._site TXT "v=site1; net=10.%[1]d.11.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=10.%[1]d.12.0/24; at=40.71,-74.01"
east.world._map TXT "v=map1; order=lon,nyc; net=10.%[1]d.21.0/24"
west.world._map TXT "v=map1; order=nyc,lon; net=10.%[1]d.22.0/24"
port._check TXT "v=check2; type=tcp; port=80; %[2]s"
page._check TXT "v=check2; type=http; %[2]s"
`, e.Network, timing)
	for _, l := range labels {
		for _, node := range e.listNodes(l) {
			text += fmt.Sprintf("%s A %s\n", l, node)
		}
		check := "port"
		if l == web {
			check = "page"
		}
		text += fmt.Sprintf("%s._steer TXT \"v=steer2; %s; check=%s\"\n", l, policies[l], check)
	}
	return text
}

func (e *estate) addAlias(domain, owner string, to steered) alias {
	a := alias{owner + "." + domain, to}
	e.aliases = append(e.aliases, a)
	e.Clone.Append(fileOf(domain), a.record())
	return a
}

// listAliases returns the ALIASes of a steered name.
func (e *estate) listAliases(of steered) []alias {
	return slices.DeleteFunc(slices.Clone(e.aliases), func(a alias) bool { return a.target != of })
}

func (e *estate) addAddress(site, host int) string {
	harness.MustRun(e.t, "ip", "address", "add", e.Address(site, host)+"/32", "dev", "lo")
	return e.Address(site, host)
}

// listNodes returns the sorted addresses that plain DNS would give.
func (e *estate) listNodes(l label) []string {
	if e.withSpare[l] {
		return []string{e.lon, e.nyc, e.spare}
	}
	return []string{e.lon, e.nyc}
}

func (e *estate) siteOf(node string) string {
	if node == e.lon {
		return "lon"
	}
	return "nyc"
}

// nodesAt returns a site's nodes, of which the first has its mailboxes.
func (e *estate) nodesAt(site string) []string {
	if site == "lon" {
		return []string{e.lon}
	}
	return []string{e.nyc, e.spare}
}

func (e *estate) isRunning(node string) bool { return e.stops[node] != nil }

func (e *estate) startNodes(nodes ...string) {
	for _, node := range nodes {
		e.stops[node] = e.ServeWeb(node)
	}
}

func (e *estate) stopNodes(nodes ...string) {
	for _, node := range nodes {
		e.stops[node]()
		delete(e.stops, node)
	}
}

// launch starts all servers, with ns1 as the primary, and returns when each answers for both domains.
func (e *estate) launch() {
	e.Push()
	e.Install(e.Members...)
	for _, m := range e.Members {
		m.Launch()
	}
	for _, m := range e.Members {
		m.AwaitStart()
	}
	e.promote(e.Members[0])
	for _, domain := range domains {
		e.await(func() error {
			return e.Members[0].Expect("to-pool."+domain, strings.Join(e.listNodes(roundRobin), " "))
		})
	}
	e.await(func() error { return e.trustKeys(e.Members[0]) })
	for _, m := range e.outside {
		m.LaunchServer(e.configure(m))
	}
	for _, m := range e.servers() {
		for _, a := range e.aliases {
			e.await(func() error { _, err := e.lookUp(m, e.clients[0], a.name); return err })
		}
	}
	e.Members[0].MustRun("status", "--wait-safe=2m") // a successor needs the keys
}

// servers returns the running members, and the outside secondaries.
func (e *estate) servers() []*harness.Machine { return slices.Concat(e.Running(), e.outside) }

func (e *estate) promote(m *harness.Machine) {
	e.t.Helper()
	if len(e.Running()) == 3 {
		e.AwaitProtected()
	}
	e.await(func() error { _, err := m.Run("promote"); return err }) // it must first hear the others, or find them silent
	e.awaitRoles()
}

// awaitRoles notes who is the primary, once the members agree. A whole fleet must also be ready for a takeover.
func (e *estate) awaitRoles() {
	e.t.Helper()
	if len(e.Running()) == 3 {
		e.primary = e.AwaitProtected()
	} else {
		e.primary = e.AwaitPrimary()
	}
}

// configure returns a secondary of both domains, which knows each member as a primary.
func (e *estate) configure(m *harness.Machine) thirdparty.Server {
	var names, addresses []string
	var remotes, requests, entries string
	for _, member := range e.Members {
		names = append(names, member.Name)
		addresses = append(addresses, member.Addr)
		remotes += fmt.Sprintf("  - id: %s\n    address: %s\n", member.Name, member.Addr)
		requests += fmt.Sprintf(" request-xfr: %s NOKEY\n allow-notify: %[1]s NOKEY\n", member.Addr)
	}
	kind, listen := harness.Kind(m.Name), []string{m.Addr}
	for _, zone := range domains {
		entries += map[harness.Kind]string{
			harness.BIND: fmt.Sprintf("zone %q { type secondary; primaries { %s; }; };\n", zone, strings.Join(addresses, "; ")),
			harness.NSD:  "zone:\n name: " + zone + "\n" + requests,
			harness.Knot: fmt.Sprintf("  - domain: %s\n    storage: %s\n    master: [%s]\n    acl: members\n", zone, m.Dir, strings.Join(names, ", ")),
		}[kind]
	}
	switch kind {
	case harness.BIND:
		return thirdparty.BIND{Dir: m.Dir, Listen: listen, Options: "notify no; try-tcp-refresh no;", Config: entries}
	case harness.NSD:
		return thirdparty.NSD{Dir: m.Dir, Listen: listen, Config: entries}
	}
	acl := "acl:\n  - id: members\n    address: 10.0.0.0/8\n    action: notify\n"
	return thirdparty.Knot{Dir: m.Dir, Listen: listen, Config: "remote:\n" + remotes + acl + "zone:\n" + entries}
}

// await ends the test if check does not pass in time, or if the watcher has seen a wrong answer.
func (e *estate) await(check func() error) {
	e.t.Helper()
	var err error
	harness.Within(patience, 100*time.Millisecond, func() bool {
		err = check()
		return err == nil || e.t.Failed()
	})
	if e.t.Failed() {
		e.t.FailNow()
	}
	if err != nil {
		e.t.Fatal(err)
	}
}
