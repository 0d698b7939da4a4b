package primarybyhand

import (
	"bytes"
	"cmp"
	"os"
	"strings"
	"testing"

	"github.com/miekg/dns"

	"geodns/internal/base/problem"
	"geodns/tests/harness/suite"
)

// corruptPrimary returns a cluster whose primary cannot read the last update of its zone. An earlier
// update deleted the name old, which is in the file.
func corruptPrimary(t *testing.T) (c *cluster, ns1, ns2 *server) {
	c, ns1, ns2, _ = newCluster(t)
	c.write(zoneFile, c.zone("old A 192.0.2.100"))
	c.begin()
	c.await("the deletion is acknowledged", func(s *server) error {
		m := new(dns.Msg).SetUpdate(origin)
		m.RemoveName([]dns.RR{&dns.ANY{Hdr: dns.RR_Header{Name: absolute("old")}}})
		return s.send(m)
	}, ns1)
	c.loseUpdate(ns1)
	return c, ns1, ns2
}

// damageStore stops the primary, and leaves a store in which one more update, of the name damaged, is unreadable.
func (c *cluster) damageStore(primary *server) {
	primary.add("damaged")
	primary.corruptLabel("damaged")
}

// corruptLabel stops the server, and damages its store wherever that has a text.
func (s *server) corruptLabel(text string) {
	s.Kill()
	stored, err := os.ReadFile(s.Path("state/geodns.db"))
	s.c.must(cmp.Or(err, unless(bytes.Contains(stored, []byte(text)), "the store lacks "+text)))
	s.Write("state/geodns.db", strings.ReplaceAll(string(stored), text, strings.ToUpper(text)))
}

// loseUpdate restarts the primary with a damaged update that has reached no other server.
func (c *cluster) loseUpdate(primary *server) {
	primary.add("shared")
	primary.setLink(false)
	c.must(primary.update("damaged"))
	primary.corruptLabel("damaged")
	primary.setLink(true)
	primary.Start()
	c.awaitProblem(primary, problem.UpdatesLost, true)
	c.await("the primary writes, and all hear it", func(s *server) error {
		status, err := s.status()
		return cmp.Or(err, unless(err == nil && status.Role.Heard && (s != primary || status.Role.Phase == "writing"), status.Role))
	})
}

// A damaged zone is only behind if a member has its last version. The file of the static zone is stale by then.
func TestDamagedZonesComeFromMembers(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestOneHistory damages the primary's store
	c, ns1, _, ns3 := newCluster(t)
	c.write("zones/a.example.zone", plainZone+"damaged 60 A "+added+"\n")
	c.begin()
	ns1.MustRun("drain", "fra", "--for", "1h")
	c.awaitAnswer("www", "192.0.2.17")
	c.awaitAnswer("damaged.a.example.", added)
	c.damageStore(ns1)
	ns1.Write("zones/a.example.zone", plainZone)
	ns1.setLink(false)
	ns1.Start()
	c.must(cmp.Or(ns1.expect("damaged", "SERVFAIL"), ns1.expect("damaged.a.example.", "SERVFAIL")))
	ns1.setLink(true)
	ns3.add("later")
	c.awaitPrimary(ns1, 2)
	c.awaitAnswer("damaged", added)
	c.awaitAnswer("damaged.a.example.", added)
	c.awaitAnswer("www", "192.0.2.17")
	if text := c.exports(); text != "" {
		t.Errorf("got these exports, want none:\n%s", text)
	}
}

// The other servers have an older but whole zone, so the remedy is to promote one of them.
func TestCorruptPrimaryHandsOver(t *testing.T) {
	c, ns1, ns2 := corruptPrimary(t)
	ns1.says("status", "The store has lost its latest version.", "on another server, run", "geodns promote")
	ns1.says("zone restore --dry-run "+origin, "geodns promote there keeps it")
	c.awaitProblem(ns2, problem.PrimaryDamaged, true)
	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	ns2.add("later")
	c.awaitAnswer("shared", added)
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, problem.UpdatesLost, false)
}

// Regression: the log and the status took a lost zone for one that is gone. They called its settings
// and drains useless, and advised turning DNSSEC off.
func TestLostZoneIsNotGone(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.begin()
	ns1.MustRun("drain", "fra", "--for", "1h")
	c.loseUpdate(ns1)
	if out, err := ns1.Run("undrain", "fra"); err == nil || !strings.Contains(out, "nothing was changed") {
		t.Errorf("an undrain that reaches no zone gave %v, want an error that nothing was changed:\n%s", err, out)
	}
	ns1.says("status", "The drain of fra cannot be checked while a zone is not being served.")
	if strings.Contains(ns1.Log(), "no such zone is served") {
		t.Errorf("the zone was missing at the start:\n%s", ns1.Log())
	}
}

