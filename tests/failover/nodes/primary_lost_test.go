package nodes

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"geodns/tests/harness"
)

// settled is the deadline for all servers to agree after a site recovers.
const settled = 5 * time.Second

// alone is the deadline for a secondary to detect that its primary is lost.
var alone = 6*time.Second + promise

// commanded is the deadline for a command to reach a secondary.
const commanded = time.Second

// lostPrimary is cluster 3: a primary, a secondary, nodes at both sites, and clients that query
// both servers continuously.
type lostPrimary struct {
	*region
	lonDB, nycDB *database
	fourth       *node // in New York

	at map[string]*watcher // keyed by server and query
	// begin is when the watchers started, and restarted is when the secondary was restarted.
	begin, restarted time.Time
}

const (
	// shortZone has a short SOA expire time.
	shortZone = "short.example."
	// selfZone holds a failover with lead=self. It is a separate zone so that its frequent polling
	// of the primary does not help the other names.
	selfZone = "alone.example."
)

func newLostPrimary(t *testing.T) *lostPrimary {
	x := &lostPrimary{region: newRegion(t), at: map[string]*watcher{}}
	lon, nyc := x.lon, x.nyc
	for _, last := range []int{10, 11} {
		x.web(lon.at(last), lon)
	}
	for _, last := range []int{10, 11, 12} {
		x.web(nyc.at(last), nyc)
	}
	x.fourth = x.web(nyc.at(15), nyc)
	files := emptyDatabase(t)
	x.lonDB, x.nycDB = x.databaseAt(lon.at(13), files, lon), x.databaseAt(nyc.at(13), files, nyc)
	x.nycDB.readOnly(true)

	x.one.configure(x.region, fmt.Sprintf("transfer: {allow: [\"key:xfer.\"], notify: [{to: \"%s\", key: xfer.}]}\n", x.two.addr))
	x.two.configure(x.region, fmt.Sprintf(`secondary:
  - {zone: cluster.example, primaries: ["%[1]s"], key: xfer.}
  - {zone: alone.example, primaries: ["%[1]s"], key: xfer.}
  - {zone: short.example, primaries: ["%[1]s"], key: xfer.}
`, x.one.addr))
	x.writeZone("")
	write(t, filepath.Join(x.one.Dir, "zones"), "short.example.zone", `$ORIGIN short.example.
@ 60 SOA ns1.cluster.example. hostmaster.cluster.example. 1 1 1 5 60
@ 60 NS  ns1.cluster.example.
`)
	write(t, filepath.Join(x.one.Dir, "zones"), "alone.example.zone", strings.NewReplacer("LON", lon.prefix, "NYC", nyc.prefix).Replace(`$ORIGIN alone.example.
@ 60 SOA ns1.cluster.example. hostmaster.cluster.example. 1 3600 600 604800 60
@ 60 NS  ns1.cluster.example.
@ 60 A   LON.10
@ 60 A   NYC.10
_steer 60 TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; lead=self; check=web; with=cluster.example."
`))
	x.one.Start()
	x.two.Start()
	return x
}

// writeZone writes the primary's zone with extra records. Its SOA makes secondaries wait ten
// minutes between polls.
func (x *lostPrimary) writeZone(more string) {
	x.t.Helper()
	x.cluster.dir = x.one.Dir
	x.zone(strings.NewReplacer("LON", x.lon.prefix, "NYC", x.nyc.prefix).Replace(`
www 30 A LON.10
www 30 A LON.11
www 30 A NYC.10
www 30 A NYC.11
www 30 A NYC.12
www 30 A NYC.15
order 30 A LON.10
order 30 A NYC.10
moved 30 A LON.10
moved 30 A NYC.10
held 30 A LON.10
held 30 A NYC.10
db   30 A LON.13
db   30 A NYC.13
lon._site  TXT "v=site1; net=LON.0/24; at=51.51,-0.13"
nyc._site  TXT "v=site1; net=NYC.0/24; at=40.71,-74.01"
lon2._node TXT "v=node2; addr=LON.11"
nyc2._node TXT "v=node2; addr=NYC.11"
nyc3._node TXT "v=node2; addr=NYC.12"
web._check TXT "v=check2; type=http; port=PORT; path=/healthz; TIMING"
db._check  TXT "v=check2; type=mysql; port=PORT; use=db; role=writable; SLOWER"
www._steer   TXT "v=steer2; policy=nearest; check=web"
order._steer TXT "v=steer2; policy=failover; order=lon,nyc; check=web"
moved._steer TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web"
held._steer  TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=web"
db._steer    TXT "v=steer2; policy=failover; order=lon,nyc; failback=manual; check=db"
`) + more)
}

