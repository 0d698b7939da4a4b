package member

import (
	"testing"

	"geodns/internal/cluster/role"
)

// Regression: a thawed primary learned the new term while it was making a version. No member had a higher term any more,
// so that version passed the successor's serial.
func TestFormerPrimaryIsChallenged(t *testing.T) {
	m := &Member{}
	m.Settings = newSettings(t)
	for phase, want := range map[role.Phase]bool{role.Starting: true, role.Writing: true, role.Following: false} {
		m.Settings.SetRole(role.State{Phase: phase})
		if got := m.Unchallenged(); got != want {
			t.Errorf("in the phase %s, Unchallenged() = %t, want %t", phase, got, want)
		}
	}
}
