package transfers

import (
	"syscall"
	"testing"

	"geodns/internal/base/problem"
	"geodns/tests/harness/suite"
)

// restoreSnapshot leaves no trace in the times of the store's file.
const restoreSnapshot = "rm -r store; cp -r backup store"

// restoreUnheard restores the primary while the secondaries, which have the only copies of an update, are away.
// Another update then takes the same serial.
func restoreUnheard(t *testing.T, script string, meanwhile func(*history)) *history {
	h := newHistory(t)
	h.whileStopped(backUp)
	h.update()
	h.awaitCopies(dynamicZone)
	for _, s := range h.secondaries {
		s.Signal(syscall.SIGSTOP)
	}
	h.whileStopped(script)
	h.update()
	meanwhile(h)
	for _, s := range h.secondaries {
		s.Signal(syscall.SIGCONT)
	}
	return h
}

func (h *history) restart() { h.whileStopped(":") }

func (h *history) transferElsewhere() {
	if _, err := axfr(h.main.at(), dynamicZone); err != nil {
		h.t.Fatal(err)
	}
}

// Regression: a restart, or a transfer to anyone else, made the foreign copy of an absent secondary look like ours.
func TestSecondaryReturnsLate(t *testing.T) {
	t.Parallel()
	t.Run("restart", func(t *testing.T) {
		restoreUnheard(t, restore, (*history).restart).awaitProblem(problem.ZoneDiverged, dynamicZone)
	})
	t.Run("transfer", func(t *testing.T) {
		restoreUnheard(t, restore, (*history).transferElsewhere).awaitProblem(problem.ZoneDiverged, dynamicZone)
	})
	t.Run("snapshot", func(t *testing.T) {
		suite.Extra.Only(t) // TestLateSecondaryRefusesTransfer stays
		restoreUnheard(t, restoreSnapshot, (*history).transferElsewhere).awaitProblem(problem.ZoneDiverged, dynamicZone)
	})
}

// Regression: the next update replaced such a copy without a warning.
func TestLateSecondaryRefusesTransfer(t *testing.T) {
	const askWithoutKey = `; sed -i '/notify:/s/, key: [^}]*//g' geodns.yaml`
	h := restoreUnheard(t, restoreSnapshot+askWithoutKey, (*history).transferElsewhere)
	h.awaitProblem(problem.SecondaryDiffers, dynamicZone)
	h.restart()
	h.awaitProblem(problem.SecondaryDiffers, dynamicZone)
	if !h.update() {
		t.Fatal("the update was refused, want it accepted, because the copies may be ours")
	}
	h.awaitProblem(problem.SecondaryReplaced, dynamicZone)
}
