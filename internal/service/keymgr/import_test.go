package keymgr

import (
	"slices"
	"testing"
	"time"

	"geodns/internal/control"
)

// The disk is lost during a roll-over, and the older backup is imported before the newer one.
func TestNewerBackupAfterOlder(t *testing.T) {
	t.Parallel()
	for _, onlyNew := range []bool{false, true} {
		simulate(t, func(t *testing.T, n *internet) {
			m := n.secure()
			older := must(m.Export(example))
			must(m.Roll(example))
			n.pass(time.Minute)
			newer := must(m.Export(example))
			m.stop()
			m.remove(m.keyFiles("K*")...)
			m.start()
			must(m.Import(control.ImportRequest{Files: older}))
			n.pass(time.Minute)
			if onlyNew {
				newer = newer[len(older):]
			}
			must(m.Import(control.ImportRequest{Files: newer}))
			n.pass(time.Minute)
			if s := m.state(example); !s.has(next) || len(m.keyFiles("*.private")) != 2 {
				t.Fatalf("the roll-over has not resumed: %+v", s.Keys)
			}
			n.reach(control.KeysRollSign)

			// The key that has been rolled out stays out.
			before := m.state(example).Keys
			must(m.Import(control.ImportRequest{Files: slices.Concat(older, newer)}))
			if s := m.state(example); !slices.Equal(s.Keys, before) {
				t.Errorf("got %+v, want %+v", s.Keys, before)
			}
			n.reach(control.KeysSecure)
		})
	}
}
