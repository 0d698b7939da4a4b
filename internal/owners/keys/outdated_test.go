package keys

import (
	"slices"
	"testing"
	"time"

	"geodns/internal/control"
)

// A backup from the middle of a roll-over has both keys. Only the signatures on another server show that the
// roll-over has ended, and that caches no longer know the old key.
func TestRestoreDoesNotRepeatAFinishedRollOver(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		restored string
		cutOff   bool
	}{
		"keys and state":          {restored: "K*"},
		"whole disk, cut off":     {restored: "*", cutOff: true},
		"key files only, cut off": {restored: "K*+0*", cutOff: true},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T, n *internet) {
				m := n.secure()
				must(m.Roll(example))
				n.reach(control.KeysRollDS)
				m.stop()
				duringRoll := m.backup()
				m.start()
				n.reach(control.KeysSecure)
				n.pass(2 * time.Hour)
				want := keysOf(n.secondary)
				m.stop()

				n.silent[resolverAddr], n.silent[secondaryAddr] = tt.cutOff, tt.cutOff
				m = n.newMachine(on)
				m.restore(duringRoll, tt.restored)
				m.start()
				time.Sleep(time.Hour)
				n.locked(func() { clear(n.silent) })
				time.Sleep(maxPause)
				n.overtake()
				if got := keysOf(m.serving(example)); !slices.Equal(got, want) {
					t.Fatalf("published keys = %s, want only %s; status: %+v", tagsText(got), tagsText(want), m.status(example))
				}
				m.edit("198.51.100.1", "198.51.100.2")
				recovers(t, n)
			})
		})
	}
}

// A replaced key stays published for a while, but signs nothing, so a backup from that time does not have it.
func TestRestoreNeedsNoReplacedKey(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		must(m.Roll(example))
		n.reach(control.KeysRollSign)
		n.pass(time.Hour)
		want := keysOf(n.secondary)
		m.stop()
		files := m.backup()

		m = n.newMachine(on)
		m.restore(files, "K*+0*")
		m.start()
		n.overtake()
		if got := keysOf(m.serving(example)); !sameSet(got, want) {
			t.Fatalf("published keys = [%s], want [%s]; problems: %s", tagsText(got), tagsText(want), m.problems())
		}
		m.edit("198.51.100.1", "198.51.100.2")
		recovers(t, n)
	})
}
