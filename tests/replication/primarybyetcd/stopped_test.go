package primarybyetcd

import (
	"syscall"
	"testing"
	"time"

	"geodns/tests/harness/suite"
)

// The standby's machine reboots, with its member of etcd. No message is sent, and status --wait-safe waits for protection.
func TestRebootOfTheStandbyIsQuiet(t *testing.T) {
	suite.Outages.Only(t)
	t.Parallel()
	e := newEstate(t, true)
	standby := e.named(e.awaitProtected().Takeover.Set[1])
	standby.etcd.Signal(syscall.SIGTERM)
	e.stopServers(standby)
	standby.kill()
	time.Sleep(calmLasts) // a message would be due after noticeWait
	for _, s := range without(e.servers, standby) {
		e.await("only the stop is reported", func() error { return s.reportsOnly("fleet-stopped:" + standby.Name) })
		if out, err := s.RunWithConfig("status", "--wait-safe=1s"); err == nil {
			t.Errorf("%s printed %q, want a failure", s.Name, out)
		}
	}

	standby.start()
	e.await("it is safe to stop a server", func() error {
		_, err := standby.RunWithConfig("status", "--wait-safe=10s")
		return err
	})
	status, err := standby.status()
	e.must(err)
	if got := status.Role.Takeover; !got.Protected {
		t.Errorf("after the wait, the fleet is %s; want protected", got.Summary())
	}
	time.Sleep(calmLasts) // as above
	e.wantMessages()
}

// Each machine reboots as the runbook says, under ten updates a second. No update is lost, and no message is sent.
func TestRollingRebootIsQuiet(t *testing.T) {
	suite.Outages.Only(t)
	t.Parallel()
	e := newEstateOn(newCluster(t, builtIn), true)
	load := e.startClients()
	stopExtra := load.addUpdates(time.Second / 7) // the clients send three a second themselves
	for _, s := range e.servers {
		began := time.Now()
		e.stopServers(s)
		time.Sleep(calmLasts + noticeWait) // the machine boots for longer than a message takes
		s.start()
		s.awaitAnswers()
		s.awaitSuccess("status", "--wait-safe=10s")
		t.Logf("the reboot of %s paused updates for at most %.2f s", s, load.longestPause(began).Seconds())
	}
	stopExtra()
	time.Sleep(calmLasts) // a message would be due after noticeWait
	e.wantMessages()
	load.finish()
}