// lostNames returns the names to query on both servers.
func lostNames() map[string]string {
	names := map[string]string{"self": selfZone}
	for _, name := range []string{"www", "order", "moved", "held", "db", "late"} {
		names[name] = name + "." + origin
	}
	return names
}

// observe starts querying a server.
func (x *lostPrimary) observe(n *nameServer) {
	x.t.Helper()
	where := "one "
	if n == x.two {
		where = "two "
		x.at[where+"far"] = n.watch("www."+origin, dns.TypeA, traveller)
		x.at[where+"short"] = n.watch(shortZone, dns.TypeSOA, 14)
	}
	x.at[where+"serial"] = n.watch(origin, dns.TypeSOA, 14)
	for who, name := range lostNames() {
		x.at[where+who] = n.watch(name, dns.TypeA, 14)
	}
}

// until waits until the given watchers get a matching answer, and returns the elapsed time.
func (x *lostPrimary) until(since time.Time, what string, is func(*sighting) bool, who ...string) time.Duration {
	x.t.Helper()
	var took time.Duration
	for _, name := range who {
		took = max(took, x.at[name].until(what, since, is).got.Sub(since))
	}
	return took.Round(time.Millisecond)
}

// tells waits until a server's status lists these drains.
func (x *lostPrimary) tells(n *nameServer, want map[string]bool) {
	x.t.Helper()
	var got map[string]bool
	shown := func() bool {
		got = n.drains()
		return maps.Equal(got, want)
	}
	if !harness.Within(patience, 20*time.Millisecond, shown) {
		x.t.Errorf("the status of %s has the drains %v (true: the primary's), want %v", n.addr, got, want)
	}
}

// of matches answers with exactly the given addresses at a site.
func of(s *site, lasts ...int) func(*sighting) bool { return only(s.all(lasts...)...) }

func serving(s *sighting) bool { return s.rcode == dns.RcodeSuccess && s.serial != 0 }

// Cluster 3: the primary's site is cut off. The secondary keeps answering, probing and steering,
// even after a crash. When the site recovers, the servers agree within five seconds.
func TestPrimaryLost(t *testing.T) {
	t.Parallel()
	needsNamespaces(t)
	x := newLostPrimary(t)
	x.begin = time.Now()
	x.observe(x.one)
	x.observe(x.two)
	// The initial transfer may still be in progress.
	x.begin = x.at["two short"].until("is served", x.begin, serving).got
	x.reached()
	cut := x.alone()
	x.apart(cut)
	x.crashed(cut)
	x.changed()
	x.returned(cut)
	x.one.Stop()
	x.two.Stop()
}

// reached checks that the secondary applies a drain and a failover requested on the primary.
func (x *lostPrimary) reached() {
	x.t.Helper()
	for _, name := range []string{"order", "moved", "held", "self"} {
		x.until(x.begin, "names London's node", of(x.lon, 10), "one "+name, "two "+name)
	}
	x.until(x.begin, "names London's database", of(x.lon, 13), "one db", "two db")
	x.until(x.begin, "names New York's nodes", of(x.nyc, 10, 11, 12, 15), "two www")
	x.until(x.begin, "names London's nodes", of(x.lon, 10, 11), "one www", "two far")

	since := time.Now()
	x.one.MustRun("drain", "nyc3", "--for", "10m")
	figure(x.t, "a drain reached the secondary", x.until(since, "names all but the drained one", of(x.nyc, 10, 11, 15), "two www"), commanded)
	since = time.Now()
	x.one.MustRun("failback", "moved."+origin, "--to", "nyc")
	figure(x.t, "a failover reached the secondary", x.until(since, "names New York's node", of(x.nyc, 10), "one moved", "two moved"), commanded)
	since = time.Now()
	x.one.MustRun("drain", "nyc2", "--for", "10s")
	figure(x.t, "another drain reached the secondary", x.until(since, "names those that are not drained", of(x.nyc, 10, 15), "two www"), commanded)
	x.tells(x.two, map[string]bool{"nyc2": true, "nyc3": true})
}

// alone cuts off the primary's site. Each server uses its own probe results, while manual failovers
// keep the primary's last decision.
func (x *lostPrimary) alone() (cut time.Time) {
	x.t.Helper()
	cut = x.cut()
	figure(x.t, "the secondary dropped London's nodes", x.until(cut, "names New York's nodes", func(s *sighting) bool { return s.has(x.nyc.at(10)) }, "two far"), promise)
	figure(x.t, "the secondary failed over", x.until(cut, "names New York's node", of(x.nyc, 10), "two order"), promise)
	figure(x.t, "the primary's failover that an operator had turned", x.until(cut, "names London's node", of(x.lon, 10), "one moved"), promise)
	figure(x.t, "the failover with lead=self acted alone", x.until(cut, "names New York's node", of(x.nyc, 10), "two self"), alone)
	// The secondary keeps the primary's choice of writer until it considers the primary lost for
	// this zone too.
	x.shows(`held\.cluster.*primary unreachable`, x.two)
	promoted := x.nycDB.readOnly(false)
	figure(x.t, "the promoted database was answered", x.until(promoted, "names New York's database", of(x.nyc, 13), "two db"), slowerPromise)
	return cut
}

