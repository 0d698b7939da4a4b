package nodes

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// steadyTiming tolerates a two-second stall. With failback=manual, one false alarm would move a
// name permanently.
const steadyTiming = "every=800ms; timeout=800ms; fall=3; rise=2"

// The time limits documented in docs/fleet.md, calculated for steadyTiming.
const (
	deadStep          = (3*800 + 800 + 100) * time.Millisecond
	deadStepFollowing = deadStep + time.Second
	deadStepAlone     = deadStep + 6*time.Second
	afterDecision     = 2 * time.Second
	afterPartition    = 6 * time.Second
)

// trio is three sites with a name server each: the primary ns1 at lon, ns2 at nyc and ns3
// at tyo. A client at each site queries its server all the time and logs every answer.
type trio struct {
	*region
	tyo         *site
	three       *nameServer
	secondaries []*nameServer

	logs      map[query]*watcher
	fleet     fleet
	fleetFile string
}

// query identifies a name queried on one server.
type query struct {
	server *nameServer
	name   string
}

// newTrio configures the servers, and starts the nodes of each site.
func newTrio(t *testing.T) *trio {
	needsNamespaces(t)
	x := &trio{region: newRegion(t), logs: map[query]*watcher{}}
	x.three = x.addSite()
	x.tyo, x.secondaries, x.dir = x.three.site, x.servers[1:], x.one.Dir
	x.fleet, x.fleetFile = fleet{WebPort: x.port + 1, AgentPort: x.port + 2}, filepath.Join(t.TempDir(), "fleet")
	x.save()
	for _, n := range x.servers {
		cmd := command{name: "env", args: []string{envFleet + "=" + x.fleetFile, os.Args[0]}}
		(&node{t: t, addr: n.site.at(10), port: x.fleet.WebPort, at: n.site, cmd: cmd}).boot()
	}
	x.assign(xfer, x.one, x.two, x.three)
	return x
}

// assign configures a primary and its secondaries. grant is the key in transfer.decisions, if any.
func (x *trio) assign(grant string, primary *nameServer, secondaries ...*nameServer) {
	var notify []string
	for _, n := range secondaries {
		notify = append(notify, fmt.Sprintf("{to: %q, key: xfer.}", n.addr))
		n.configure(x.region, fmt.Sprintf("identity: {id-server: %s}\nsecondary: [{zone: cluster.example, primaries: [%q], key: xfer.}]\n", x.id(n), primary.addr))
	}
	primary.configure(x.region, fmt.Sprintf(`identity: {id-server: %s}
transfer:
  allow: ["key:xfer."]
  notify: [%s]
  decisions: [%s]
`, x.id(primary), strings.Join(notify, ", "), grant))
}

// steered returns the records of a name with a policy, and with the same nodes at each site.
func steered(name, policy string, lasts ...int) string {
	text := fmt.Sprintf("%s._steer TXT \"v=steer2; %s\"\n", name, policy)
	for _, last := range lasts {
		text += fmt.Sprintf("%[1]s 30 A LON.%[2]d\n%[1]s 30 A NYC.%[2]d\n%[1]s 30 A TYO.%[2]d\n", name, last)
	}
	return text
}

// The policies of most drills.
const (
	automatic = "policy=failover; order=lon,nyc,tyo; check=web"
	manual    = automatic + "; failback=manual"
	leadSelf  = manual + "; lead=self"
)

const threeSites = `lon._site TXT "v=site1; net=LON.0/24; at=51.51,-0.13"
nyc._site TXT "v=site1; net=NYC.0/24; at=40.71,-74.01"
tyo._site TXT "v=site1; net=TYO.0/24; at=35.68,139.69"
`

// writeZone writes the primary's zone, and adds the check "web".
func (x *trio) writeZone(records ...string) {
	text := strings.Join(records, "") + fmt.Sprintf("web._check TXT \"v=check1; type=http; port=%d; path=/healthz; TIMING\"\n", x.fleet.WebPort)
	x.zone(strings.NewReplacer("LON", x.lon.prefix, "NYC", x.nyc.prefix, "TYO", x.tyo.prefix, "TIMING", steadyTiming).Replace(text))
}

func (x *trio) boot() {
	x.t.Helper()
	for _, n := range x.servers {
		n.Start()
	}
}

// start boots the servers, waits until they are in sync, and starts recording answers for the given
// names.
func (x *trio) start(names ...string) {
	x.t.Helper()
	x.boot()
	x.settle(x.servers...)
	x.record(names...)
	x.flush(x.servers...)
}

// record starts recording every server's answers for the given names.
func (x *trio) record(names ...string) {
	for _, n := range x.servers {
		for _, name := range names {
			x.logs[query{n, name}] = observe(x.t, n.site.dial(n.addr, n.site.at(14)), name+"."+origin, dns.TypeA, trioGap)
		}
	}
}

