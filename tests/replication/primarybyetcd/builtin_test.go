package primarybyetcd

import (
	"fmt"
	"slices"
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// A new fleet finds its first primary without a command, and survives the loss of that primary.
func TestNewFleet(t *testing.T) {
	t.Parallel()
	c := newCluster(t, builtIn)
	if first := c.begin(); first.Term == 1 && first.Primary != "ns1" { // a stall can begin a later term
		t.Errorf("the first primary is %s, want ns1, which is listed first", first.Primary)
	}
	load := c.startClients()
	c.loseVoter(load, c.named(c.awaitProtected().Primary))
}

// loseVoter makes a server the primary, and kills it. The takeover takes the votes of both other servers.
// The victim stays off, and the others must serve every acknowledged update.
func (c *cluster) loseVoter(load *clients, victim *machine) {
	c.Helper()
	c.await("the loss meets a protected fleet", func() error {
		if c.awaitProtected().Primary != victim.Name {
			c.promote(victim)
			return fmt.Errorf("%s was not the primary", victim.Name)
		}
		if err := load.update(victim); err != nil { // the last update before a loss is the most likely to be lost
			return err
		}
		victim.kill()
		if victim.wasAlone() {
			victim.start()
			return fmt.Errorf("a stall had removed the standby of %s", victim.Name)
		}
		return nil
	})
	killed := time.Now()
	load.stop()
	c.servers = without(c.servers, victim)
	load.start()
	pause := load.awaitAny(killed, c.servers...)
	c.Logf("changes were back %.1f s after the loss of %s", pause.Seconds(), victim.Name)
	// The election, the takeover and the first update take about twenty round trips.
	if limit := backWithin + 20*c.roundTrip; measuring && pause > limit {
		c.Errorf("changes paused for %v, want at most %v", pause, limit)
	}
	load.finish()
}

// A running fleet gets the built-in etcd by reloads, in any order.
func TestTurnOnByReload(t *testing.T) {
	t.Parallel()
	for name, order := range map[string][]int{"primary-first": {0, 1, 2}, "primary-last": {2, 1, 0}} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, name == "primary-first")
			c := newCluster(t, builtIn)
			c.omitEtcd()
			c.startServers()
			load := c.startClients()
			for _, i := range order {
				c.reloadList(c.servers[i : i+1])
				load.awaitChanges(time.Now(), c.servers) // the next reload may be days away
			}
			c.awaitProtected()
			load.finish()
		})
	}
}

// A voter that returns without its disk votes again, without a command.
func TestWipedVoter(t *testing.T) {
	t.Parallel()
	c := newCluster(t, builtIn)
	ranked := c.ranked(c.begin())
	wiped := ranked[2]
	wiped.kill()
	wiped.Remove(storeDir)
	wiped.start()
	wiped.awaitAnswers()
	c.loseVoter(c.startClients(), ranked[0])
}

// A fleet of four sites loses a voter permanently, and retires it by a change of the list. It can then lose another.
func TestRetireAVoter(t *testing.T) {
	suite.Waits(t, time.Minute)
	suite.Extra.Only(t)
	t.Parallel()
	c := newCluster(t, builtIn)
	c.begin()
	added, running := c.addMachine(c.fleet.NewMachine(4)), c.servers
	c.servers = slices.Clone(c.machines)
	c.reloadList(running)
	added.joinWithFilesOf(running[0])
	added.signalChild(syscall.SIGCONT) // it only shows that the new site has a voter

	role, _ := c.awaitSettled(time.Now())
	primary := c.named(role.Primary)
	c.retire(without(running, primary)[0])
	c.loseVoter(c.startClients(), primary) // two of four voters would be no majority
}