// Regression: an undrain seemed to work, but reached no other server, and the promotion undid it.
func TestCommandsMissLostZone(t *testing.T) {
	const warning = "does not reach that zone"
	c, ns1, _, _ := newCluster(t)
	c.write("zones/a.example.zone", c.zone())
	c.begin()
	ns1.MustRun("drain", "fra", "--for", "1h")
	c.loseUpdate(ns1)
	c.note(ns1.shows("undrain fra", "no longer drained", warning))
	c.note(ns1.shows("drain dub --dry-run", "would be drained", warning))
	c.note(ns1.shows("drain dub --dry-run --zone "+origin, warning))
	c.note(ns1.shows("failback db."+origin+" --to dub", warning))
	c.note(ns1.shows("drain dub --dry-run --zone a.example", "would be drained", "!"+warning))
}

// A primary that has not compared its versions has not read its files either, so a restore would merge nothing.
func TestRestoreWaitsForTheRole(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	c.begin()
	c.damageStore(ns1)
	ns1.setLink(false)
	ns1.Start()
	c.awaitProblem(ns1, problem.UpdatesLost, true)
	if out, err := ns1.Run("zone", "restore", origin); err == nil || !strings.Contains(out, "not accepting changes as the primary") {
		t.Errorf("zone restore gave %v, want a refusal because the server accepts no changes:\n%s", err, out)
	}
	c.note(ns1.shows("promote", "with a store from a backup"))
	ns1.MustRun("promote", "--force")
	ns1.MustRun("zone", "restore", origin)
	c.awaitProblem(ns1, problem.UpdatesLost, false)
}

// A former primary drops a lost zone that the new one has removed meanwhile.
func TestLostZoneIsRemovedElsewhere(t *testing.T) {
	suite.Extra.Case(t, measuring) // a variant of TestLostZoneLeavesWithHeldFile
	c, ns1, ns2, ns3 := newCluster(t)
	// A deleted file is to remove its zone.
	c.omitGuards()
	c.write("zones/a.example.zone", plainZone) // for the shrink limit
	c.write("zones/b.example.zone", plainZone)
	c.begin()
	c.damageStore(ns1)
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.awaitPrimary(ns2, 2)
	c.must(os.Remove(ns2.Path(zoneFile)))
	c.awaitAnswer("www", "REFUSED")
	ns1.Start()
	c.awaitAnswer("www", "REFUSED")
	c.awaitProblem(ns1, problem.UpdatesLost, false)

	// Its checkout still has the file, with which the zone can come back.
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns1)
	c.awaitProblem(ns1, problem.FileHeld, true)
	_, _ = ns1.Run("zone", "reload", origin) // this accepts the file, and finds the damage
	c.awaitProblem(ns1, problem.UpdatesLost, true)
	ns1.MustRun("zone", "restore", origin)
	c.awaitAnswer("www", "192.0.2.1 192.0.2.17", ns1, ns3) // ns2 protects the updates of the zone that it removed
}

// promoteWithLostZone makes ns1, whose store is damaged, the primary again before it has a copy of the zone. The
// other servers have stopped with the returned serial.
func (c *cluster) promoteWithLostZone() (theirs uint32) {
	ns1, ns2, ns3 := c.servers[0], c.servers[1], c.servers[2]
	c.begin()
	ns1.add("salvaged")
	c.damageStore(ns1)
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.awaitPrimary(ns2, 2)
	theirs = ns2.serial(origin)
	ns2.Kill()
	ns1.Start()
	awaitPhase := func(phase string, alone bool) {
		c.await("it is "+phase, func(s *server) error {
			status, err := s.status()
			return cmp.Or(err, unless(err == nil && status.Role.Phase == phase && status.Role.HearsNoOther() == alone, status.Role))
		}, ns1)
	}
	awaitPhase("following", false)
	ns3.Kill()
	awaitPhase("following", true)
	ns1.MustRun("promote")
	awaitPhase("writing", true)
	return theirs
}

// Regression: the promotion erased what had been salvaged, and removed the zone from the other servers.
func TestLostZoneSurvivesPromotion(t *testing.T) {
	c, ns1, _, ns3 := newCluster(t)
	theirs := c.promoteWithLostZone()
	ns1.MustRun("zone", "restore", origin)
	if ours := ns1.serial(origin); ours <= theirs {
		t.Errorf("restored as serial %d, which an outside secondary with %d ignores", ours, theirs)
	}
	ns3.Start()
	ns1.add("later")
	c.awaitAnswer("salvaged", added)
}

// Regression: deleting the held file of a lost zone left the server degraded.
func TestLostZoneLeavesWithHeldFile(t *testing.T) {
	c, ns1, _, _ := newCluster(t)
	// A deleted file is to remove its zone.
	c.omitGuards()
	c.write("zones/a.example.zone", plainZone) // for the shrink limit
	c.write("zones/b.example.zone", plainZone)
	c.promoteWithLostZone()
	c.must(os.Remove(ns1.Path(zoneFile)))
	ns1.MustRun("reload")
	c.must(ns1.expect("www", "REFUSED"))
	c.awaitProblem(ns1, problem.UpdatesLost, false)
}

