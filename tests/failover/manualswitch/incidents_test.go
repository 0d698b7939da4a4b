package manualswitch

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// awaitStatus returns the status of a site once it contains a text.
func (p *pair) awaitStatus(s *site, want string) (got string) {
	p.t.Helper()
	p.await("the status has "+want, func() error {
		got, _ = s.Run("status") // an incident changes the exit code
		if !strings.Contains(got, want) {
			return fmt.Errorf("the status is\n%s", got)
		}
		return nil
	})
	return got
}

// awaitJudgedAnswer keeps a short test from ending while the oracle's first queries are still timing out.
func (p *pair) awaitJudgedAnswer() {
	p.await("an answer is judged", func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.answers == 0 {
			return errors.New("no answer has arrived")
		}
		return nil
	})
}

// Regression: the promotion of a healthy secondary was reported as a failover.
func TestPromotionReportsNoMove(t *testing.T) {
	t.Parallel()
	p := newPair(t, "", "failback=manual")
	for _, s := range p.sites() {
		s.Replace(zoneFile, "fall=2", "fall=10") // a busy machine must not cause a real failover
	}
	p.start()
	p.promote(p.nyc)
	p.awaitJudgedAnswer()
	if got := p.awaitStatus(p.nyc, "2 up, 0 down"); strings.Contains(got, "failed over") {
		t.Errorf("the status is\n%s\nwant no failover", got)
	}
}

// Regression: a dead node at the standby made a drain of the working active site critical.
func TestDrainIgnoresDeadStandbyNode(t *testing.T) {
	t.Parallel()
	p := newPair(t, "", manual)
	for _, s := range p.sites() {
		s.Append(zoneFile, "imap A "+p.nyc.prefix+".12")
	}
	p.start()
	p.awaitStatus(p.lon, "2 up, 1 down")
	p.insist(p.lon, "drain", "lon", "--force")
	p.awaitJudgedAnswer()
	if got := p.awaitStatus(p.lon, "stays at lon"); !strings.Contains(got, "Not while the drained nodes run") {
		t.Errorf("the status is\n%s\nwant no users affected", got)
	}
}

// Regression: during a slow recovery, the status said that users were affected, and failback only offered --force.
func TestSlowRecoveryAdvisesWaiting(t *testing.T) {
	t.Parallel()
	p := newPair(t, "", manual)
	for _, s := range p.sites() {
		s.Replace(zoneFile, "rise=1", "rise=100")
	}
	p.lon.setService(false)
	p.start()
	p.awaitStatus(p.lon, "until you switch")
	p.awaitJudgedAnswer()
	p.lon.setService(true)
	p.await("the advice is to wait", func() error {
		status, _ := p.lon.Run("status", "--short")
		if !strings.Contains(status, "Probably not.") || strings.Contains(status, "until you switch") {
			return fmt.Errorf("the status is\n%s", status)
		}
		out, err := p.lon.Run("failback", name, "--to", "lon", "--dry-run")
		if got := fmt.Sprint(out, err); !strings.Contains(got, "so wait until") {
			return fmt.Errorf("failback prints %s", got)
		}
		t.Log(status)
		return nil
	})
}

// Regression: after a cut link, the primary advised draining the other site unchecked.
func TestDrainAdviceChecksFromOutside(t *testing.T) {
	t.Parallel()
	p := newPair(t, "", manual).start()
	p.awaitJudgedAnswer()
	p.setCut(true)
	p.awaitStatus(p.lon, "from outside. Then repair nyc")
}

// Regression: once the site's other node had failed, a critical page said that the drained name had no health check.
func TestDrainedNameKeepsItsCheck(t *testing.T) {
	t.Parallel()
	p := newPair(t, "", manual)
	for _, s := range p.sites() {
		s.Append(zoneFile, "www A "+p.lon.prefix+".12", "www A "+p.nyc.mailboxes(), `www._steer TXT "v=steer2; policy=all; check=box"`)
	}
	p.start()
	p.awaitStatus(p.lon, "2 up, 1 down")
	p.insist(p.lon, "drain", p.lon.mailboxes(), "--force")
	p.awaitJudgedAnswer()
	for _, state := range []string{"drained", "down"} {
		if got := p.awaitStatus(p.lon, "the nodes there are "+state); strings.Contains(got, "no health check") {
			t.Errorf("while the node is %s, the status is\n%s\nwant no claim of a missing check", state, got)
		}
		p.lon.setService(false)
	}
}