// A majority that is permanently lost takes one command, which the status prints.
func TestLostMajority(t *testing.T) {
	for _, loss := range []struct {
		name string
		// wiped and survivor are indexes of ranks. The command runs on the survivor.
		wiped    []int
		survivor int
		dir      string
		// stayOff keeps the wiped servers off until the command has run, so that it needs --force.
		stayOff bool
	}{
		{name: "two copies of etcd", wiped: []int{1, 2}, dir: builtInDir},
		{name: "both secondaries", wiped: []int{1, 2}, dir: storeDir},
		{name: "both secondaries stay off", wiped: []int{1, 2}, dir: storeDir, stayOff: true},
		{name: "the primary and the third stay off", wiped: []int{0, 2}, survivor: 1, dir: storeDir, stayOff: true},
	} {
		t.Run(loss.name, func(t *testing.T) {
			suite.Waits(t, time.Minute)
			suite.Extra.Only(t)
			t.Parallel()
			c := newCluster(t, builtIn)
			c.begin()
			load := c.startClients()
			survivor, wiped := c.killMajority(load, loss.survivor, loss.wiped)
			for _, m := range wiped {
				m.Remove(loss.dir)
			}
			restart := func() {
				for _, m := range wiped {
					m.start()
				}
			}
			if loss.stayOff {
				survivor.foundEtcdByForce()
				restart()
			} else {
				restart()
				survivor.awaitOutput("status", "promote --new-etcd")
				survivor.awaitSuccess("promote", "--new-etcd")
			}
			for _, m := range wiped {
				m.awaitAnswers()
			}
			c.loseVoter(load, survivor)
		})
	}
}

// A fleet that has lost every copy of etcd's data knows of no cluster, so it founds one without a command.
func TestLostEtcd(t *testing.T) {
	suite.Waits(t, time.Minute)
	suite.Extra.Only(t)
	t.Parallel()
	c := newCluster(t, builtIn)
	c.begin()
	load := c.startClients()
	primary, all := c.killMajority(load, 0, []int{0, 1, 2})
	for _, m := range all {
		m.Remove(builtInDir)
		m.start()
		m.awaitAnswers()
	}
	c.loseVoter(load, primary)
}

// killMajority kills servers of a protected fleet at once. They and the survivor are given as indexes of ranks.
func (c *cluster) killMajority(load *clients, survivor int, victims []int) (left *machine, killed []*machine) {
	c.await("the loss meets a protected fleet", func() error {
		ranked := c.ranked(c.awaitProtected())
		if err := load.update(ranked[0]); err != nil {
			return err
		}
		left, killed = ranked[survivor], nil
		for _, rank := range victims {
			killed = append(killed, ranked[rank])
		}
		killTogether(killed)
		if left != ranked[0] && ranked[0].wasAlone() {
			for _, m := range killed {
				m.start()
			}
			return fmt.Errorf("a stall had removed the standby of %s", ranked[0].Name)
		}
		return nil
	})
	return left, killed
}

func killTogether(machines []*machine) {
	for _, m := range machines {
		m.signal(syscall.SIGKILL)
	}
	for _, m := range machines {
		m.kill()
	}
}

// foundEtcdByForce follows the status of a server that hears no other. Without --force, the command must be refused.
func (m *machine) foundEtcdByForce() {
	m.c.Helper()
	m.c.await(m.Name+" hears no other server", func() error {
		status, err := m.status()
		if err == nil && !status.Role.HearsNoOther() {
			return fmt.Errorf("it reports %+v", status.Role.Servers)
		}
		return err
	})
	m.awaitOutput("status", "promote --new-etcd")
	m.c.await("the short status has the command", func() error {
		return hasAll(m.statusOnTerminal(), []string{"permanently lost, run geodns promote --new-etcd --force on " + m.Name})
	})
	if out, err := m.RunWithConfig("promote", "--new-etcd"); err == nil || hasAll(out, []string{"--force"}) != nil {
		m.c.Fatalf("promote --new-etcd gives %v and prints %q, want a refusal that names --force", err, out)
	}
	m.c.await("promote --new-etcd --force succeeds, and names the next step", func() error {
		out, err := m.RunWithConfig("promote", "--new-etcd", "--force")
		if err == nil && hasAll(out, []string{"next, rebuild", "geodns join"}) != nil {
			m.c.Fatalf("promote --new-etcd --force prints %q, want the advice to rebuild the lost servers", out)
		}
		return err
	})
}

// awaitSuccess repeats a command while the server is not ready for it.
func (m *machine) awaitSuccess(args ...string) {
	m.c.Helper()
	m.c.await(fmt.Sprint("geodns ", args, " succeeds"), func() error {
		_, err := m.RunWithConfig(args...)
		return err
	})
}
