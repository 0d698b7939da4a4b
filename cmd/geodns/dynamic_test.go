package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
)

// edit rewrites and reloads the zone file for a.example.
func (s *site) edit(more string) {
	s.write("zones/a.example.zone", pairText(10, more))
	s.geodns("reload")
}

// answers checks that a name in a.example resolves to exactly the given address.
func (s *site) answers(name, want string) {
	s.t.Helper()
	if got := s.address(name + ".a.example."); got != want {
		s.t.Errorf("%s is %s, want %s", name, got, want)
	}
}

// healthy checks that status reports no problem.
func (s *site) healthy() {
	s.t.Helper()
	if st := s.status(); len(st.Reasons)+len(st.Warnings) > 0 {
		s.t.Errorf("the status has problems, want none:\n%s", strings.Join(append(st.Reasons, st.Warnings...), "\n"))
	}
}

// updatedSite serves a.example at serial 11, after one dynamic update.
func updatedSite(t *testing.T, more string) *site {
	s := startSiteWith(t, takesUpdates, [2]string{"zones/a.example.zone", pairText(10, more)})
	s.add("dyn.a.example. 60 A 192.0.2.77")
	return s
}

// After a rollback, the corrected address was served together with the old one.
func TestCorrectionAfterRollback(t *testing.T) {
	s := updatedSite(t, "x A 192.0.2.1\n")
	s.edit("x A 192.0.2.2\n")
	for _, serial := range []string{"10", "12", "11"} {
		s.must("zone", "rollback", "a.example", serial)
	}
	s.restart()
	s.answers("x", "192.0.2.1")
	s.says("still has the reverted edits", "status")
	s.edit("x A 192.0.2.3\n")
	s.answers("x", "192.0.2.3")
	s.answers("dyn", "192.0.2.77")
	s.healthy()
}

// A rollback also undoes later edits that were right. The status advised only to change the file.
func TestReloadAfterRollback(t *testing.T) {
	s := updatedSite(t, "x A 192.0.2.1\n")
	s.edit("x A 192.0.2.2\n")
	s.says("geodns zone reload a.example", "zone", "rollback", "a.example", "11")
	s.answers("x", "192.0.2.1")
	s.says("geodns zone reload a.example", "status")
	s.must("zone", "reload", "a.example")
	s.answers("x", "192.0.2.2")
	s.answers("dyn", "192.0.2.77")
	s.healthy()
}

// A checkout after an export deleted dynamic records without a warning.
func TestCheckoutAfterExport(t *testing.T) {
	s := updatedSite(t, "x A 192.0.2.1\n")
	s.edit("")
	s.healthy()
	s.must("zone", "export", "a.example", "--write")
	s.edit("")
	s.says("192.0.2.77; to keep them, run:\n    geodns zone rollback a.example. 12", "status")
	s.must("zone", "rollback", "a.example", "12")
	s.must("zone", "export", "a.example", "--write")
	s.answers("dyn", "192.0.2.77")
	s.healthy()
}

// Regression: promoting a secondary silently deleted dynamic records that were not in the zone
// file.
func TestPromotionFromGit(t *testing.T) {
	primary, s := pair(t)
	primary.edit("dyn A 192.0.2.77\n")
	s.awaitSerial("a.example", 11)
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", s.addr(), takesUpdates))
	s.edit("")
	s.says("geodns zone rollback a.example. 11", "status")
	s.must("zone", "rollback", "a.example", "11")
	s.answers("dyn", "192.0.2.77")
}

// Regression: with updates disabled, editing a comment deleted all dynamic records, bypassing
// shrink-limit.
func TestEditAfterUpdatesEnded(t *testing.T) {
	s := updatedSite(t, "")
	for i := range 8 {
		s.add(fmt.Sprintf("many.a.example. 60 A 192.0.2.%d", i))
	}
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", s.addr(), withStore))
	s.edit("; a comment\n")
	s.says("still serves dynamic updates", "status")
	s.restart()
	s.answers("dyn", "192.0.2.77")
	s.must("reload", "--force")
	s.answers("dyn", "192.0.2.77")
}

// Once an update had resolved a conflict, only a restart applied the file.
func TestReloadAfterConflict(t *testing.T) {
	s := updatedSite(t, "")
	s.edit("dyn CNAME www\n")
	s.says("records in the file are ignored", "status")
	s.update(func(m *dns.Msg, rr func(string) dns.RR) { m.Remove([]dns.RR{rr("dyn.a.example. 60 A 192.0.2.77")}) })
	s.geodns("reload")
	s.says("CNAME", "zone", "export", "a.example")
	s.healthy()
}

// Regression: reports showed the file's record count after a rollback, and a stale serial while the
// file was broken.
func TestReportsFollowServedVersion(t *testing.T) {
	s := startSiteWith(t, withStore, [2]string{"zones/a.example.zone", pairText(10, "x A 192.0.2.1\n")})
	s.edit("")
	s.must("zone", "rollback", "a.example", "10")
	if one, all := s.zone("a.example").Records, s.status().Records; one != 4 || all != 4 {
		t.Errorf("%d records in the zone, %d in all", one, all)
	}
	s.edit("bad A 1\n")
	s.must("zone", "rollback", "a.example", "11")
	s.awaitReason("still serving serial 13")
	s.says("serial 13 stays", "reload")
}

// Regression: a secondary reported warnings as errors and did not say where to restore a catalog
// member.
func TestAdviceOnSecondary(t *testing.T) {
	primary, s := catalogued(t)
	primary.edit("up._check TXT \"v=check2; type=http; every=500ms; fall=2\"\nx A 127.0.0.1\nx._steer TXT \"v=steer2; check=up\"\n")
	await(t, "the warning is logged", func() bool { return strings.Contains(s.log.String(), "has steering warnings") })
	s.refused("on its primary", "zone", "restore", "gone.example")
}
