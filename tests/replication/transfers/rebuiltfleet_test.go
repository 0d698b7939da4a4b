package transfers

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"geodns/internal/base/problem"
	"geodns/internal/control"
	"geodns/tests/harness/suite"
)

// These tests rebuild or restore both members of a pair, while the secondaries with the only copy of an update are away.

// newRebuiltPair deletes both stores, and lets new updates pass the secondaries' serial.
func newRebuiltPair(t *testing.T, more string) *pair {
	p := newRestoredPair(t, "rm -r store"+more)
	p.promote()
	for serialOf(p.main.at(), dynamicZone) <= p.theirs {
		p.updateBoth()
	}
	return p
}

// returnThroughMember lets the secondaries fetch the zone from the other member, before the primary can ask them.
func (p *pair) returnThroughMember() {
	p.updateBoth()
	p.main.Signal(syscall.SIGSTOP)
	defer p.main.Signal(syscall.SIGCONT)
	p.fetchFromMember()
}

func (p *pair) fetchFromMember() {
	p.signalSecondaries(syscall.SIGCONT)
	for _, s := range p.secondaries {
		// This stands for the secondary's refresh timer.
		p.member.MustShell(fmt.Sprintf("dig +opcode=notify +aaflag +norec -b %s -y hmac-sha256:%s:%s @%s -p %d %s SOA",
			p.member.addr(), keyName, secret, s.addr(), s.n.port, dynamicZone))
		fetched := func() bool { return serialOf(s.at(), dynamicZone) == serialOf(p.member.at(), dynamicZone) }
		until(p.t, fmt.Sprint(s.kind, " has fetched the zone"), fetched, s.log)
	}
}

// Regression: the status did not say that a silent secondary's copy was worth saving.
func TestRebuiltFleetAsksToSaveCopies(t *testing.T) {
	p := newRebuiltPair(t, "")
	if got := p.awaitProblem(problem.SecondaryDiffers, dynamicZone); !strings.Contains(got, "dig AXFR") {
		t.Errorf("got %q, want a command that saves the copy", got)
	}
	p.expectNoProblem(staticZone)
}

// Regression: such a copy was replaced without a warning.
func TestRebuiltFleetReportsUncheckedCopies(t *testing.T) {
	t.Parallel()
	t.Run("another primary", func(t *testing.T) {
		p := newRebuiltPair(t, "")
		p.promoteMember()
		p.returnThroughMember()
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
	t.Run("another primary, which restarts", func(t *testing.T) {
		suite.Extra.Only(t) // the first case stays
		p := newRebuiltPair(t, "")
		p.promoteMember()
		p.restart()
		p.awaitProblem(problem.SecondaryDiffers, dynamicZone)
		p.returnThroughMember()
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
	t.Run("takeover after the return", func(t *testing.T) {
		suite.Extra.Only(t) // the first case stays
		p := newRebuiltPair(t, "")
		p.promoteMember()
		p.updateBoth()
		p.main.Stop()
		p.member.Stop() // so that it no longer counts the primary as heard
		p.member.boot()
		p.fetchFromMember()
		p.swapRoles("--force")
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
	t.Run("refused comparison", func(t *testing.T) {
		suite.Extra.Only(t) // the first case stays
		p := newRebuiltPair(t, askWithoutKey)
		p.restart()
		p.signalSecondaries(syscall.SIGCONT)
		p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	})
}

// A new pair's stores look like rebuilt ones. Its first drill must not look like a loss.
func TestDrillOfNewPairCastsNoDoubt(t *testing.T) {
	suite.Extra.Only(t) // TestDecidePassing stays
	p := newPair(t)
	p.signalSecondaries(syscall.SIGSTOP)
	p.updateBoth()
	p.promoteMember()
	p.expectNoProblem(dynamicZone)
	p.returnThroughMember()
	p.awaitSerials()
	p.expectNoProblem(dynamicZone)
}

// Regression: each later primary warned again, also about zones that had lost nothing.
func TestReturnIsJudgedOnce(t *testing.T) {
	suite.Extra.Only(t) // TestRebuiltFleetReportsUncheckedCopies stays
	p := newRebuiltPair(t, "")
	p.signalSecondaries(syscall.SIGCONT)
	p.awaitProblem(problem.SecondaryReplaced, dynamicZone)
	p.awaitSerials()
	p.awaitMeetings(2)
	p.updates = p.updates[2:] // those from before the rebuild are lost
	p.awaitCopies(dynamicZone)
	for range 2 {
		p.swapRoles()
		p.updateBoth()
		p.awaitSerials()
		p.expectNoProblem(dynamicZone)
	}
}

// Regression: a secondary counted as checked although it had rejected the rebuilt fleet's new key.
func TestRebuiltFleetWithAnotherKey(t *testing.T) {
	suite.Extra.Only(t) // TestRebuiltFleetAsksToSaveCopies stays
	p := newRestoredPair(t, "rm -r store; sed -i 's/"+keyName+"/new.key./g' geodns.yaml")
	p.signalSecondaries(syscall.SIGCONT)
	p.promote()
	p.awaitSecondaries("have rejected the key", func(peer control.Peer) bool { return strings.Contains(fmt.Sprint(peer), "BADKEY") })
	p.awaitProblem(problem.SecondaryDiffers, dynamicZone)
}
