package primarybyetcd

import (
	"fmt"
	"testing"
	"time"

	"geodns/tests/harness"
)

// Neither the loss of all of etcd nor an upgrade changes an answer, loses an update or begins a term.
func TestNoTakeover(t *testing.T) {
	t.Parallel()
	withEachEtcd(t, threeSites, keepPrimary)
}

func keepPrimary(t *testing.T, layout int) {
	c := newCluster(t, layout)
	first := c.begin()
	if !c.builtIn {
		c.machines[0].backUpEtcd()
	}
	c.promote(c.named(first.Takeover.Set[1])) // so the backup names another primary, in an earlier term
	load, longestStall := c.startClients(), harness.Stalls(t)
	for attempt := 1; ; attempt++ {
		before, began := c.awaitProtected(), time.Now()
		c.etcdOutage(load, func(*machine) {})
		if !c.builtIn { // its data goes only with a restart of the servers, as in TestLostEtcd
			c.etcdOutage(load, (*machine).wipeEtcd)
			c.etcdOutage(load, (*machine).restoreEtcd)
		}
		for _, s := range c.servers {
			_, err := s.RunWithConfig("upgrade")
			c.must(err)
		}
		load.awaitChanges(time.Now().Add(pastLease), c.servers)
		after, stall := c.awaitProtected(), longestStall()
		t.Logf("changes paused for at most %.1f s; the longest stall was %v", load.longestPause(began).Seconds(), stall)
		if after.Term == before.Term {
			break
		}
		// Calls to etcd time out after a second, so a machine that stalls can rightly lose its lease.
		if measuring || stall < time.Second/2 || attempt == 3 {
			t.Fatalf("%s is the primary in term %d, want %s in term %d", after.Primary, after.Term, before.Primary, before.Term)
		}
	}
	load.finish()
}

// etcdOutage stops all members, and starts them after change. Updates must go on meanwhile. In the measuring
// run, the outage and the time after it each outlast a lease.
func (c *cluster) etcdOutage(load *clients, change func(*machine)) {
	var lasts time.Duration
	if measuring {
		lasts = pastLease
	}
	for _, m := range c.machines {
		m.killEtcd()
	}
	load.awaitChanges(time.Now().Add(lasts), c.servers)
	for _, m := range c.machines {
		change(m)
	}
	c.startEtcd()
	if c.builtIn {
		c.awaitSettled(time.Now())
	} else {
		c.awaitCurrentRecord()
	}
	load.awaitAny(time.Now().Add(lasts), c.servers...)
}

func (c *cluster) awaitCurrentRecord() {
	c.await("the primary has written its record", func() error {
		if want, got := c.awaitProtected().Term, c.machines[0].awaitRecord().Term; got != want {
			return fmt.Errorf("etcd has term %d, want %d", got, want)
		}
		return nil
	})
}
