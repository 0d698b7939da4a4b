package history

import (
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"geodns/internal/control"
	"geodns/tests/harness"
)

const (
	zone     = "example.org"
	patience = 2 * time.Minute
)

// The member nsN is at the Nth site. A node's name is that of its site, and a digit.
var (
	sites        = []string{"lon", "nyc", "fra"}
	hostingSites = sites[:2]
	nodes        = []string{"lon1", "lon2", "nyc1"}
	names        = []steeredName{
		{"www", "policy=all", nodes},
		{"app", "policy=failover; order=nyc,lon", []string{"lon2", "nyc1"}},
		{"box", "policy=failover; order=lon,nyc; failover=manual", []string{"lon1", "nyc1"}},
	}
)

type steeredName struct {
	label, policy string
	nodes         []string
}

func siteOf(node string) string { return node[:len(node)-1] }

// company has nodes at two sites, and one to three name servers.
type company struct {
	*harness.Fleet
	t        *testing.T
	networks map[string]*harness.Site
	web      map[string]*http.Server // of the nodes that run
}

// startCompany returns when no member finds a node down. check has the tags of the only health check.
func startCompany(t *testing.T, members int, check string) *company {
	f := harness.NewFleetOf(t, target, zone, members, "")
	c := &company{Fleet: f, t: t, networks: map[string]*harness.Site{}, web: map[string]*http.Server{}}
	for i, site := range sites {
		if i < members {
			c.networks[site] = f.Members[i].Site
		} else {
			c.networks[site] = harness.NewRoutedSite(t, f.Network, i+1)
		}
	}
	f.Clone.Set("probe-allow: [10.0.0.0/8]")
	if members == 1 {
		c.addAnchors()
	}
	c.writeZone(check)
	for _, node := range nodes {
		c.setNode(node, true)
	}
	f.Push()
	f.Install(f.Members...)
	for _, m := range f.Members {
		m.InstallBinary(target.Binary)
		m.Launch()
	}
	for _, m := range f.Members {
		m.AwaitStart()
	}
	switch members {
	case 1, 2:
		c.awaitOutput(f.Members[0], "promote", "the primary")
	case 3:
		f.AwaitProtected()
	}
	for _, m := range f.Members {
		c.awaitOutput(m, "status", " up, 0 down")
	}
	return c
}

// addAnchors lets a lone server tell its own lost uplink from a lost site.
func (c *company) addAnchors() {
	var anchors []string
	for _, site := range sites[1:] {
		address := c.addressAt(site, 19) + ":443"
		harness.AcceptProbes(c.t, c.networks[site].Listen(address))
		anchors = append(anchors, `"tcp://`+address+`"`)
	}
	c.Clone.Set("anchors: [" + strings.Join(anchors, ", ") + "]")
}

func (c *company) writeZone(check string) {
	c.Clone.MustShell("sed -i '/^www/d; /^web\\./d' " + c.ZoneFile)
	lines := []string{`web._check TXT "v=check2; ` + check + `"`}
	for _, site := range hostingSites {
		lines = append(lines, fmt.Sprintf(`%s._site TXT "v=site1; net=%s"`, site, c.networkOf(site)))
	}
	for _, node := range nodes {
		lines = append(lines, fmt.Sprintf(`%s._node TXT "v=node2; addr=%s"`, node, c.addressOf(node)))
	}
	for _, name := range names {
		lines = append(lines, fmt.Sprintf(`%s._steer TXT "v=steer2; %s; check=web"`, name.label, name.policy))
		for _, node := range name.nodes {
			lines = append(lines, name.label+" 30 A "+c.addressOf(node))
		}
	}
	c.Clone.Append(c.ZoneFile, lines...)
}

func (c *company) addressAt(site string, host int) string {
	return c.Address(slices.Index(sites, site)+1, host)
}

func (c *company) addressOf(node string) string {
	return c.addressAt(siteOf(node), 11+slices.Index(nodes, node))
}

func (c *company) networkOf(site string) string { return c.addressAt(site, 0) + "/24" }

// setNode starts or stops the web server of a node, unless it is in that state.
func (c *company) setNode(node string, runs bool) {
	switch server := c.web[node]; {
	case runs && server == nil:
		server = &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}), ReadHeaderTimeout: patience}
		listener := c.networks[siteOf(node)].Listen(net.JoinHostPort(c.addressOf(node), "80"))
		go func() { _ = server.Serve(listener) }()
		c.t.Cleanup(func() { _ = server.Close() })
		c.web[node] = server
	case !runs && server != nil:
		_ = server.Close() // the outside client notes whether it worked
		delete(c.web, node)
	}
}

func (c *company) awaitOutput(m *harness.Machine, command, want string) {
	c.t.Helper()
	var out string
	if !harness.Within(patience, 500*time.Millisecond, func() bool {
		var err error
		out, err = m.Run(command)
		return (err == nil || command == "status") && strings.Contains(out, want) // a warning changes the exit code of the status
	}) {
		c.t.Fatalf("geodns %s on %s printed\n%s\nwant %q", command, m, out, want)
	}
}

func (c *company) readStatus(m *harness.Machine) *control.Status {
	c.t.Helper()
	status, err := control.NewClient(m.Socket).Status(c.t.Context(), false)
	if err != nil {
		c.t.Fatalf("the status of %s: %v", m, err)
	}
	return &status
}