// apart checks that, during the partition, the secondary lets the primary's drain expire and
// accepts local commands.
func (x *lostPrimary) apart(cut time.Time) {
	x.t.Helper()
	x.until(cut, "names who is no longer drained: the primary's drain has ended by itself", of(x.nyc, 10, 11, 15), "two www")
	x.tells(x.two, map[string]bool{"nyc3": true})
	since := time.Now()
	x.two.MustRun("drain", "nyc2", "--for", "10m", "--reason", "a command to the secondary")
	figure(x.t, "a drain of the secondary's own", x.until(since, "names who is not drained", of(x.nyc, 10, 15), "two www"), commanded)
	x.tells(x.two, map[string]bool{"nyc2": false, "nyc3": true})
}

// changed runs commands and edits the zone file on the primary during the partition.
func (x *lostPrimary) changed() {
	x.t.Helper()
	since := time.Now()
	x.one.MustRun("undrain", "nyc3")
	x.one.MustRun("drain", "lon2", "--for", "10m")
	x.writeZone("late 30 A 192.0.2.77\n")
	x.until(since, "has what is new", only(netip.MustParseAddr("192.0.2.77")), "one late")
	x.until(since, "names who is not drained", of(x.lon, 10), "one www")
	x.tells(x.one, map[string]bool{"lon2": false})
}

// crashed kills the secondary during the partition. It must restore its state before sending its
// first answer.
func (x *lostPrimary) crashed(cut time.Time) {
	x.t.Helper()
	expired := x.at["two short"].until("has expired", cut, func(s *sighting) bool { return s.rcode == dns.RcodeServerFailure })
	x.t.Logf("a copy with an expiry of 5s was served for %v after the cut", expired.got.Sub(cut).Round(time.Millisecond))
	x.judgeSecondary(cut, expired.got)
	killed := time.Now()
	x.two.Kill()
	x.observe(x.two)
	began := time.Now()
	x.two.Start()
	x.restarted = began
	first := x.until(began, "is answered", func(*sighting) bool { return true }, "two www")
	x.t.Logf("the secondary answered %v after its start", first)
	x.at["two www"].watchFor(moment)
	for name, is := range map[string]func(*sighting) bool{
		"www": of(x.nyc, 10, 15), "far": of(x.nyc, 10, 15), "order": of(x.nyc, 10), "moved": of(x.nyc, 10),
		"held": of(x.lon, 10), "self": of(x.nyc, 10), "db": of(x.nyc, 13),
		"serial": serving,
		"short":  func(s *sighting) bool { return s.rcode == dns.RcodeServerFailure },
	} {
		x.at["two "+name].always(killed, func(s *sighting) string {
			if !is(s) {
				return "after its crash the secondary says something else than before"
			}
			return ""
		})
	}
	x.tells(x.two, map[string]bool{"nyc2": false, "nyc3": true})
	died := x.fourth.kill()
	figure(x.t, "after its crash the secondary steers", x.until(died, "names who lives", of(x.nyc, 10), "two www"), promise)
}

// judgeSecondary checks all of the secondary's answers since the partition began.
func (x *lostPrimary) judgeSecondary(cut, expired time.Time) {
	x.t.Helper()
	var lost []outage
	for _, last := range []int{10, 11} {
		lost = append(lost, outage{node: x.lon.at(last), from: cut})
	}
	for name, w := range x.at {
		if !strings.HasPrefix(name, "two ") {
			continue
		}
		switch strings.TrimPrefix(name, "two ") {
		case "www", "far", "order":
			w.judge(lost, promise)
		case "held", "moved":
			w.stop()
			w.always(cut, func(s *sighting) string {
				if want := map[string]netip.Addr{"two held": x.lon.at(10), "two moved": x.nyc.at(10)}[name]; !only(want)(s) {
					return "a cut-off secondary turned what is the primary's to turn"
				}
				return ""
			})
		case "short":
			w.stop()
			// Allow for the last refresh being up to a second earlier, and for one retry.
			w.always(x.begin, func(s *sighting) string {
				if s.got.Before(cut.Add(either(3*time.Second, 0))) && !serving(s) {
					return "a copy that has not expired is not served"
				}
				if s.asked.After(either(cut.Add(6*time.Second), expired)) && s.rcode != dns.RcodeServerFailure {
					return "a copy that has expired is served"
				}
				return ""
			})
		default:
			w.stop()
		}
		w.always(x.begin, func(s *sighting) string {
			if len(s.addrs) > 1 && name == "two db" {
				return "two writers"
			}
			return ""
		})
	}
}

