package privatezones

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"geodns/tests/harness"
	"geodns/tests/harness/suite"
)

func findRisk(m *harness.Machine) error {
	if out, _ := m.Run("status", "-o", "json"); !strings.Contains(out, `"problems"`) || strings.Contains(out, "risky-change") {
		return fmt.Errorf("the status of %v is\n%s\nwant no risky change", m, out)
	}
	return nil
}

// Regression: a restart of the primary applied a held query-allow on all servers, and a mistyped entry opened its zone.
func TestHoldLasts(t *testing.T) {
	for name, c := range map[string]struct {
		size     int
		from, to audience
	}{
		"closing": {2, everyone, office}, "opening": {2, office, everyone},
		"closing-with-etcd": {3, everyone, office}, "opening-with-etcd": {3, office, everyone},
	} {
		t.Run(name, func(t *testing.T) {
			suite.Extra.Case(t, c.size == 2)
			f := newCorpFleet(t, c.size, c.from)
			f.start()
			f.awaitCorp("secret", c.from)
			f.Clone.Set(f.formatCorpEntry(c.to), "shrink-limit: 60%")
			f.Clone.Write(corpFile, formatCorp(2, "edited"))
			requireText(t, f.pushAndPull(), "a change of corp.example. is held", "configuration changed: shrink-limit")
			f.awaitCorp("secret", c.from)
			for _, act := range []string{"restart second", "crash primary", "takeover"} {
				f.play(act)
				f.pull(f.primary())
				f.awaitText(f.primary(), "geodns zone reload corp.example. --force", "status")
				f.awaitCorp("secret", c.from)
			}
			f.primary().MustRun("zone", "reload", "corp.example", "--force")
			f.awaitCorp("edited", c.to)
			for _, m := range f.Members {
				f.await(func() error { return findRisk(m) })
			}
		})
	}
}

// A file that returns without its entry has the private records, although the zone is new.
func TestRestoredFileOpensNothing(t *testing.T) {
	f := startWithLease(t, 1)
	f.removeCorp()
	f.Clone.Write(corpFile, formatCorp(1, "secret"))
	requireText(t, f.pushAndPull(), "opens a private zone")
	f.Members[0].Restart()
	requireText(t, f.dig(f.Members[0], outsider, "db.corp.example TXT"), "REFUSED")
	f.confirmCorp()
	f.requireLeaseGone("secret")
}

func TestInnocentStartsCloseNothing(t *testing.T) {
	f := newCorpFleet(t, 1, office)
	m := f.Members[0]
	m.Binary = cmp.Or(suite.Previous(t), target.Binary)
	f.start()
	m.Binary = target.Binary
	for _, a := range []audience{office, everyone, office} { // an upgrade, a launch and its revert
		m.Set(f.formatCorpEntry(a))
		m.Restart()
		if a == everyone {
			f.confirmCorp()
		}
		f.awaitCorp("secret", a)
		if err := findRisk(m); err != nil {
			t.Fatal(err)
		}
	}
}