// Regression: the restored zone's file was held, and accepting it brought back what updates had deleted.
func TestCorruptPrimaryIsRestored(t *testing.T) {
	c, ns1, _ := corruptPrimary(t)
	ns1.MustRun("zone", "restore", origin)
	ns1.Write(zoneFile, c.zone("old A 192.0.2.100", "edited A 192.0.2.101"))
	c.awaitAnswer("edited", "192.0.2.101")
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, problem.FileHeld, false)
}

// Regression: an edit of the file before the restore was never served. And a member that got the restored
// version together with the edit exported its copy, although it had nothing more.
func TestCorruptPrimaryMergesEdits(t *testing.T) {
	c, ns1, ns2 := corruptPrimary(t)
	ns2.Kill()
	c.write(zoneFile, c.zone("old A 192.0.2.100", "edited A 192.0.2.101"))
	ns1.says("zone restore "+origin, "added: edited.")
	ns2.Start()
	c.awaitAnswer("edited", "192.0.2.101")
	c.awaitAnswer("old", "NXDOMAIN")
	c.awaitProblem(ns1, problem.FileHeld, false)
	if text := c.exports(); text != "" {
		t.Errorf("got these exports, want none:\n%s", text)
	}
}

// The only member that has the lost update is away during the restore.
func TestRestoredZoneMeetsLostUpdate(t *testing.T) {
	suite.Extra.Case(t, measuring) // TestPartitionedPrimary exports a lost update
	c, ns1, ns2, ns3 := newCluster(t)
	c.begin()
	ns3.Kill()
	c.damageStore(ns1)
	ns2.Kill()
	ns1.Start()
	ns3.Start()
	c.awaitOutput("the zone is restored", func(s *server) error { return s.shows("zone restore "+origin, "saves it in a file") }, ns1)
	ns2.Start()
	ns1.add("later")
	c.awaitAnswer("damaged", "NXDOMAIN")
	c.await("the status names the update", func(s *server) error {
		got := s.problems(problem.MemberExported)
		return unless(len(got) == 1 && strings.Contains(got[0].Text, "(damaged."+origin+")"), got)
	}, ns1)
}

// Regression: the file was held once it was repaired, and accepting it brought back what updates had deleted.
func TestCorruptPrimaryWithBrokenFile(t *testing.T) {
	c, ns1, _ := corruptPrimary(t)
	ns1.Write(zoneFile, c.zone("old A 192.0.2.100", "edited A 1"))
	ns1.says("zone restore "+origin, "the zone's file is not loaded")
	ns1.Write(zoneFile, c.zone("old A 192.0.2.100", "edited A 192.0.2.101"))
	c.awaitAnswer("edited", "192.0.2.101")
	c.awaitAnswer("old", "NXDOMAIN")
}

// A stale checkout, which was held when the store was damaged, has no edits to merge.
func TestCorruptPrimaryWithStaleFile(t *testing.T) {
	suite.Extra.Case(t, measuring) // a variant of TestCorruptPrimaryMergesEdits
	c, ns1, ns2, _ := newCluster(t)
	c.write(zoneFile, c.zone("old A 192.0.2.100"))
	ns1.Write(zoneFile, c.zone("second A 192.0.2.102"))
	c.begin()
	ns2.MustRun("promote")
	c.awaitPrimary(ns2, 2)
	c.awaitProblem(ns2, problem.FileHeld, true)
	c.loseUpdate(ns2)
	ns2.says("zone restore "+origin, "only in the file: old.", "only served: second.")
	c.awaitAnswer("damaged", "NXDOMAIN")
	c.awaitAnswer("second", "192.0.2.102")
	c.awaitAnswer("old", "NXDOMAIN")
}

// If the merge is refused, the restore says so, and the next primary does not take the file as loaded.
func TestCorruptPrimaryWithStrictSerial(t *testing.T) {
	suite.Extra.Case(t, measuring) // a variant of TestCorruptPrimaryWithBrokenFile
	c, ns1, ns2, _ := newCluster(t)
	c.write("geodns.yaml", strings.Replace(c.common(), "{dnssec: on,", "{dnssec: on, serial: strict,", 1)+c.list())
	c.begin()
	ns1.add("first")
	c.loseUpdate(ns1)
	c.write(zoneFile, c.zone("edited A 192.0.2.101"))
	for _, command := range []string{"zone restore --dry-run ", "zone restore "} {
		ns1.says(command+origin, "the zone's file is not loaded", "raise the serial")
	}
	c.awaitAnswer("damaged", "NXDOMAIN")
	ns1.Kill() // it may still be comparing versions, and would then take the next term itself
	c.await("it is promoted", func(s *server) error { _, err := s.Run("promote"); return err }, ns2)
	c.awaitProblem(ns2, problem.FileHeld, true)
}
