package primarybyetcd

import (
	"sync"
	"testing"
	"time"

	"geodns/tests/harness"
)

// rebootPause is the longest that the reboot of one server may pause updates.
const rebootPause = 3 * time.Second

// Rebooting the primary, the standby and the third server under ten updates a second loses no update. Neither does
// stopping all three at once.
func TestReboots(t *testing.T) {
	t.Parallel()
	withEachEtcd(t, threeSites, rebootInTurn)
}

func rebootInTurn(t *testing.T, layout int) {
	c := newCluster(t, layout)
	c.begin()
	load := c.startClients()
	stopExtra := load.addUpdates(time.Second / 7) // the clients send three a second themselves
	for _, place := range []string{"primary", "standby", "third"} {
		before := c.awaitProtected()
		primary := c.named(before.Primary)
		standby := c.named(before.Takeover.Set[1])
		s := map[string]*machine{"primary": primary, "standby": standby, "third": without(c.servers, primary, standby)[0]}[place]

		began := time.Now()
		took := c.stopServers(s)
		s.killEtcd()
		load.awaitChanges(time.Now(), without(c.servers, s))
		s.start()
		s.awaitAnswers()
		after := c.awaitProtected()
		load.awaitChanges(time.Now(), c.servers)

		pause := load.longestPause(began)
		t.Logf("the %s stopped in %.2f s, and updates paused for at most %.2f s", place, took.Seconds(), pause.Seconds())
		if measuring && (pause > rebootPause || after.Takeover.Takeovers > 0) {
			t.Errorf("rebooting the %s: got a pause of %v and %d takeovers, want at most %v and none",
				place, pause, after.Takeover.Takeovers, rebootPause)
		}
	}
	stopExtra()

	took := c.stopServers(c.servers...)
	t.Logf("all three stopped in %.2f s", took.Seconds())
	if measuring && took > rebootPause {
		t.Errorf("stopping all three took %v, want at most %v", took, rebootPause)
	}
	for _, s := range c.servers {
		s.startServer()
	}
	load.finish()
}

// addUpdates sends more updates, to each server in turn.
func (l *clients) addUpdates(every time.Duration) (stop func()) {
	var inFlight sync.WaitGroup
	stopSending := harness.Repeat(l.c, every, func(i int) {
		inFlight.Go(func() { _ = l.update(l.c.servers[i%len(l.c.servers)]) }) // only an acknowledgement is a promise
	})
	stop = func() {
		stopSending()
		inFlight.Wait()
	}
	l.c.Cleanup(stop)
	return stop
}

// stopServers sends SIGTERM to geodns alone, as systemd does, and waits until the servers have exited.
func (c *cluster) stopServers(servers ...*machine) (took time.Duration) {
	c.Helper()
	began := time.Now()
	var machines []*harness.Machine
	for _, s := range servers {
		s.liveSince.Store(nil)
		machines = append(machines, s.Machine)
	}
	harness.StopTogether(machines...)
	return time.Since(began)
}

// Turning DNSSEC off takes days. A successor keeps signing the zone, and accepts updates.
func TestRebootWhileDNSSECEnds(t *testing.T) {
	t.Parallel()
	c := newCluster(t, builtIn)
	primary := c.named(c.begin().Primary)
	primary.awaitSuccess("dnssec", "ds", "--force", origin) // the parent may now have a DS
	c.clone.Replace(configFile, "dnssec: on", "dnssec: off")
	c.deliver(c.servers...)
	primary.awaitSuccess("dnssec", "off", origin)
	load := c.startClients()
	c.awaitProtected()

	c.stopServers(primary)
	load.awaitChanges(time.Now(), without(c.servers, primary))
	primary.start()
	primary.awaitAnswers()
	c.named(c.awaitProtected().Primary).awaitOutput("dnssec status "+origin, ": leaving")
	load.finish()
}
