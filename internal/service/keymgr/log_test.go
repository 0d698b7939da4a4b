package keymgr

import (
	"path/filepath"
	"strings"
	"testing"

	"geodns/internal/control"
)

// Regression: the problem was logged again whenever its text counted down to the expiry.
func TestExpiringSignaturesAreLoggedByKind(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T, n *internet) {
		m := n.secure()
		files := must(m.Export(example))
		m.stop()
		m.remove(filepath.Join(m.home, "keys"))
		m.start()
		n.pass(12 * day)
		const kinds = 2 // cannot sign, and then overdue too
		if got := strings.Count(m.log.String(), "dnssec-problem-found"); got == 0 || got > kinds {
			t.Errorf("the problem was logged %d times, want 1 to %d:\n%.3000s", got, kinds, m.log.String())
		}
		must(m.Import(control.ImportRequest{Files: files}))
		n.pass(day)
		contains(t, m.log.String(), "dnssec-problem-ended")
	})
}
