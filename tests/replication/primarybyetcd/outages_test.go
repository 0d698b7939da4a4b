package primarybyetcd

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unicode/utf8"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	// noticeWait is notifications.wait. An outage and the calm after it are each watched for longer, so that late
	// consequences and further messages can show.
	noticeWait  = 15 * time.Second
	outageLasts = 65 * time.Second
	calmLasts   = 2 * noticeWait
)

const checkEtcd = "etcd runs there"

// outage is a fault of a fleet whose primary is ns1 in lon.
type outage struct {
	name   string
	etcd   bool
	inject func(e *estate) (heal func())
	// id is the one incident, and seenBy the numbers of the servers that report it. The status of the first has advice.
	id     string
	seenBy []int
	advice string
}

func outages() []outage {
	site := func(i int) func(*estate) func() { return func(e *estate) func() { return e.loseSite(e.servers[i]) } }
	server := func(i int) func(*estate) func() {
		return func(e *estate) func() { e.servers[i].killServer(); return e.servers[i].startServer }
	}
	etcd := func(from int) func(*estate) func() {
		return func(e *estate) func() { return stopEtcd(e.machines[from:]) }
	}
	link := func(e *estate) func() { return e.servers[0].disconnect(e.servers[1]) }
	node := func(e *estate) func() { return e.stopNodes(nodesOf(e.servers[1])[:1]) }
	everyNode := func(e *estate) func() { return e.stopNodes(nodesOf(e.servers...)) }
	all := []int{1, 2, 3}
	return []outage{
		{"site", false, site(2), "site-down:fra", []int{1, 2}, "drain fra"},
		{"site with the primary", false, site(0), "site-down:lon", []int{3, 2}, "geodns promote"},
		{"link", false, link, "fleet-relayed:ns1,ns2", []int{2, 1}, "Repair the link"},
		{"node", false, node, "nodes-down", all, "Repair nyc1"},
		{"full disk", false, (*estate).fillDisk, "store:ns1", []int{1}, "full disk"},
		{"etcd", true, etcd(0), "etcd", all, checkEtcd},
		{"primary", false, server(0), "fleet-silent:ns1", []int{2, 3}, "geodns promote"},
		{"site with the primary and etcd", true, site(0), "site-down:lon", []int{2, 3}, "drain lon"},
		{"zone file", false, (*estate).breakFile, "zone-file:shop.example", []int{1}, "Correct the file"},
		{"secondary", false, server(2), "fleet-silent:ns3", []int{1, 2}, "geodns runs on ns3"},
		{"every node", false, everyNode, "name-down", all, "Bring back a node"},
		{"member of etcd", true, etcd(2), "etcd-member", all, checkEtcd},
	}
}

// Each outage is one incident, fits a screen, and sends one message when it starts and one when it ends.
func TestOutages(t *testing.T) {
	for _, o := range outages() {
		t.Run(o.name, func(t *testing.T) {
			suite.Outages.Only(t)
			t.Parallel()
			newEstate(t, o.etcd).suffer(o)
		})
		if !o.etcd {
			continue
		}
		t.Run(o.name+" built in", func(t *testing.T) {
			suite.Outages.Only(t)
			t.Parallel()
			own := o
			if own.advice == checkEtcd {
				own.advice = "" // the operator does not run this etcd
			}
			newEstateOn(newCluster(t, builtIn), true).suffer(own)
		})
	}
}

func (e *estate) suffer(o outage) {
	heal := o.inject(e)
	time.Sleep(outageLasts) // consequences have their own delays, of up to a minute
	for _, n := range o.seenBy {
		if err := e.servers[n-1].reportsOnly(o.id); err != nil {
			e.Error(err)
		}
	}
	text := e.servers[o.seenBy[0]-1].statusOnTerminal()
	lines := strings.Split(strings.TrimSpace(text), "\n")
	if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return utf8.RuneCountInString(line) > 100 }) ||
		!strings.Contains(text, o.advice) || strings.Count(text, "\n      geodns ") > 1 {
		e.Errorf("want %q and at most one command in 24 lines of 100 columns, got:\n%s", o.advice, text)
	}
	e.must(os.WriteFile(filepath.Join(e.ArtifactDir(), "status.txt"), []byte(text), 0o644))
	if site, ok := strings.CutPrefix(o.advice, "drain "); ok && !o.etcd {
		e.drainAwhile(site)
	}
	e.wantMessages("started " + o.id)
	heal()
	e.awaitCalm()
	time.Sleep(calmLasts) // the end is due after noticeWait, and no second one may follow
	e.wantMessages("started "+o.id, "ended "+o.id)
}

