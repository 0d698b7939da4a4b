package member

import (
	"testing"
	"testing/synctest"
	"time"

	"geodns/internal/cluster/role"
)

// Regression: a thawed primary learned the new term while it was making a version. No member had a higher term any more,
// so that version passed the successor's serial.
func TestFormerPrimaryIsChallenged(t *testing.T) {
	m := &Member{}
	m.Settings = newSettings(t)
	for phase, want := range map[role.Phase]bool{role.Starting: true, role.Writing: true, role.Following: false} {
		m.Settings.SetRole(role.State{Phase: phase})
		if got := m.Unchallenged(time.Time{}); got != want {
			t.Errorf("in the phase %s, Unchallenged() = %t, want %t", phase, got, want)
		}
	}
}

// Regression: a thawed primary saw its successor's serial while it read the reports that had waited in its socket.
// Those had the old term, so its next version passed that serial.
func TestNewSerialChallengesThePrimary(t *testing.T) {
	m := &Member{}
	m.Settings = newSettings(t)
	m.Settings.SetRole(role.State{Phase: role.Writing})
	synctest.Test(t, func(t *testing.T) {
		for age, want := range map[time.Duration]bool{0: false, time.Second: false, 10 * time.Second: true} {
			if got := m.Unchallenged(time.Now().Add(-age)); got != want {
				t.Errorf("%v after a serial was seen, Unchallenged() = %t, want %t", age, got, want)
			}
		}
	})
}
