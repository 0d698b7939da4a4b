package main

import (
	"fmt"
	"strings"
	"testing"
)

// Whatever removes records that updates made says so, and how to get them back.

// Regression: after a promotion with an export, the file from git removed them silently.
func TestGitAfterPromotion(t *testing.T) {
	for _, how := range []string{"reload", "restart", "updated since", "from the first transfer"} {
		t.Run(how, func(t *testing.T) {
			primary, s := newMember(t), newMember(t)
			primary.write("zones/a.example.zone", pairText(10, ""))
			primary.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", primary.at, takesUpdates))
			primary.begin()
			if how == "from the first transfer" {
				primary.add("dyn.a.example. 60 A 192.0.2.77")
			}
			s.configure(follows(primary))
			s.begin()
			if how != "from the first transfer" {
				s.awaitSerial("a.example", 10)
				primary.add("dyn.a.example. 60 A 192.0.2.77")
				s.must("zone", "retransfer", "a.example")
			}
			s.awaitSerial("a.example", 11)
			s.write("zones/a.example.zone", s.must("zone", "export", "a.example"))
			s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", s.at, takesUpdates))
			s.says("1 zone read", "reload")
			serial := "11"
			if how == "updated since" {
				s.add("later.a.example. 60 A 192.0.2.78")
				serial = "12"
			}
			s.write("zones/a.example.zone", pairText(10, ""))
			if how == "restart" {
				s.restart()
			} else {
				s.says("geodns zone rollback a.example. "+serial, "reload")
			}
			s.says("192.0.2.77; to keep them, run:\n    geodns zone rollback a.example. "+serial, "status")
			s.must("zone", "rollback", "a.example", serial)
			s.answers("dyn", "192.0.2.77")
		})
	}
}

// Regression: with updates disabled, zone reload removed them silently.
func TestZoneReloadKeepsUpdates(t *testing.T) {
	s := updatedSite(t, "")
	s.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s", s.addr(), withStore))
	s.says("configuration changed", "reload")
	s.must("zone", "reload", "a.example")
	s.answers("dyn", "192.0.2.77")
	s.says("geodns zone rollback a.example. 11", "zone", "revert", "a.example", "dyn", "--drop-updates")
	s.answers("dyn", "NXDOMAIN")
}

func TestRollbackDropsUpdates(t *testing.T) {
	s := updatedSite(t, "")
	s.edit("x A 192.0.2.1\n")
	if out := s.must("zone", "rollback", "a.example", "11"); strings.Contains(out, "dynamic updates") {
		t.Errorf("only an edit was rolled back:\n%s", out)
	}
	s.says("would remove 1 record that dynamic updates", "zone", "rollback", "a.example", "10", "--dry-run")
	s.says("to undo that, run geodns zone rollback a.example. 13", "zone", "rollback", "a.example", "10")
	s.must("zone", "rollback", "a.example", "13")
	s.answers("dyn", "192.0.2.77")
}

// Regression: a former primary lost its last updates silently with its first transfer.
func TestDemotionDropsUpdates(t *testing.T) {
	for _, how := range []string{"reload", "restart"} {
		t.Run(how, func(t *testing.T) {
			promoted, old := newMember(t), updatedSite(t, "x A 192.0.2.1\n")
			promoted.write("zones/a.example.zone", pairText(20, ""))
			promoted.configure("")
			promoted.begin()
			old.write("geodns.yaml", fmt.Sprintf("listen: [%q]\n%s%s", old.addr(), withStore, follows(promoted)))
			old.remove("zones/a.example.zone")
			if how == "restart" {
				old.restart()
			} else {
				old.must("reload")
			}
			old.awaitLog("dyn.a.example. 60 IN A 192.0.2.77")
			if strings.Contains(old.log.String(), "x.a.example.") {
				t.Errorf("a record from the file is listed too:\n%s", old.log)
			}
		})
	}
}