// drainAwhile follows the status's advice for long enough that a false end would be sent.
func (e *estate) drainAwhile(site string) {
	e.servers[0].MustRun("drain", site)
	time.Sleep(calmLasts) // an end would be due after noticeWait
	e.servers[0].MustRun("undrain", site)
}

// estate is a cluster with two probed nodes at each site, and a receiver of notifications.
type estate struct {
	*cluster
	nodes    map[webNode]*http.Server
	mu       sync.Mutex
	messages []string
}

type webNode struct {
	at   *machine
	addr string
}

func nodesOf(machines ...*machine) (list []webNode) {
	for _, m := range machines {
		list = append(list, webNode{m, strings.TrimSuffix(m.Addr, "0") + "1"}, webNode{m, strings.TrimSuffix(m.Addr, "0") + "2"})
	}
	return list
}

func newEstate(t *testing.T, withEtcd bool) *estate {
	return newEstateOn(newCluster(t, threeSites), withEtcd)
}

func newEstateOn(c *cluster, withEtcd bool) *estate {
	e := &estate{cluster: c, nodes: map[webNode]*http.Server{}}
	hook, err := net.Listen("tcp", fmt.Sprintf("10.%d.1.1:0", e.fleet.Network))
	e.must(err)
	e.serve(hook, e.receive)
	e.startNodes(nodesOf(e.servers...))
	e.clone.Write(zoneFile, e.zone())
	e.clone.Write("chat.secret", "http://"+hook.Addr().String()+"/\n")
	e.clone.MustShell("geodns seal chat.secret")
	e.clone.Set(fmt.Sprintf("probe-allow: [10.%d.0.0/16]", e.fleet.Network),
		fmt.Sprintf("notifications: {wait: %v, receivers: [{name: chat, url-file: chat.secret.age}]}", noticeWait))
	if withEtcd {
		e.deliver(e.servers...)
		e.begin()
	} else {
		e.omitEtcd()
		e.startServers()
		e.await("all servers have the signing keys", e.checkKeysCopied)
	}
	e.awaitCalm()
	return e
}

// checkKeysCopied fails while the loss of the primary would cause a second incident, about missing keys.
func (e *estate) checkKeysCopied() error {
	s, err := e.servers[0].status()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(s.Role.Servers, func(x control.RoleServer) bool { return x.Keys != control.KeysAll }) {
		return fmt.Errorf("the servers are %+v, want each with all keys", s.Role.Servers)
	}
	return nil
}

func (e *estate) zone() string {
	text := `$TTL 30
@ SOA ns1 hostmaster 1 3600 600 604800 60
www._steer TXT "v=steer2; policy=nearest; check=http"
` + fixedRecord + "\n"
	for i, s := range e.servers {
		text += fmt.Sprintf("@ NS %s\n%[1]s A %s\n%s._site TXT \"v=site1; net=10.%d.%d.0/24; at=%s\"\n",
			s.Name, s.Addr, siteNames[i], e.fleet.Network, i+1, []string{"51.5,0", "40.7,-74", "50.1,8.7"}[i])
		for j, n := range nodesOf(s) {
			text += fmt.Sprintf("www A %s\n%s%d._node TXT \"v=node2; addr=%[1]s\"\n", n.addr, siteNames[i], j+1)
		}
	}
	return text
}