// returned reconnects the site. Both servers must agree, except for commands run only on the
// secondary.
func (x *lostPrimary) returned(cut time.Time) {
	x.t.Helper()
	moved := x.at["one moved"]
	moved.always(moved.until("names London's node", cut, of(x.lon, 10)).got, func(s *sighting) string {
		if !of(x.lon, 10)(s) {
			return "cut off, the primary answers what it can't see"
		}
		return ""
	})
	// Wait until nothing else can trigger a refresh: the secondary's startup queries have timed
	// out, and the next NOTIFY is seven seconds away.
	time.Sleep(time.Until(x.restarted.Add(9500 * time.Millisecond))) // timers must run out
	mended := x.mend()
	x.t.Logf("London was away for %v", mended.Sub(cut).Round(time.Millisecond))
	figure(x.t, "the expired copy is served", x.until(mended, "is served again", serving, "two short"), settled)
	serials := x.until(mended, "has what came meanwhile", only(netip.MustParseAddr("192.0.2.77")), "two late")
	figure(x.t, "the secondary had what came meanwhile", serials, settled)
	x.agree(mended, "all but the local drain and the writers are the same", func(name string) bool { return name != "www from nyc" && !isDB(name) })
	x.tells(x.two, map[string]bool{"nyc2": false, "lon2": true})

	since := time.Now()
	x.two.MustRun("undrain", "nyc2")
	// Both databases are writable. Each server keeps its previous answer, and neither returns both.
	x.agree(since, "without the local drain all but the writers are the same", func(name string) bool { return !isDB(name) })
	x.lonDB.readOnly(true)
	x.agree(time.Now(), "with one writer everything is the same", func(string) bool { return true })
	x.until(time.Now(), "names the promoted database", of(x.nyc, 13), "one db", "two db")
	for _, who := range []string{"one db", "two db"} {
		x.at[who].stop()
		x.at[who].always(x.begin, func(s *sighting) string {
			if len(s.addrs) > 1 {
				return "two writers"
			}
			return ""
		})
	}
}

func isDB(name string) bool { return strings.HasPrefix(name, "db ") }

// agree waits until both servers give the same answers for the wanted names, and fails if they miss
// the deadline.
func (x *lostPrimary) agree(since time.Time, what string, wanted func(name string) bool) {
	x.t.Helper()
	var differ []string
	var took time.Duration
	if harness.Within(2*patience, 10*time.Millisecond, func() bool {
		one, two := x.answers(x.one), x.answers(x.two)
		took = time.Since(since).Round(time.Millisecond)
		differ = nil
		for name := range one {
			if wanted(name) && one[name] != two[name] {
				differ = append(differ, fmt.Sprintf("%s: %s and %s", name, one[name], two[name]))
			}
		}
		return len(differ) == 0
	}) {
		figure(x.t, what, took, settled)
		return
	}
	slices.Sort(differ)
	x.t.Errorf("not true within %v: %s; the primary and the secondary say\n%s", 2*patience, what, strings.Join(differ, "\n"))
}

// answers returns a server's current answers for all names, for clients at both sites.
func (x *lostPrimary) answers(n *nameServer) map[string]string {
	x.t.Helper()
	list := map[string]string{}
	for _, zone := range []string{origin, selfZone, shortZone} {
		list["serial of "+zone] = x.ask(n, zone, dns.TypeSOA, n.site)
	}
	for who, name := range lostNames() {
		list[who+" from lon"] = x.ask(n, name, dns.TypeA, x.lon)
		list[who+" from nyc"] = x.ask(n, name, dns.TypeA, x.nyc)
	}
	return list
}

// ask sends one query on behalf of a client at a site.
func (x *lostPrimary) ask(n *nameServer, name string, qtype uint16, client *site) string {
	x.t.Helper()
	m := new(dns.Msg)
	m.SetQuestion(name, qtype)
	m.SetEdns0(1232, false)
	m.IsEdns0().Option = append(m.IsEdns0().Option, &dns.EDNS0_SUBNET{
		Code: dns.EDNS0SUBNET, Family: 1, SourceNetmask: 24, Address: client.at(0).AsSlice(),
	})
	conn := n.site.dial(n.addr, n.site.at(14))
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(time.Second))
	co := &dns.Conn{Conn: conn, UDPSize: 1232}
	if err := co.WriteMsg(m); err != nil {
		return err.Error()
	}
	r, err := co.ReadMsg()
	if err != nil {
		return err.Error()
	}
	var s sighting
	s.read(r)
	slices.SortFunc(s.addrs, netip.Addr.Compare)
	return s.String()
}
