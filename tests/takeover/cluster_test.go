// Package takeover owns the drills of fleet.etcd: real servers and etcd members in network namespaces, set up by the
// commands in docs/servers.md. TestLayouts runs a fleet without etcd behind NAT, with only IPv6, and with anycast.
//
// Invariant: only the measuring run enforces a time limit. Any other waits for effects.
package takeover

import (
	"cmp"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/suite"
)

const (
	patience = 2 * time.Minute
	origin   = "shop.example."
	keyName  = "key."
	zoneText = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
ns1 A 192.0.2.53
www A 192.0.2.1
`
)

// A layout is the number of name servers. etcd always has three members.
const (
	threeSites  = 3
	withWitness = 2
)

var (
	target    harness.Target
	measuring = suite.Timings.Chosen()
	networks  atomic.Int32
	secret    = base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", 1))
)

func TestMain(m *testing.M) {
	var mounts uintptr
	if measuring {
		mounts = unix.CLONE_NEWNS // for the disks that fill up
	}
	if code, done := harness.Isolate(mounts); done {
		os.Exit(code)
	}
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) // for the processes that upgrades start
	// The drills mostly wait, but with too many clusters on a starved machine, no standby is ever in time.
	_ = flag.Set("test.parallel", "3")
	if measuring {
		_ = flag.Set("test.parallel", fmt.Sprint(clustersAtOnce))
	}
	os.Exit(harness.Main(m, &target))
}

// cluster is three machines at three sites.
type cluster struct {
	testing.TB
	id       int
	dir      string
	binary   string
	recipe   recipe
	machines []*machine
	servers  []*machine   // those that run geodns
	names    atomic.Int64 // counts the names that updates have used
}

// newCluster prepares the machines, and starts nothing.
func newCluster(t testing.TB, layout int) *cluster {
	if target.Kind != harness.Geodns {
		t.Skip("only geodns has fleet.etcd")
	}
	harness.NeedsNamespaces(t)
	c := &cluster{TB: t, id: int(networks.Add(1)%250 + 1)}
	var err error
	c.binary, err = filepath.Abs(target.Binary)
	c.must(cmp.Or(err, harness.NoteSources("../..")))
	c.dir, err = os.MkdirTemp("", "takeover") // Unix socket paths must be short
	c.must(err)
	t.Cleanup(func() {
		if t.Failed() && measuring {
			t.Logf("the logs and stores are in %s", c.dir)
			return
		}
		_ = os.RemoveAll(c.dir)
	})
	for number := 1; number <= 3; number++ {
		c.machines = append(c.machines, c.newMachine(number))
	}
	c.servers = c.machines[:layout]
	c.followRecipe()
	for _, s := range c.servers {
		harness.WriteTinyDatabase(t, s.path("etc/geodns/world.mmdb")) // the built-in data would dominate the startup time
		s.write("etc/geodns/fleet.key", secret+"\n")
		s.write("etc/geodns/zones/shop.example.zone", zoneText)
		s.configure(c.recipe.fleet)
	}
	return c
}

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) await(what string, try func() error) {
	c.Helper()
	if err := harness.Retry(patience, 500*time.Millisecond, try); err != nil {
		c.Fatalf("timed out waiting until %s: %v", what, err)
	}
}

// begin starts everything, and waits until the fleet is protected.
func (c *cluster) begin() *control.Role {
	c.Helper()
	c.startEtcd()
	c.startServers()
	return c.awaitProtected()
}

// startEtcd starts all members, and waits until they have a leader.
func (c *cluster) startEtcd() {
	c.Helper()
	for _, m := range c.machines {
		m.startEtcd()
	}
	c.awaitEtcd()
}

func (c *cluster) awaitEtcd() {
	c.Helper()
	for _, m := range c.machines {
		m.awaitRecord()
	}
}

// startServers starts a new fleet, with ns1 as the primary of a signed zone.
func (c *cluster) startServers() {
	c.Helper()
	for _, s := range c.servers {
		s.startServer()
	}
	c.promote(c.servers[0])
	for _, s := range c.servers {
		s.awaitAnswers()
	}
}

// promote repeats the command while a server or etcd is not ready for it.
func (c *cluster) promote(s *machine) {
	c.Helper()
	c.await(s.name+" is promoted", func() error {
		_, err := s.geodns("promote")
		return err
	})
}

// awaitProtected waits until all servers report protection, with the same term and in-sync set.
func (c *cluster) awaitProtected() (role *control.Role) {
	c.Helper()
	c.await("the fleet is protected", func() error {
		role = nil
		for _, s := range c.servers {
			status, err := s.status()
			if err != nil {
				return err
			}
			r := status.Role
			role = cmp.Or(role, r)
			if !r.Takeover.Protected || r.Term != role.Term || !slices.Equal(r.Takeover.Set, role.Takeover.Set) {
				return fmt.Errorf("%s reports %+v with %+v; ns1 has term %d", s.name, r, r.Takeover, role.Term)
			}
		}
		return nil
	})
	return role
}

func (c *cluster) named(name string) *machine {
	return c.machines[slices.IndexFunc(c.machines, func(m *machine) bool { return m.name == name })]
}

func without(list []*machine, gone ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(list), func(m *machine) bool { return slices.Contains(gone, m) })
}
