package primarybyetcd

import (
	"cmp"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"geodns/internal/control"
	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

const (
	patience = 2 * time.Minute
	origin   = "shop.example."
	keyName  = "key."
	zoneText = `$TTL 60
@ SOA ns1 hostmaster 1 3600 600 604800 60
@ NS ns1
ns1 A 192.0.2.53
` + fixedRecord + "\n"
	// fixedRecord is what the clients ask for. No fault may change that answer.
	fixedRecord = "fixed A 192.0.2.1"
)

// A layout is the number of name servers beside an outside etcd, which always has three members.
// Such a fleet has the older set-up, without git.
const (
	threeSites  = 3
	withWitness = 2
	// builtIn is the fleet of the guide.
	builtIn = 0
)

var (
	target        harness.Target
	measuring     = suite.Timings.Chosen()
	playsRandomly = measuring || suite.Random.Chosen()
	siteNames     = []string{"lon", "nyc", "fra", "tyo"}
	secret        = base64.StdEncoding.EncodeToString(fmt.Appendf(nil, "%032d", 1))
)

func TestMain(m *testing.M) {
	var mounts uintptr
	if playsRandomly {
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
	fleet     *harness.Fleet
	clone     *harness.Machine
	dir       string // has the certificates of an outside etcd
	builtIn   bool
	recipe    recipe
	roundTrip time.Duration // between the sites
	machines  []*machine
	servers   []*machine   // those that run geodns
	pager     *pager       // nil without addPager
	names     atomic.Int64 // counts the names that updates have used
}

// newCluster prepares the machines, and starts nothing.
func newCluster(t testing.TB, layout int) *cluster {
	f := harness.NewFleet(t, target, origin)
	c := &cluster{TB: t, fleet: f, clone: f.Clone, dir: t.TempDir(), builtIn: layout == builtIn}
	c.must(harness.NoteSources())
	for _, m := range f.Members {
		c.addMachine(m)
	}
	f.AllowUpdates(keyName, secret)
	c.clone.Set("store: " + storeDir + "/geodns.db") // the manual copies /etc/geodns without the store
	if c.builtIn {
		c.servers = slices.Clone(c.machines)
		c.recipe.fleet = withBuiltIn
		c.clone.Append(zoneFile, fixedRecord)
		for _, address := range f.Web {
			f.ServeWeb(address)
		}
	} else {
		c.servers = c.machines[:layout]
		c.followRecipe()
		c.clone.Set(c.listServers(c.recipe.fleet), "risky-changes: warn", "zone-files:")
		c.clone.Write(zoneFile, zoneText+"www A 192.0.2.1\n")
	}
	c.deliver(c.servers...)
	return c
}

// deliver brings the clone's files to machines, and reloads the servers that are running.
func (c *cluster) deliver(machines ...*machine) {
	c.Helper()
	if c.builtIn {
		c.fleet.Push()
	}
	for _, m := range machines {
		switch {
		case !c.builtIn:
			c.fleet.Copy(m.Machine)
			if m.Group != 0 {
				m.MustRun("reload")
			}
		case m.Group != 0:
			_, err := m.RunWithConfig("pull")
			c.must(err)
		default:
			m.Remove(".git")
			c.fleet.Install(m.Machine)
		}
	}
}

// omitEtcd removes fleet.etcd from a fleet that has not started.
func (c *cluster) omitEtcd() {
	c.clone.Set(c.listServers(withoutEtcd))
	c.deliver(c.servers...)
}

// withEachEtcd runs a drill with an outside etcd in the given layout, and with the built-in etcd. make test runs
// only the first, because TestNewFleet and TestWipedVoter cover the second.
func withEachEtcd(t *testing.T, outside int, drill func(t *testing.T, layout int)) {
	for name, layout := range map[string]int{"outside": outside, "built-in": builtIn} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, layout != builtIn || measuring)
			t.Parallel()
			drill(t, layout)
		})
	}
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
	if c.builtIn {
		c.startWithoutPromote()
	} else {
		c.startEtcd()
		c.startServers()
	}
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

// awaitEtcd waits for an outside etcd. Only the status shows the state of the built-in one.
func (c *cluster) awaitEtcd() {
	c.Helper()
	if c.builtIn {
		return
	}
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
	c.await(s.Name+" is promoted", func() error {
		_, err := s.RunWithConfig("promote")
		return err
	})
}

// awaitProtected waits until all servers report protection, with the same term and in-sync set.
func (c *cluster) awaitProtected() (role *control.Role) {
	c.Helper()
	c.await("the fleet is protected", func() (err error) {
		role, err = c.protectedRole()
		return err
	})
	return role
}

// protectedRole is one attempt of awaitProtected.
func (c *cluster) protectedRole() (role *control.Role, err error) {
	for _, s := range c.servers {
		status, err := s.status()
		if err != nil {
			return nil, err
		}
		r := status.Role
		if r == nil || r.Takeover == nil {
			return nil, fmt.Errorf("%s reports the role %+v, without takeover", s.Name, r)
		}
		role = cmp.Or(role, r)
		if !r.Takeover.Protected || r.Term != role.Term || !slices.Equal(r.Takeover.Set, role.Takeover.Set) {
			return nil, fmt.Errorf("%s reports %+v with %+v; %s has term %d", s.Name, r, r.Takeover, role.Self, role.Term)
		}
	}
	return role, nil
}

func (c *cluster) named(name string) *machine {
	return c.machines[slices.IndexFunc(c.machines, func(m *machine) bool { return m.Name == name })]
}

func without(list []*machine, gone ...*machine) []*machine {
	return slices.DeleteFunc(slices.Clone(list), func(m *machine) bool { return slices.Contains(gone, m) })
}
