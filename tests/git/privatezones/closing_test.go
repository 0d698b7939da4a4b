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

// Regression: a restart of the primary applied a held query-allow on all servers, and ended their alerts.
func TestStartThatClosesZoneIsReported(t *testing.T) {
	f := newCorpFleet(t, 2, everyone)
	f.start()
	f.awaitCorp("secret", everyone)
	f.Clone.Set(f.formatCorpEntry(office))
	requireText(t, f.pushAndPull(), "still open to everyone")
	primary := f.primary()
	primary.Restart()
	f.requireCorpHidden(primary)
	for _, m := range f.Members {
		f.awaitText(m, "the start of ns1 has applied a query-allow that closes", "status")
	}
	f.primary().MustRun("zone", "reload", "corp.example", "--force")
	for _, m := range f.Members { // each repeats the other's incident until gossip ends it
		f.await(func() error { return findRisk(m) })
	}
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
		f.awaitCorp("secret", a)
		if err := findRisk(m); err != nil {
			t.Fatal(err)
		}
	}
}
