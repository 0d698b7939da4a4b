package pager

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/dnstree"
	"geodns/tests/harness/needs"
	"geodns/tests/harness/thirdparty"
)

const (
	domains = 60
	// targetsPerDomain counts the apex and www, at both addresses of both nodes.
	targetsPerDomain = 8
	// promised is the time within which a fault of a delegation must be reported.
	promised = 15 * time.Minute
	// restartTime is how long a deploy stops an application, and how long it pauses before the next node.
	restartTime = 10 * time.Second
)

// company hosts its customers' domains on the guide's fleet and two nginx nodes, below a real registry.
type company struct {
	*harness.Fleet
	t        *testing.T
	pager    *alertmanager
	chat     harness.Output // a line for each message
	nodes    []*harness.Machine
	registry *dnstree.Tree
	records  []string // at the registry
}

// startCompany returns once all members have probed all names. zones is the section of geodns.yaml.
func startCompany(t *testing.T, zones string) *company {
	t.Parallel()
	needs.Programs(t, "nginx", "nft")
	c := &company{t: t, Fleet: harness.NewFleet(t, target, "example.org")}
	c.pager = startAlertmanager(t, c.Address(3, 1))
	serveHTTP(t, c.pager.Addr+":8065", c.takeMessage)
	c.AddIPv6()
	declareSites(c.Fleet)
	c.registerDomains()
	resolver := c.registry.StartResolver(c.Address(9, 3), 5*time.Second)
	for i, address := range c.Web {
		node := harness.NewMachine(t, fmt.Sprint("web", i+1), target.Binary)
		node.Addr = address
		c.nodes = append(c.nodes, node)
		c.startNginx(node)
	}
	c.Clone.Set("dnssec: {resolver: "+resolver.Addr+":53}", zones)
	c.Start()
	c.awaitStatus("has probed all names", func(s control.Status) bool { return s.Nodes.Counts.Up >= domains*targetsPerDomain })
	addReceivers(t, c.Fleet, c.pager) // only now, because a slow first transfer of all zones is an outage
	c.Push()
	c.Pull()
	return c
}

// declareSites gives the first zone the apex and the two sites that it has in the guide.
func declareSites(f *harness.Fleet) {
	f.Clone.Replace(f.ZoneFile, "policy=all", "policy=nearest")
	f.Clone.Append(f.ZoneFile, "@ 30 ALIAS www",
		`lon._site TXT "v=site1; at=51.51,-0.13; net=`+f.Address(1, 0)+`/24; net=`+f.IPv6Of(f.Web[0])+`/128"`,
		`nyc._site TXT "v=site1; at=40.71,-74.01; net=`+f.Address(2, 0)+`/24; net=`+f.IPv6Of(f.Web[1])+`/128"`)
}

func (c *company) registerDomains() {
	for i := range domains {
		zone := c.Zone
		if i > 0 {
			zone = fmt.Sprintf("customer%d.org", i)
			c.Clone.MustShell("geodns init " + zone)
		}
		for _, m := range c.Members {
			c.records = append(c.records, zone+". NS "+m.Name+".example.org.")
		}
	}
	for _, m := range c.Members {
		c.records = append(c.records, m.Name+".example.org. A "+m.Addr)
	}
	c.registry = dnstree.Start(c.t, c.Address(9, 1))
	c.registry.Delegate(c.records...)
}

// startNginx starts a proxy that files control. During a deploy, it passes requests to a closed port.
func (c *company) startNginx(node *harness.Machine) {
	node.LaunchServer(thirdparty.Nginx{Dir: node.Dir, HTTP: fmt.Sprintf(`
server { listen %[1]s:80; listen [%[3]s]:80; location / {
	if (-f %[2]s/deploying) { proxy_pass http://%[1]s:81; break; }
	if (-f %[2]s/broken-$host) { return 500; }
	return 200 "ok";
} }`, node.Addr, node.Dir, c.IPv6Of(node.Addr))})
	harness.Await(c.t, "nginx has started", func() bool { return fetchBody("http://"+node.Addr) != nil })
}

func (c *company) takeMessage(body []byte) {
	var m struct {
		Event, Text string
		Incident    control.Incident
	}
	if err := json.Unmarshal(body, &m); err != nil {
		c.t.Errorf("the chat got %q, want JSON: %v", body, err)
	}
	subject, _, _ := strings.Cut(m.Text, "\n")
	fmt.Fprintln(&c.chat, m.Event, m.Incident.ID, subject)
	c.t.Log(time.Now().Format(time.TimeOnly), m.Event, m.Incident.ID, subject)
}

func (c *company) awaitMessage(start string) {
	c.t.Helper()
	if !harness.Within(promised, time.Second, func() bool { return strings.Contains(c.chat.String(), start) }) {
		c.t.Fatalf("the chat has %q, want %q", c.chat.String(), start)
	}
}

func (c *company) awaitStatus(what string, ok func(control.Status) bool) {
	c.t.Helper()
	for _, m := range c.Running() {
		err := harness.Retry(promised, 3*time.Second, func() error {
			s, err := control.NewClient(m.Socket).Status(c.t.Context(), false)
			if err == nil && !ok(s) {
				return fmt.Errorf("it has the targets %+v and the incidents %v", s.Nodes.Counts, s.Incidents)
			}
			return err
		})
		if err != nil {
			c.t.Fatalf("timed out waiting until %s %s: %v", m, what, err)
		}
	}
	c.t.Log(time.Now().Format(time.TimeOnly), "each member", what)
}

// awaitRecovery waits until only the two names of the broken application are down.
func (c *company) awaitRecovery() {
	c.t.Helper()
	c.awaitStatus("sees the nodes up", func(s control.Status) bool { return s.Nodes.Counts.Down == targetsPerDomain })
}

func (c *company) breakApplication() {
	for _, node := range c.nodes {
		node.Write("broken-customer1.org", "")
		node.Write("broken-www.customer1.org", "")
	}
	c.awaitMessage("started name-down:customer1.org")
	c.awaitRecovery()
}

func (c *company) expireDomain() {
	c.awaitStatus("sees all zones delegated", func(s control.Status) bool {
		return s.Delegations != nil && s.Delegations.Delegated == domains
	})
	isExpired := func(record string) bool { return strings.HasPrefix(record, "customer2.org.") }
	c.registry.Delegate(slices.DeleteFunc(c.records, isExpired)...)
	for _, m := range c.Members {
		m.MustRun("reload") // starts the next round of the watch
	}
}

func (c *company) deploy() {
	c.t.Log(time.Now().Format(time.TimeOnly), "a deploy begins")
	for _, node := range c.nodes {
		node.Write("deploying", "")
		time.Sleep(restartTime) // the application restarts
		node.Remove("deploying")
		time.Sleep(restartTime) // the pause before the next node
	}
}

func (c *company) closePort() {
	for _, m := range c.Members {
		m.MustShell("nft 'add table ip wall; add chain ip wall in { type filter hook input priority 0; }; " +
			"add rule ip wall in iif != lo udp dport 53 drop'")
	}
}

// expectPages is like awaitPages, but allows for the watch of delegations.
func (c *company) expectPages(occasion string, want ...string) {
	c.t.Helper()
	began := time.Now()
	harness.Within(promised, time.Second, func() bool { return c.pager.countPages() >= len(want) })
	took := time.Since(began).Round(time.Second)
	time.Sleep(longerThanWait) // for a further page to become due
	c.pager.awaitPages(occasion, want...)
	c.t.Logf("%s: %q after %s", occasion, want, took)
}
