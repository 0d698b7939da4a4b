package conditions

import (
	"errors"
	"testing"
	"testing/synctest"
)

// During an upgrade, either process may hear of a decision that the other one misses.
func TestContinueKeepsTheLaterDecision(t *testing.T) {
	for _, tt := range []struct{ name, old, next, want string }{
		{"the old process has switched again", "active=192.0.2.2; turns=3", "active=192.0.2.3; turns=2", "192.0.2.2"},
		{"the new process has heard of a switch", "active=192.0.2.3; turns=2", "active=192.0.2.2; turns=3", "192.0.2.2"},
		{"the old process has a command", "active=192.0.2.2; commands=1", "active=192.0.2.3; turns=9", "192.0.2.2"},
		{"the new process has heard of a command", "active=192.0.2.3; turns=9", "active=192.0.2.2; commands=1", "192.0.2.2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				old, next := wait(t), wait(t)
				old.o.Store = new(store) // without a store, Freeze has no unsaved zones
				if err := errors.Join(old.report(tt.old), next.report(tt.next)); err != nil {
					t.Fatal(err)
				}
				next.Continue(old.Freeze())
				next.serves(t, "after the upgrade", tt.want)
			})
		})
	}
}