// finish stops the servers that are running.
func (x *trio) finish() {
	x.t.Helper()
	for _, n := range x.servers {
		if n.Group != 0 {
			n.Stop()
		}
	}
}

// fail makes exactly the given nodes return HTTP 500 simultaneously, and returns the time of the
// change.
func (x *trio) fail(nodes ...netip.Addr) time.Time {
	x.fleet.Failing = nodes
	return x.save()
}

// blackout takes London down, including its name server, and returns the time of the failure.
func (x *trio) blackout() time.Time {
	x.one.Kill()
	return x.cut()
}

// loseStore deletes the store of a stopped server, and the files that it would be repaired from.
func (n *nameServer) loseStore() {
	n.t.Helper()
	files, _ := filepath.Glob(filepath.Join(n.Dir, "geodns.db*"))
	run(n.t, "rm", append([]string{"-r"}, files...)...)
}

// serial returns the serial of the zone, once the server has it.
func (n *nameServer) serial() uint32 {
	n.t.Helper()
	w := n.watch(origin, dns.TypeSOA, 14)
	defer w.stop()
	return w.until("is served", time.Time{}, serving).serial
}

// settle waits until nothing is left that could change an answer: all nodes are up, all
// decisions are published, and the servers have the same version.
func (x *trio) settle(servers ...*nameServer) {
	x.t.Helper()
	x.shows(`[1-9]\d* up, 0 down, 0 unknown`, servers...)
	x.inSync(servers...)
}

// inSync waits until the other servers follow the first one and have its version.
func (x *trio) inSync(servers ...*nameServer) {
	x.t.Helper()
	pending := regexp.MustCompile("waiting for the primary|reporting this decision|primary unreachable")
	for _, n := range servers[1:] {
		x.eventuallyPrints(x.id(n)+" follows its primary", func() bool {
			status, _ := n.try("status", "--all")
			return !pending.Match(status) && n.serial() == servers[0].serial()
		})
	}
	x.flush(servers...)
}

// flush waits for a new answer in each of the given servers' logs.
func (x *trio) flush(servers ...*nameServer) {
	x.t.Helper()
	now := time.Now()
	for q, w := range x.logs {
		if slices.Contains(servers, q.server) {
			w.until("is answered by "+x.id(q.server), now, func(*sighting) bool { return true })
		}
	}
}

// place returns the sites in an answer, such as "lon" or "lon+nyc". Other addresses are returned
// unchanged. For an answer without addresses, it returns the response code.
func (x *trio) place(s *sighting) string {
	if len(s.addrs) == 0 {
		return dns.RcodeToString[s.rcode]
	}
	var places []string
	for _, a := range s.addrs {
		place := a.String()
		for i, name := range []string{"lon", "nyc", "tyo"} {
			if strings.HasPrefix(place, x.servers[i].site.prefix+".") {
				place = name
			}
		}
		places = append(places, place)
	}
	slices.Sort(places)
	return strings.Join(slices.Compact(places), "+")
}

// reaches waits until all servers return the given site for a name, and returns how long the
// slowest took.
func (x *trio) reaches(name, place string, since time.Time, servers ...*nameServer) (took time.Duration) {
	x.t.Helper()
	for _, n := range servers {
		s := x.logs[query{n, name}].until("names "+place+" on "+x.id(n), since, func(s *sighting) bool { return x.place(s) == place })
		took = max(took, s.got.Sub(since))
	}
	return took
}

// went checks each server's answer history for a name. The sequence of sites, with repeats
// collapsed, must match a regular expression such as "lon nyc".
func (x *trio) went(name, pattern string, servers ...*nameServer) {
	x.t.Helper()
	for _, n := range servers {
		var path, changes []string
		for _, s := range x.logs[query{n, name}].sightings() {
			if place := x.place(&s); len(path) == 0 || place != path[len(path)-1] {
				path, changes = append(path, place), append(changes, place+" at "+s.got.Format("15:04:05.000"))
			}
		}
		if !regexp.MustCompile("^(" + pattern + ")$").MatchString(strings.Join(path, " ")) {
			x.t.Errorf("%s answered %s with %s; want %s", x.id(n), name, strings.Join(changes, ", "), pattern)
		}
	}
}

// failback runs the failback command on the first server, and waits until all servers have applied
// it.
func (x *trio) failback(name, to string, servers ...*nameServer) time.Duration {
	x.t.Helper()
	at := time.Now()
	servers[0].MustRun("failback", name+"."+origin, "--to", to)
	return x.reaches(name, to, at, servers...)
}