func (e *estate) serve(l net.Listener, handle http.HandlerFunc) *http.Server {
	s := &http.Server{Handler: handle}
	go func() { _ = s.Serve(l) }()
	e.Cleanup(func() { _ = s.Close() })
	return s
}

func (e *estate) receive(_ http.ResponseWriter, r *http.Request) {
	var m struct {
		Event, Text string
		Incident    control.Incident
	}
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil {
		e.Errorf("cannot decode a notification: %v", err)
	}
	e.Logf("%s %s", clock(time.Now()), m.Text)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.messages = append(e.messages, m.Event+" "+m.Incident.ID)
}

func (e *estate) wantMessages(want ...string) {
	e.Helper()
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Equal(e.messages, want) {
		e.Errorf("the receiver got %q, want %q", e.messages, want)
	}
}

func (e *estate) awaitCalm() {
	for _, s := range e.servers {
		e.await("the status reports no incident", func() error { return s.reportsOnly("none") })
	}
}

func (m *machine) reportsOnly(id string) error {
	s, err := m.status()
	if list := control.Outages(s.Incidents); err == nil && (len(list) != 1 || list[0].ID != id) {
		var got []string
		for _, o := range list {
			got = append(got, o.ID+": "+o.Headline)
		}
		return fmt.Errorf("%s reports %q with the problems %q, want only %s", m.Name, got, s.Problems, id)
	}
	return err
}

// statusOnTerminal runs geodns status without flags for its form, and removes the paths that only a test has.
func (m *machine) statusOnTerminal() string {
	text := m.MustShell("NO_COLOR=1 script -qec 'geodns status --socket " + m.Socket + "' /dev/null")
	return strings.NewReplacer("\r", "", m.Binary, "geodns", " --socket "+m.Socket, "", m.Dir, "/etc/geodns", m.Path(".."), "").Replace(text)
}

func (e *estate) startNodes(list []webNode) {
	for _, n := range list {
		e.nodes[n] = e.serve(n.at.Site.Listen(n.addr+":80"), func(http.ResponseWriter, *http.Request) {})
	}
}

func (e *estate) stopNodes(list []webNode) (heal func()) {
	for _, n := range list {
		e.must(e.nodes[n].Close())
	}
	return func() { e.startNodes(list) }
}

func (e *estate) loseSite(m *machine) (heal func()) {
	start := m.startServer
	if m.etcd.Group != 0 {
		start = m.start
	}
	m.kill()
	startNodes := e.stopNodes(nodesOf(m))
	return func() { startNodes(); start() }
}

func stopEtcd(machines []*machine) (heal func()) {
	for _, m := range machines {
		m.killEtcd()
	}
	return func() {
		for _, m := range machines {
			m.startEtcd()
		}
	}
}

func (e *estate) breakFile() (heal func()) {
	e.servers[0].Write(zoneFile, e.zone()+"mail A 192.0.2.256\n")
	return func() { e.servers[0].Write(zoneFile, e.zone()) }
}

// fillDisk restarts the primary with its store on a small disk, fills that, and sends updates until one is refused.
func (e *estate) fillDisk() (heal func()) {
	m := e.servers[0]
	m.killServer()
	m.copyDir(storeDir, backupDir)
	m.Launcher = []string{
		"unshare", "--mount", "sh", "-ec",
		`mount -t tmpfs -o size=32m,mode=700 none "$0"; cp -a --sparse=always ` + backupDir + `/. "$0"; exec "$@"`, m.Path(storeDir),
	}
	m.Launch()
	update := func() error { return m.update("tcp", fmt.Sprintf("u%d.%s", e.names.Add(1), origin), true) }
	e.await("updates work", update)
	filler := fmt.Sprintf("/proc/%d/root%s/filler", m.Group, m.Path(storeDir))
	harness.Fill(e, filler)
	e.must(harness.Retry(patience, time.Millisecond, func() error {
		if update() == nil {
			return errors.New("updates still succeed on a full disk, want a refusal")
		}
		return nil
	}))
	return func() {
		e.must(os.Remove(filler))
		e.await("updates work again", update)
	}
}
